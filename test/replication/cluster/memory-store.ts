import { comparePositions, type SourcePosition } from '../../../src/modules/dedup-keys/index.js';
import { later } from '../../../src/modules/entry/index.js';
import type { Layout } from '../../../src/modules/layout/index.js';
import type {
  ClusterStore,
  StoreChanges,
  TopicId,
  TopicReads,
  TopicWork,
  TopicWrites,
} from '../../../src/replication/index.js';
import { nextPosition, type Stamp, type StoredBatch } from '../../../src/replication/send-queue/index.js';

export interface MemoryBatch<Data> extends StoredBatch<Data> {
  /** The cluster from which a copy has come. */
  readonly origin: string | undefined;
  readonly atMs: number;
}

interface MemorySegment<Data> {
  batches: MemoryBatch<Data>[];
  last?: SourcePosition | undefined;
  deletedUpTo?: SourcePosition | undefined;
}

interface MemoryTopic<Data> {
  exists: boolean;
  generation: number;
  layout: Layout | undefined;
  segments: Map<number, MemorySegment<Data>>;
  records: Map<string, string>;
  /** The highest position in any segment. */
  last?: SourcePosition | undefined;
}

export interface Snapshot<Data> {
  readonly topics: ReadonlyMap<string, MemoryTopic<Data>>;
  readonly state: string | undefined;
}

/** `commit` comes before the writes of a transaction take effect, and `committed` after that. */
export type Call =
  | keyof TopicWrites<unknown>
  | Exclude<keyof ClusterStore<unknown>, 'topic' | 'topicsAtOnce' | 'keepsTags'>
  | 'commit'
  | 'committed';
type Optional =
  'lastPosition' | 'backlog' | 'createTopic' | 'saveLayout' | 'deleteSegment' | 'deleteTopic' | 'saveGeneration';

export interface MemoryStoreOptions<Data> {
  /** Default: the time stands still. */
  readonly now?: () => number;
  /** The optional functions that this store lacks. */
  readonly without?: readonly Optional[];
  /** With false, `createTopic` ignores the layout, and there is no `saveLayout`. */
  readonly hasLayouts?: boolean;
  /** With true, a deletion leaves the records of the topic. */
  readonly keepsRecords?: boolean;
  /** With true, the store has `deleteTopic`, `saveGeneration` and `listGenerations`. */
  readonly savesGenerations?: boolean;
  /** With true, the store names its life, and begins a new one at each `restore`. */
  readonly hasLives?: boolean;
  /** With true, the store keeps the tags of copies, has lives, and begins each segment after all earlier positions of its topic. */
  readonly keepsTags?: boolean;
  /** With true, the store has `changes`. It names no more topics than it must. */
  readonly namesChanges?: boolean;
  /** For `backlog` and the limit of a read. Default: the `length` of a batch, or 1. */
  readonly sizeOf?: (data: Data) => number;
}

let lives = 0;
let histories = 0;

/**
 * A correct store in memory. The functions for tests, such as `produce` and `delete`, take effect at once. A transaction that they
 * overlap runs again, as after a conflict in a database.
 */
export class MemoryStore<Data> implements ClusterStore<Data> {
  /** How often each function has been called. */
  readonly calls = new Map<Call, number>();
  /** Runs before each call. It can throw, or return a promise to delay or hang the call. */
  before: ((call: Call, topic: string | undefined) => unknown) | undefined;
  reasonToReject: ((batch: Data, topic: string) => string | undefined) | undefined;
  /** The record of `saveState`. */
  state: string | undefined;
  /** The present life, with the option `hasLives`. */
  life: string | undefined;
  /** How far the clock of this store is ahead of `now`. */
  skewMs = 0;
  /** The topics that `listTopics` leaves out. */
  readonly unlisted = new Set<string>();
  #topics = new Map<string, MemoryTopic<Data>>();
  /** The end of the last transaction of each topic. */
  readonly #locks = new Map<string, Promise<unknown>>();
  /** The topics whose open transaction has no conflict so far. */
  readonly #undisturbed = new Set<string>();
  /** Differs between stores, and is new after each `restore`. */
  #history = ++histories;
  #changeCount = 0;
  /** The number of the last change of each topic. A transaction gets its number when it commits. */
  readonly #lastChanges = new Map<string, number>();

  readonly keepsTags: boolean | undefined;
  readonly listGenerations?: () => Promise<readonly TopicId[]>;
  readonly changes?: (since: string | undefined) => Promise<StoreChanges>;

  constructor(private readonly options: MemoryStoreOptions<Data> = {}) {
    this.keepsTags = options.keepsTags;
    this.beginLife();
    if (options.namesChanges) this.changes = (since) => this.#call('changes', undefined, () => this.#changes(since));
    if (!options.savesGenerations) return;
    const all = () => Array.from(this.#topics, ([name, { generation }]) => ({ name, generation }));
    this.listGenerations = () => this.#call('listGenerations', undefined, all);
  }

  /** All calls, without the two steps of a commit. */
  get callCount(): number {
    return [...this.calls].reduce((sum, [call, count]) => (call.startsWith('commit') ? sum : sum + count), 0);
  }

  /** Does nothing without the option `hasLives`. */
  beginLife(): void {
    if (this.options.hasLives || this.options.keepsTags) this.life = `life${++lives}`;
  }

  create(name: string, layout?: Layout): TopicId {
    const old = this.#topics.get(name);
    const topic = created(old, old?.generation ?? 0, layout);
    this.#replace(name, topic);
    return { name, generation: topic.generation };
  }

  delete(name: string): void {
    const { generation, records } = this.#existing(name);
    this.#replace(name, {
      exists: false,
      generation: generation + 1,
      layout: undefined,
      segments: new Map(),
      records: this.options.keepsRecords ? records : new Map(),
    });
  }

  /** Writes a batch of a local producer. Throws if the topic is missing, or the segment is not active. */
  produce(name: string, data: Data, segmentId = 0, stamp?: Stamp): SourcePosition {
    const topic = this.#existing(name);
    checkActive(topic, segmentId);
    this.#undisturbed.delete(name);
    this.#noteChange(name);
    return this.#append(topic, segmentId, data, { stamp });
  }

  /** Replaces the layout without the replication, so no window is inherited. */
  setLayout(name: string, layout: Layout): void {
    this.#replace(name, { ...this.#existing(name), layout });
  }

  /** Deletes the batches up to a position, as retention does. Default: all batches. */
  trim(name: string, upTo?: SourcePosition, segmentId = 0): void {
    const segment = segmentOf(this.#existing(name), segmentId);
    const deleted = segment.batches.splice(0, upTo === undefined ? Infinity : indexAfter(segment.batches, upTo));
    segment.deletedUpTo = deleted.findLast(({ isCopy }) => !isCopy)?.position ?? segment.deletedUpTo;
    this.#undisturbed.delete(name);
  }

  /** The batches of one segment, or of all segments in the order of their ids. */
  batches(name: string, segmentId?: number): MemoryBatch<Data>[] {
    const segments = [...(this.#topics.get(name)?.segments ?? [])].sort(([a], [b]) => a - b);
    return segments.flatMap(([id, { batches }]) => (segmentId === undefined || id === segmentId ? batches : []));
  }

  data(name: string, segmentId?: number): Data[] {
    return this.batches(name, segmentId).map(({ data }) => data);
  }

  /** The facts of a topic, without a counted call. */
  factsOf(name: string) {
    return factsOf(this.#topics.get(name));
  }

  /** The stored records of a topic. A test may change them. */
  records(name: string): Map<string, string> {
    return this.#topics.get(name)?.records ?? new Map();
  }

  snapshot(): Snapshot<Data> {
    return { topics: copyOf(this.#topics), state: this.state };
  }

  /** Goes back to a snapshot, as a failover to a replica does. */
  restore({ topics, state }: Snapshot<Data>): void {
    this.#topics = copyOf(topics);
    this.state = state;
    this.#undisturbed.clear();
    this.#history = ++histories;
    this.beginLife();
  }

  listTopics(): Promise<readonly string[]> {
    return this.#call('listTopics', undefined, () => this.names());
  }

  /** The result of `listTopics`, without a counted call. */
  names(): string[] {
    return [...this.#topics.keys()].filter((name) => this.#topics.get(name)?.exists && !this.unlisted.has(name));
  }

  loadState(): Promise<string | undefined> {
    return this.#call('loadState', undefined, () => this.state);
  }

  saveState(text: string): Promise<void> {
    return this.#call('saveState', undefined, () => {
      this.state = text;
    });
  }

  /** Serves as `replaceState`. A failure of its step `committed` is a lost response. */
  async compareAndSetState(previous: string | undefined, text: string): Promise<boolean> {
    const isReplaced = await this.#call('replaceState', undefined, () => {
      if (this.state !== previous) return false;
      this.state = text;
      return true;
    });
    return this.#call('committed', undefined, () => isReplaced);
  }

  topic(name: string): TopicReads<Data> {
    return this.#withoutMissing(this.#reads(name, () => this.#topics.get(name)));
  }

  async transaction<Result>(name: string, work: TopicWork<Data, Result>): Promise<Result> {
    await this.#call('transaction', name, () => undefined);
    const result = (this.#locks.get(name) ?? Promise.resolve()).then(() => this.#commit(name, work));
    const ended = result.catch(() => undefined);
    this.#locks.set(name, ended);
    return result;
  }

  async #commit<Result>(name: string, work: TopicWork<Data, Result>): Promise<Result> {
    for (;;) {
      this.#undisturbed.add(name);
      const stored = this.#topics.get(name);
      const draft: Draft<Data> = { topic: stored && { ...stored, records: new Map(stored.records) }, appends: [] };
      let result: Result;
      try {
        result = await work(this.#withoutMissing(this.#writes(name, draft)));
      } catch (error) {
        // After a conflict, the work can have seen the writes of others, so its error counts as little as its result.
        if (this.#undisturbed.has(name)) throw error;
        continue;
      }
      const isCommitted = await this.#call('commit', name, () => {
        if (!this.#undisturbed.delete(name)) return false;
        if (draft.topic === undefined) return true;
        if (draft.hasCopies || !haveSameFacts(stored, draft.topic)) this.#noteChange(name);
        this.#topics.set(name, draft.topic);
        for (const append of draft.appends) append(draft.topic);
        return true;
      });
      if (isCommitted) return this.#call('committed', name, () => result);
    }
  }

  #reads(name: string, current: () => MemoryTopic<Data> | undefined): TopicReads<Data> {
    const { sizeOf = (data: Data) => (data as { length?: number }).length ?? 1 } = this.options;
    const segment = (segmentId: number): MemorySegment<Data> => current()?.segments.get(segmentId) ?? { batches: [] };
    return {
      facts: () => this.#call('facts', name, () => this.#withLife(factsOf(current()))),
      get: (key) => this.#call('get', name, () => current()?.records.get(key)),
      lastPosition: (segmentId) => this.#call('lastPosition', name, () => segment(segmentId).last),
      read: (segmentId, after, { maxBatches, maxBytes }) =>
        this.#call('read', name, () => {
          const { batches, deletedUpTo } = segment(segmentId);
          const start = indexAfter(batches, after);
          let bytes = 0;
          const fitting = batches.slice(start, start + maxBatches).filter(({ data }, i) => {
            bytes += sizeOf(data);
            return i === 0 || bytes <= maxBytes;
          });
          return { batches: fitting, deletedUpTo };
        }),
      backlog: (segmentId, after) =>
        this.#call('backlog', name, () => {
          const { batches } = segment(segmentId);
          const own = batches.slice(indexAfter(batches, after)).filter(({ isCopy }) => !isCopy);
          const bytes = own.reduce((sum, { data }) => sum + sizeOf(data), 0);
          return { batches: own.length, bytes, oldestAtMs: own[0]?.atMs };
        }),
    };
  }

  #writes(name: string, draft: Draft<Data>): TopicWrites<Data> {
    const existing = () => {
      if (!draft.topic?.exists) throw new Error(`the topic ${name} does not exist`);
      return draft.topic;
    };
    // Appends wait for the commit, so that a transaction copies no batches unless it reads after an append.
    const current = () => {
      if (draft.topic === undefined || draft.appends.length === 0) return draft.topic;
      draft.topic = copyOfTopic(draft.topic);
      for (const append of draft.appends.splice(0)) append(draft.topic);
      return draft.topic;
    };
    const { reasonToReject } = this;
    return {
      ...this.#reads(name, current),
      put: (key, text) => this.#call('put', name, () => existing().records.set(key, text)),
      remove: (key) => this.#call('remove', name, () => draft.topic?.records.delete(key)),
      keys: (prefix) =>
        this.#call('keys', name, () =>
          [...(draft.topic?.records.keys() ?? [])].filter((key) => key.startsWith(prefix)),
        ),
      append: (segmentId, batches, origin, tags) =>
        this.#call('append', name, () => {
          checkActive(existing(), segmentId);
          draft.hasCopies = true;
          draft.appends.push((topic) => {
            for (const [i, data] of batches.entries()) this.#append(topic, segmentId, data, { origin, tag: tags?.[i] });
          });
        }),
      ...(reasonToReject && {
        reasonToReject: (batch: Data) => this.#call('reasonToReject', name, () => reasonToReject(batch, name)),
      }),
      createTopic: (generation, layout) =>
        this.#call('createTopic', name, () => {
          draft.topic = created(draft.topic, generation, this.options.hasLayouts === false ? undefined : layout);
        }),
      ...(this.options.savesGenerations && {
        deleteTopic: () =>
          this.#call('deleteTopic', name, () => {
            draft.topic = undefined;
          }),
        saveGeneration: (generation: number) =>
          this.#call('saveGeneration', name, () => {
            draft.topic = { ...(draft.topic ?? { ...created(undefined, 0), exists: false }), generation };
          }),
      }),
      saveLayout: (layout) =>
        this.#call('saveLayout', name, () => {
          existing().layout = layout;
        }),
      deleteSegment: (segmentId) =>
        this.#call('deleteSegment', name, () => {
          current();
          const topic = existing();
          topic.segments = new Map([...topic.segments].filter(([id]) => id !== segmentId));
        }),
    };
  }

  #withLife<Facts extends object>(facts: Facts | undefined): Facts | undefined {
    return facts && this.life !== undefined ? { ...facts, life: this.life } : facts;
  }

  #withoutMissing<Functions extends object>(functions: Functions): Functions {
    const { without = [], hasLayouts = true } = this.options;
    for (const name of hasLayouts ? without : [...without, 'saveLayout']) Reflect.deleteProperty(functions, name);
    return functions;
  }

  async #call<Value>(call: Call, topic: string | undefined, work: () => Value): Promise<Value> {
    this.calls.set(call, (this.calls.get(call) ?? 0) + 1);
    await this.before?.(call, topic);
    return work();
  }

  #append(
    topic: MemoryTopic<Data>,
    segmentId: number,
    data: Data,
    { origin, stamp, tag }: Partial<MemoryBatch<Data>>,
  ): SourcePosition {
    const segment = segmentOf(topic, segmentId);
    const atMs = this.options.now?.() ?? 1;
    const position = nextPosition(segment.last ?? (this.keepsTags ? topic.last : undefined), atMs + this.skewMs);
    topic.last = later(topic.last, position);
    segment.last = position;
    const batch = {
      position,
      data,
      isCopy: origin !== undefined,
      origin,
      atMs,
      stamp,
      ...(tag !== undefined && { tag }),
    };
    segment.batches.push(batch.isCopy || this.life === undefined ? batch : { ...batch, life: this.life });
    return position;
  }

  #existing(name: string): MemoryTopic<Data> {
    const topic = this.#topics.get(name);
    if (!topic?.exists) throw new Error(`the topic ${name} does not exist`);
    return topic;
  }

  #replace(name: string, topic: MemoryTopic<Data>): void {
    this.#topics.set(name, topic);
    this.#undisturbed.delete(name);
    this.#noteChange(name);
  }

  #noteChange(name: string): void {
    this.#lastChanges.set(name, ++this.#changeCount);
  }

  /** A new life changes the facts of all topics, so a token is valid for one life only. */
  #changes(since: string | undefined): StoreChanges {
    const prefix = `${this.#history}/${this.life ?? ''}/`;
    const token = `${prefix}${this.#changeCount}`;
    if (!since?.startsWith(prefix)) return { token, topics: undefined };
    const count = Number(since.slice(prefix.length));
    if (count === this.#changeCount) return { token, topics: [] };
    return { token, topics: [...this.#lastChanges].filter(([, last]) => last > count).map(([name]) => name) };
  }
}

interface Draft<Data> {
  topic: MemoryTopic<Data> | undefined;
  readonly appends: ((topic: MemoryTopic<Data>) => void)[];
  hasCopies?: true;
}

function created<Data>(old: MemoryTopic<Data> | undefined, generation: number, layout?: Layout): MemoryTopic<Data> {
  if (old?.exists) throw new Error('the topic exists');
  return { exists: true, generation, layout, segments: new Map(), records: new Map(old?.records) };
}

function factsOf<Data>(topic: MemoryTopic<Data> | undefined) {
  return topic && { exists: topic.exists, generation: topic.generation, layout: topic.layout };
}

function haveSameFacts<Data>(old: MemoryTopic<Data> | undefined, topic: MemoryTopic<Data>): boolean {
  return old?.exists === topic.exists && old.generation === topic.generation && old.layout === topic.layout;
}

function checkActive<Data>({ layout }: MemoryTopic<Data>, segmentId: number): void {
  const isActive = layout === undefined ? segmentId === 0 : layout.segments.get(segmentId)?.state === 'active';
  if (!isActive) throw new Error(`segment ${segmentId} is not active`);
}

function segmentOf<Data>({ segments }: MemoryTopic<Data>, segmentId: number): MemorySegment<Data> {
  const segment = segments.get(segmentId) ?? { batches: [] };
  segments.set(segmentId, segment);
  return segment;
}

function indexAfter(batches: readonly StoredBatch<unknown>[], after: SourcePosition | undefined): number {
  if (after === undefined) return 0;
  let [low, high] = [0, batches.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (comparePositions((batches[middle] as StoredBatch<unknown>).position, after) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function copyOfTopic<Data>(topic: MemoryTopic<Data>): MemoryTopic<Data> {
  const segments = new Map([...topic.segments].map(([id, one]) => [id, { ...one, batches: [...one.batches] }]));
  return { ...topic, segments, records: new Map(topic.records) };
}

function copyOf<Data>(topics: ReadonlyMap<string, MemoryTopic<Data>>): Map<string, MemoryTopic<Data>> {
  return new Map([...topics].map(([name, topic]) => [name, copyOfTopic(topic)]));
}
