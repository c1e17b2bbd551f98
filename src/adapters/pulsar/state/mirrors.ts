/** The records about the mirrors of a cluster. They are the notes of two stores of their own, which earlier releases never read. */
import { integer, record, text, versioned } from '../../../core/forms/index.js';
import type { GivenUp } from '../../../core/health/index.js';
import type { CursorWrite } from '../../../ports/index.js';
import type { StateFold } from './fold.js';
import type { StateLog } from './log.js';
import { noteKey } from './records.js';

/** No direction has such a key, because a percent sign in a name is quoted. */
const TOPICS = '%mirrors|topics';
const LOSSES = '%mirrors|givenUp';

const GIVEN_UP = versioned(
  'the count of the entries that a mirror has given up',
  1,
  record<GivenUp>({ topic: text, subscription: text, from: text, entries: integer }),
);

/** See the port `MirrorStore`. */
export class StateMirrors {
  /** By store. The fold is incomplete while the state topic is read again, and that must not end the report of a loss. */
  private readonly lastRead = new Map<string, ReadonlyMap<string, unknown> | undefined>();

  constructor(
    private readonly log: StateLog<CursorWrite>,
    private readonly fold: StateFold,
  ) {}

  topics(): ReadonlySet<string> {
    return new Set(this.notesOf(TOPICS).keys());
  }

  givenUp(): readonly GivenUp[] {
    return Array.from(this.notesOf(LOSSES).values(), (value) => GIVEN_UP.parse(value));
  }

  noteTopic(topic: string, hasMirrors: boolean): Promise<void> {
    return this.log.put(noteKey(TOPICS, topic), hasMirrors ? { version: 1 } : undefined);
  }

  async addGivenUp(change: GivenUp): Promise<void> {
    await this.log.sync();
    const name = JSON.stringify([change.topic, change.subscription, change.from]);
    const stored = this.notesOf(LOSSES).get(name);
    const entries = change.entries + (stored === undefined ? 0 : GIVEN_UP.parse(stored).entries);
    await this.log.put(noteKey(LOSSES, name), entries > 0 ? GIVEN_UP.format({ ...change, entries }) : undefined);
  }

  private notesOf(store: string): ReadonlyMap<string, unknown> {
    if (this.log.isFollowing) this.lastRead.set(store, this.fold.store(store).notes);
    return this.lastRead.get(store) ?? new Map();
  }
}
