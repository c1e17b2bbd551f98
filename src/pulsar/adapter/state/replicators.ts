/** The records of the replicators that a cluster has had. They are the notes of a store of their own, which other releases need not read. */
import type { CursorWrite } from '../../../supervisor/ports/index.js';
import type { StateFold } from './fold.js';
import type { StateLog } from './log.js';
import { noteKey } from './records.js';

/** No direction has such a key, because a percent sign in a name is quoted. */
const SEEN = '%replicators|seen';

const nameOf = (topic: string, to: string) => JSON.stringify([topic, to]);

/** See the port `ReplicatorStore`. */
export class StateReplicators {
  constructor(
    private readonly log: StateLog<CursorWrite>,
    private readonly fold: StateFold,
  ) {}

  wasSeen(topic: string, to: string): boolean | undefined {
    return this.log.isFollowing ? this.fold.store(SEEN).notes?.has(nameOf(topic, to)) === true : undefined;
  }

  note(topic: string, to: string, wasSeen: boolean): Promise<void> {
    return this.log.put(noteKey(SEEN, nameOf(topic, to)), wasSeen ? { version: 1 } : undefined);
  }
}
