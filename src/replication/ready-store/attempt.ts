/**
 * One run of the work of a transaction. It takes no lock while it only reads facts and records. Its writes then go to the database in one
 * statement, which stores them only if those values are unchanged. So many topics share a commit, and a lost connection holds no lock.
 */
import { checkInteger, IsthmusError, show } from '../../modules/errors.js';
import { formatLayout, type Layout, type TopicReads, type TopicWrites } from '../index.js';
import type { Locked, TopicHead, TopicRow } from './database.js';
import { TopicDraft } from './draft.js';
import { checkBatches, checkSegmentId, checkText, MAX_INT32 } from './input.js';
import { type Calls, joinedCalls } from './joined.js';
import type { TopicSnapshot } from './last-writes.js';
import { type ParsedLayouts, soleSegmentOf } from './layouts.js';
import { readsOf } from './reads.js';
import { pack } from './runs.js';

/** The lock of one topic for all runs of a transaction. */
export interface TopicLock {
  /** Undefined until `take` has been called. */
  readonly taken: Promise<Locked> | undefined;
  take(): Promise<Locked>;
}

export class WorkAttempt {
  deletesLogs = false;
  /** The topic after a write without the lock, if all of it is known. */
  result: TopicSnapshot | undefined;
  #hasConflict = false;
  #hasSent = false;
  #draft: TopicDraft;
  #lastFlush: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly topic: string,
    private readonly shared: Calls,
    private readonly layouts: ParsedLayouts,
    private readonly lock: TopicLock,
    private readonly guess: TopicSnapshot | undefined,
  ) {
    this.#draft = new TopicDraft(topic);
  }

  /** True if another transaction has changed a value that this run has read, and the database has no write of this run. */
  get canRunAgain(): boolean {
    return this.#hasConflict && !this.#hasSent;
  }

  /** What the work of the transaction gets. */
  writes(): TopicWrites<Uint8Array> {
    const { layouts } = this;
    const saveLayout = (layout: Layout) => this.#saveRow(columnsOf(layout));
    return {
      facts: async () => layouts.factsOf(await this.#head()),
      get: (key) => this.#get(key),
      read: async (...values) => (await this.#readsUnderLock()).read(...values),
      lastPosition: async (segmentId) => (await this.#readsUnderLock()).lastPosition(segmentId),
      backlog: async (...values) => (await this.#readsUnderLock()).backlog(...values),
      keys: async (prefix) => {
        checkText('the prefix', prefix);
        return (await this.#flush()).keys(this.topic, prefix);
      },
      put: async (key, text) => {
        checkText('the key', key);
        checkText('the text of the record', text);
        this.#draft.records.set(key, text);
      },
      remove: async (key) => {
        checkText('the key', key);
        this.#draft.records.set(key, null);
      },
      append: async (segmentId, batches, origin, tags) => {
        checkSegmentId(segmentId);
        checkText('the origin', origin);
        checkBatches(batches);
        if (batches.length > 0) this.#draft.parts.push(pack({ segmentId, origin }, batches, [], tags));
      },
      createTopic: (generation, layout) =>
        this.#saveRow({ exists: true, generation: checkGeneration(generation), ...columnsOf(layout) }),
      saveGeneration: async (generation) => this.#saveRow({ generation: checkGeneration(generation) }),
      deleteTopic: async () => {
        await this.#saveRow({ exists: false, ...columnsOf(undefined) });
        this.#draft.clear();
      },
      deleteSegment: async (segmentId) => {
        checkSegmentId(segmentId);
        this.#draft.deleteSegment(segmentId);
      },
      // Without a codec, this process could not append to the segments that a peer asks for.
      ...(layouts.canSplit && { saveLayout }),
    };
  }

  /** Stores the writes. The caller must commit if the lock has been taken. */
  async finish(): Promise<void> {
    const draft = this.#draft;
    if (this.lock.taken === undefined) {
      if (!draft.hasWrites) return this.checkReads();
      this.deletesLogs = draft.deletesLogs;
      if (await this.shared.write(draft.change)) {
        this.result = draft.snapshot;
        return;
      }
      if (draft.isGuess) this.#refuse();
    }
    await this.#flush();
  }

  /** Throws unless all values that were read without the lock belong to one moment. */
  async checkReads(): Promise<void> {
    const { topic, shared } = this;
    const { isOfOneMoment, expectedHead, expectedRecords } = this.#draft;
    if (this.lock.taken !== undefined || isOfOneMoment) return;
    const areSame = await Promise.all([
      expectedHead === undefined ||
        shared.heads({ topic, withRecords: false }).then(({ head }) => isSameHead(head, expectedHead)),
      ...Array.from(expectedRecords, async ([key, text]) => (await shared.records({ topic, key })) === text),
    ]);
    if (areSame.includes(false)) this.#refuse();
  }

  async #head(): Promise<TopicHead> {
    const draft = this.#draft;
    if (draft.expectedHead !== undefined) return { ...draft.expectedHead, ...draft.row };
    if (this.guess !== undefined && this.lock.taken === undefined && draft.reads === 0) {
      draft.isGuess = true;
      draft.expectedHead = this.guess.head;
      draft.allRecords = this.guess.records;
      return this.#head();
    }
    const { head, records } = await (await this.#calls()).heads({ topic: this.topic, withRecords: true });
    // Other calls of the work can have come in between.
    if (draft.reads === 0 && records !== null) draft.allRecords = new Map(records);
    draft.expectedHead ??= head;
    return this.#head();
  }

  async #get(key: string): Promise<string | undefined> {
    checkText('the key', key);
    const draft = this.#draft;
    if (draft.read(key) === undefined) {
      const stored = await (await this.#calls()).records({ topic: this.topic, key });
      if (draft !== this.#draft) return this.#get(key);
      if (draft.read(key) === undefined) draft.expectedRecords.set(key, stored);
    }
    return draft.read(key) ?? undefined;
  }

  async #saveRow(columns: Partial<TopicRow>): Promise<void> {
    const { exists, generation, layout } = { ...(await this.#head()), ...columns };
    const soleSegment = soleSegmentOf(layout === null ? undefined : this.layouts.parse(layout));
    this.#draft.row = { exists, generation, layout, soleSegment };
  }

  async #calls(): Promise<Calls> {
    if (this.lock.taken === undefined) return this.shared;
    await this.#lastFlush;
    return joinedCalls(await this.lock.taken);
  }

  async #readsUnderLock(): Promise<Required<TopicReads<Uint8Array>>> {
    return readsOf(joinedCalls(await this.#flush()), this.layouts, this.topic);
  }

  /** Takes the lock, and sends the writes so far. After a failure, each later call fails too. */
  #flush(): Promise<Locked> {
    const draft = this.#draft;
    this.#draft = new TopicDraft(this.topic);
    this.deletesLogs ||= draft.deletesLogs;
    const flush = Promise.all([this.lock.take(), this.#lastFlush]).then(async ([locked]) => {
      if (draft.reads === 0 && !draft.hasWrites) return locked;
      const [isStored] = await locked.write([draft.change]);
      if (!isStored) this.#refuse();
      this.#hasSent = true;
      return locked;
    });
    this.#lastFlush = flush;
    return flush;
  }

  #refuse(): never {
    this.#hasConflict = true;
    throw new IsthmusError('invalidState', `the topic ${show(this.topic)} has changed during the transaction`);
  }
}

export function isSameHead(a: TopicHead, b: TopicHead): boolean {
  return a.exists === b.exists && a.generation === b.generation && a.layout === b.layout && a.life === b.life;
}

function columnsOf(layout: Layout | undefined): Pick<TopicRow, 'layout'> {
  return { layout: layout === undefined ? null : JSON.stringify(formatLayout(layout)) };
}

function checkGeneration(generation: number): number {
  return checkInteger('the generation', generation, 0, MAX_INT32);
}
