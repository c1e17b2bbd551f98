/** One topic with many segments, copied by `replicateTopic` or by `replicateCluster`, in virtual time. */
import type { SourcePosition } from 'isthmus/dedup-keys';
import {
  type ClusterStore,
  createLayout,
  createReceiver,
  type Receive,
  replicateCluster,
  type TopicWork,
  type TopicWrites,
} from 'isthmus/replication';
import { type Layout, type MessageHashes, replicateTopic, type StoredBatch } from 'isthmus/send-queue';
import { Time } from '../send-queue/loop/stage.js';
import { destinationOf, sourceOf } from './topic-ports.js';

const TOPIC = 'orders';
const STEP_MS = 100;

export const WAYS = ['replicateTopic', 'replicateCluster'] as const;
export type Way = (typeof WAYS)[number];

/** A batch is the segment hashes of its messages, joined by commas. */
const FORMAT = {
  sizeOf: (batch: string) => batch.length,
  decode: (batch: string) => batch.split(',').map((hash) => ({ segmentHash: Number(hash), bucketHash: 0 })),
  encode: (messages: readonly MessageHashes[]) => messages.map((one) => one.segmentHash).join(','),
};

export function layoutWith(segments: number): Layout {
  return createLayout({ segments, buckets: 1, nowMs: 1 });
}

/** A store whose calls cost the same with any number of segments. Its transactions cannot be undone. */
export class WideStore implements ClusterStore<string> {
  /** The number of all batches. */
  size = 0;
  gets = 0;
  /** Runs before each read of batches. */
  beforeRead: (() => Promise<void>) | undefined;
  /** Returns the layout for one call. */
  present: (layout: Layout) => Layout = (layout) => layout;
  readonly #logs = new Map<number, StoredBatch<string>[]>();
  readonly #records = new Map<string, string>();
  #state: string | undefined;
  #lock: Promise<unknown> = Promise.resolve();

  readonly #rows: TopicWrites<string> = {
    facts: async () => ({ exists: true, generation: 0, layout: this.present(this.layout) }),
    read: async (segmentId, after, { maxBatches }) => {
      await this.beforeRead?.();
      const start = indexAfter(after);
      return { batches: this.#logs.get(segmentId)?.slice(start, start + maxBatches) ?? [], deletedUpTo: undefined };
    },
    lastPosition: async (segmentId) => this.#logs.get(segmentId)?.at(-1)?.position,
    get: async (key) => {
      this.gets++;
      return this.#records.get(key);
    },
    put: async (key, text) => this.#records.set(key, text),
    remove: async (key) => this.#records.delete(key),
    keys: async (prefix) => [...this.#records.keys()].filter((key) => key.startsWith(prefix)),
    append: async (segmentId, batches) => {
      for (const batch of batches) this.append(segmentId, batch, true);
    },
  };

  constructor(public layout: Layout) {}

  append(segmentId: number, data: string, isCopy = false): void {
    const log = this.#logs.get(segmentId) ?? [];
    this.#logs.set(segmentId, log);
    log.push({ position: { ledgerId: 0n, entryId: BigInt(log.length) }, data, isCopy });
    this.size++;
  }

  /** Loses all batches and records, as a rebuilt cluster does. */
  clear(): void {
    this.#logs.clear();
    this.#records.clear();
    this.size = 0;
  }

  async listTopics(): Promise<string[]> {
    return [TOPIC];
  }

  topic(): TopicWrites<string> {
    return this.#rows;
  }

  transaction<Result>(_: string, work: TopicWork<string, Result>): Promise<Result> {
    const result = this.#lock.then(() => work(this.#rows));
    this.#lock = result.catch(() => undefined);
    return result;
  }

  async loadState(): Promise<string | undefined> {
    return this.#state;
  }

  async saveState(text: string): Promise<void> {
    this.#state = text;
  }
}

function indexAfter(after: SourcePosition | undefined): number {
  return after === undefined ? 0 : Number(after.entryId) + 1;
}

export class WideStage {
  readonly time = new Time();
  readonly east: WideStore;
  readonly west: WideStore;
  readonly reports: Error[] = [];
  /** The bytes of all requests and responses. */
  bytes = 0;
  readonly #stop = new AbortController();
  #wake: (segmentId?: number) => void = () => undefined;

  constructor(
    private readonly way: Way,
    eastSegments: number,
    westSegments = eastSegments,
  ) {
    this.east = new WideStore(layoutWith(eastSegments));
    this.west = new WideStore(layoutWith(westSegments));
  }

  start(): void {
    const onError = (report: Error) => this.reports.push(report);
    const options = { format: FORMAT, wait: this.time.wait, signal: this.#stop.signal, onError };
    if (this.way === 'replicateTopic') {
      const place = { store: this.east, cluster: 'east', topic: TOPIC, layout: this.east.layout };
      const source = { ...sourceOf(place, 'west'), layout: async () => this.east.present(this.east.layout) };
      const receiver = destinationOf({ ...place, store: this.west, cluster: 'west', layout: this.west.layout }, 'east');
      const destination: typeof receiver = {
        describe: async (request) => this.#throughJson(await receiver.describe(this.#throughJson(request))),
        store: async (request) => this.#throughJson(await receiver.store(this.#throughJson(request))),
      };
      this.#wake = replicateTopic(source, destination, { ...options, destinationCluster: 'west', pollMs: 60_000 }).wake;
      return;
    }
    const now = () => this.time.nowMs;
    const receive = createReceiver(this.west, { cluster: 'west', now });
    const send: Receive<string> = async (request) =>
      this.#carry(await receive({ ...request, header: this.#carry(request.header) }));
    const replication = replicateCluster(this.east, { west: { send } }, { ...options, cluster: 'east', now });
    this.#wake = (segmentId) => replication.wake(TOPIC, segmentId);
  }

  stop(): void {
    this.#stop.abort();
    this.#wake = () => undefined;
  }

  /** Writes one batch to a segment of east, with a message for each hash. */
  write(segmentId: number, hashes: readonly number[]): void {
    this.east.append(segmentId, hashes.join(','));
    this.#wake(segmentId);
  }

  writeToEachSegment(): void {
    for (const { segmentId, range } of this.east.layout.active) this.write(segmentId, [range.start]);
  }

  /** One hash of each segment of west. */
  get westHashes(): number[] {
    return this.west.layout.active.map(({ range }) => range.start);
  }

  changeLayout(layout: Layout): void {
    this.east.layout = layout;
    this.#wake();
  }

  /** Lets time pass until west has so many batches. */
  async untilStored(count: number): Promise<void> {
    await this.time.pass(0);
    for (let ms = 0; this.west.size < count && ms < 600_000; ms += STEP_MS) await this.time.pass(STEP_MS);
    if (this.west.size !== count) throw new Error(`west has ${this.west.size} of ${count} batches: ${this.reports[0]}`);
  }

  #throughJson<Value>(value: Value): Value {
    return JSON.parse(this.#carry(JSON.stringify(value)));
  }

  #carry(text: string): string {
    this.bytes += text.length;
    return text;
  }
}
