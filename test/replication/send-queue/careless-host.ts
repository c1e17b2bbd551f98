/** A host that calls its queues in any order, in two overlapping processes, over a network that keeps no promise. */
import * as fc from 'fast-check';
import { type DedupSnapshot, DedupWindow, formatOffer, parseOffer, type SourcePosition } from 'isthmus/dedup-keys';
import type { Cell } from 'isthmus/join-lattice';
import type { CopyToSend, DestinationSegment, MessageHashes, SendQueue } from 'isthmus/send-queue';
import { bucketIndex, contains, cutRange, FULL_RANGE, overlaps } from '../../../src/modules/ring/index.js';

interface Message extends MessageHashes {
  readonly key: string;
  readonly serial: number;
}
type Batch = readonly Message[];
type Queue = SendQueue<Batch, Message>;

interface Segment extends Cell {
  readonly segmentId: number;
  readonly createdAtMs: number;
  readonly parents: readonly Segment[];
  readonly batches: Batch[];
  /** Each cursor that a process has ever stored. */
  readonly cursors: (SourcePosition | undefined)[];
  isSealed: boolean;
  snapshot: DedupSnapshot;
}

interface Send {
  readonly queue: Queue;
  readonly copy: CopyToSend<Batch, Message>;
}

const WEIGHTS = {
  produce: 5,
  work: 8,
  read: 1,
  start: 2,
  take: 2,
  deliver: 12,
  repeat: 1,
  drop: 1,
  timeOut: 1,
  respond: 8,
  crash: 1,
  changeSource: 1,
  changeDestination: 3,
};
type Action = keyof typeof WEIGHTS;
const ACTIONS = Object.entries(WEIGHTS).flatMap(([action, weight]) => Array<Action>(weight).fill(action as Action));

/** The number makes all choices of its action. */
export type Step = readonly [Action, number];
export const arbHistory: fc.Arbitrary<Step[]> = fc.array(
  fc.noBias(fc.tuple(fc.constantFrom(...ACTIONS), fc.nat(0xffffff))),
  { maxLength: 150, size: 'max' },
);

const BOUNDARIES = [0x4000, 0x8000, 0xc000];
/** Hashes on both sides of the boundaries. */
const HASHES = [0, 0x3fff, 0x4000, 0x7fff, 0x8000, 0xbfff, 0xc000, 0xffff];

const at = <T>(list: readonly T[], pick: number) => list[pick % list.length] as T;
const activeOf = (segments: readonly Segment[]) => segments.filter(({ isSealed }) => !isSealed);
const someBoundaries = (bits: number) => BOUNDARIES.filter((_, i) => (bits >> i) & 1);
/** Half of the choices take the oldest item, so that chains of copies also get through. */
const indexIn = (list: readonly unknown[], pick: number) => (pick & 1 ? (pick >> 1) % (list.length || 1) : 0);

function reshape(segments: Segment[], pick: number): void {
  const before = activeOf(segments);
  for (const range of cutRange(FULL_RANGE, someBoundaries(pick))) {
    const parents = before.filter((parent) => overlaps(parent.range, range));
    const isSame = parents[0]?.range.start === range.start && parents[0].range.end === range.end;
    if (isSame && pick & 8) continue;
    for (const parent of parents) parent.isSealed = true;
    const windows = parents.map((parent) => ({ range: parent.range, window: DedupWindow.restore(parent.snapshot) }));
    segments.push({
      segmentId: segments.length,
      createdAtMs: 1,
      range,
      entryBucketSplits: pick & 16 ? someBoundaries(pick >> 5) : [],
      parents,
      batches: [],
      cursors: [undefined],
      isSealed: false,
      snapshot: DedupWindow.inherit(windows).snapshot(),
    });
  }
}

class Host {
  private readonly source: Segment[] = [];
  private readonly destination: Segment[] = [];
  private readonly processes = [new Map<Segment, Queue>(), new Map<Segment, Queue>()];
  /** Each state that the destination has ever had. */
  private readonly views: DestinationSegment[][] = [];
  private readonly requests: Send[] = [];
  private readonly responses: (Send & { response: unknown })[] = [];
  private readonly stored = new Set<Message>();
  private readonly lastOfKey = new Map<string, number>();
  private produced = 0;

  constructor(private readonly QueueClass: typeof SendQueue) {
    this.changeSource(0);
    this.changeDestination(0);
  }

  produce(pick: number): void {
    for (const { segmentId, range, batches } of activeOf(this.source)) {
      const messages = Array.from({ length: 1 + (pick % 6) }, (_, i) => {
        const key = (pick >> (3 * i + 3)) % 24;
        if (key === 23) return { key: `none in ${segmentId}`, segmentHash: undefined, bucketHash: 0 };
        return { key: `${key}`, segmentHash: at(HASHES, key), bucketHash: at(HASHES, 3 * key + (key >> 3)) };
      }).filter(({ segmentHash }) => contains(range, segmentHash ?? range.start));
      batches.push(messages.map((message) => ({ ...message, serial: this.produced++ })));
    }
  }

  /** One pass of a well-behaved loop. */
  work(pick: number): void {
    for (const [segment, queue] of this.queuesOf(pick)) {
      this.fill(segment, queue, Infinity);
      if (queue.needsDestination) queue.start(this.views.at(-1) ?? []);
    }
    this.take(pick);
  }

  read(pick: number): void {
    for (const [segment, queue] of this.queuesOf(pick)) this.fill(segment, queue, 1);
  }

  start(pick: number): void {
    const view = at(this.views, pick & 2 ? pick >> 2 : this.views.length - 1);
    for (const queue of this.queuesOf(pick).values()) queue.start(view);
  }

  take(pick: number): void {
    for (const [segment, queue] of this.queuesOf(pick)) {
      for (const copy of queue.take(pick % 5 === 4 ? 1 : Infinity)) this.requests.push({ queue, copy });
      if (segment.cursors.includes(queue.cursor)) continue;
      segment.cursors.push(queue.cursor);
      const confirmed = segment.batches.slice(0, Number(queue.cursor?.entryId) + 1).flat();
      if (confirmed.some((message) => !this.stored.has(message))) throw new Error('lost');
    }
  }

  deliver(pick: number): void {
    for (const send of this.requests.splice(indexIn(this.requests, pick), 1)) {
      this.responses.push({ ...send, response: this.receive(send) });
    }
  }

  repeat(pick: number): void {
    if (this.requests.length > 0) this.requests.push(at(this.requests, pick));
  }

  drop(pick: number): void {
    for (const send of this.requests.splice(indexIn(this.requests, pick), 1)) {
      this.responses.push({ ...send, response: undefined });
    }
  }

  timeOut(pick: number): void {
    if (this.requests.length > 0) this.responses.push({ ...at(this.requests, pick), response: new Error('timeout') });
  }

  respond(pick: number): void {
    for (const { queue, copy, response } of this.responses.splice(indexIn(this.responses, pick), 1)) {
      queue.settle(copy, response);
    }
  }

  crash(pick: number): void {
    at(this.processes, pick).clear();
  }

  changeSource(pick: number): void {
    reshape(this.source, pick);
  }

  changeDestination(pick: number): void {
    reshape(this.destination, pick);
    this.noteView();
  }

  /** Lets one process catch up without faults. Late requests of the other process still arrive. */
  finish(): void {
    // Each generation of segments can need one round with an old view, and one with the current view.
    for (let round = 0; round < 2 * this.source.length + 3; round++) {
      this.work(0);
      const isIdle = [...this.queuesOf(0).values()].every(({ size }) => size === 0) && this.requests.length === 0;
      if (isIdle && this.stored.size < this.produced) throw new Error('lost');
      if (isIdle) return;
      while (this.requests.length > 0) this.deliver(0);
      while (this.responses.length > 0) this.respond(0);
    }
    throw new Error('stalled');
  }

  private queuesOf(pick: number): Map<Segment, Queue> {
    const queues = at(this.processes, pick);
    for (const segment of this.source.slice(queues.size)) {
      const queue: Queue = new this.QueueClass({
        sourceCluster: 'east',
        segment,
        parents: segment.parents.map((parent) => queues.get(parent) as Queue),
        cursor: at(segment.cursors, pick >> 1),
        decode: (batch: Batch) => batch,
        // The two processes divide large parts differently.
        isPartTooLarge: (messages) => new Set(messages.map(({ bucketHash }) => bucketHash)).size > 2 + (pick & 1),
      });
      queues.set(segment, queue);
    }
    return queues;
  }

  private fill({ batches, isSealed }: Segment, queue: Queue, limit: number): void {
    const first = Number(queue.readAfter?.entryId ?? -1) + 1;
    for (const [i, data] of batches.slice(first, first + limit).entries()) {
      const position = { ledgerId: 0n, entryId: BigInt(first + i) };
      const hashes = data.map(({ bucketHash }) => bucketHash);
      const stamp = { min: Math.min(...hashes), max: Math.max(...hashes) };
      if (data.length === 0) queue.skip(position);
      else queue.add({ position, data, stamp, mustRebatch: limit === 1 });
    }
    if (isSealed && first + limit >= batches.length) queue.end();
  }

  private receive({ copy }: Send): string {
    const segment = at(this.destination, copy.segmentId);
    if (segment.isSealed) return 'sealed';
    const window = DedupWindow.restore(segment.snapshot);
    const answer = window.offer(copy.producer, parseOffer(JSON.parse(JSON.stringify(formatOffer(copy.offer)))));
    if (answer.type !== 'accept') return answer.type;
    answer.commit();
    segment.snapshot = window.snapshot();
    this.noteView();
    this.judge(segment, copy.kind === 'verbatim' ? copy.data : copy.messages);
    return 'stored';
  }

  private judge({ range, entryBucketSplits }: Segment, batch: Batch): void {
    const buckets = new Set(batch.map(({ bucketHash }) => bucketIndex(entryBucketSplits, bucketHash)));
    for (const message of batch) {
      if (buckets.size > 1 || !contains(range, message.segmentHash ?? range.start)) throw new Error('misplaced');
      if (this.stored.has(message)) throw new Error('duplicated');
      if (message.serial < (this.lastOfKey.get(message.key) ?? 0)) throw new Error('reordered');
      this.stored.add(message);
      this.lastOfKey.set(message.key, message.serial);
    }
  }

  private noteView(): void {
    this.views.push(activeOf(this.destination).map((segment) => ({ ...segment })));
  }
}

/** Throws an error whose message is the first harm: lost, duplicated, reordered, misplaced or stalled. */
export function play(QueueClass: typeof SendQueue, history: readonly Step[]): void {
  const host = new Host(QueueClass);
  for (const [action, pick] of history) host[action](pick);
  host.finish();
}
