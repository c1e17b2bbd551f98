/** Stores the batches of local producers. The calls for one topic keep their order, and those that wait together share a run. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { MessageHashes, Write } from '../index.js';
import type { Append, AppendResult, Database } from './database.js';
import { type Division, divide, undivided } from './division.js';
import { checkBatches, checkTopic, MAX_APPEND_BYTES, refuseSize } from './input.js';
import type { Calls } from './joined.js';
import type { ParsedLayouts } from './layouts.js';
import { positionOf } from './positions.js';
import { pack } from './runs.js';
import type { BatchCodec } from './types.js';

/** The known layouts are forgotten when there are so many. An unknown layout costs one more statement. */
const MAX_LAYOUTS = 10_000;

type Stored = Extract<AppendResult, { type: 'stored' }>;

/** Runs an append that waits for the lock of its topic. */
export type RunAppend = (append: Append) => Promise<AppendResult | undefined>;

interface Call {
  readonly batches: readonly Uint8Array[];
  readonly bytes: number;
  readonly result: PromiseWithResolvers<Write[]>;
}

interface DividedCall extends Call {
  readonly division: Division;
}

export class Appends<Message extends MessageHashes> {
  /** The waiting calls of each topic whose append is under way. */
  readonly #waiting = new Map<string, Call[]>();
  /** The last known layout of each topic that has no sole segment. */
  readonly #layoutTexts = new Map<string, string>();

  constructor(
    private readonly database: Database,
    private readonly calls: Calls,
    private readonly layouts: ParsedLayouts,
    private readonly codec: BatchCodec<Message> | undefined,
    private readonly onCommitted: (topic: string) => void,
  ) {}

  /** Without `run`, the store commits the batches itself. */
  async append(topic: string, batches: readonly Uint8Array[], run?: RunAppend): Promise<Write[]> {
    checkTopic(topic);
    const bytes = checkBatches(batches);
    if (bytes > MAX_APPEND_BYTES) refuseSize('the call of append', bytes, MAX_APPEND_BYTES);
    if (batches.length === 0) return [];
    const call = { batches: batches.slice(), bytes, result: Promise.withResolvers<Write[]>() };
    const waiting = this.#waiting.get(topic);
    if (run !== undefined) void this.#store(topic, [call], run);
    else if (waiting !== undefined) waiting.push(call);
    else void this.#drain(topic, [call]);
    return call.result.promise;
  }

  async #drain(topic: string, waiting: Call[]): Promise<void> {
    this.#waiting.set(topic, waiting);
    while (waiting.length > 0) {
      await nextTurn();
      await this.#store(topic, takeGroup(waiting), (append) => this.#commit(append));
    }
    this.#waiting.delete(topic);
  }

  async #commit(append: Append): Promise<AppendResult | undefined> {
    const shared = await this.calls.append(append);
    const result = shared.type === 'needsLock' ? await this.#commitAlone(append) : shared;
    if (result?.type === 'stored') this.onCommitted(append.topic);
    return result;
  }

  async #commitAlone(append: Append): Promise<AppendResult | undefined> {
    const locked = await this.database.lock(append.topic);
    try {
      const [result] = await locked.append([append]);
      await locked.commit();
      return result;
    } finally {
      locked.release();
    }
  }

  /** Settles each call, and never rejects. */
  async #store(topic: string, calls: readonly Call[], run: RunAppend): Promise<void> {
    const layout = this.#layoutTexts.get(topic) ?? null;
    const divided = calls.flatMap((call) => this.#divide(topic, call, layout) ?? []);
    if (divided.length === 0) return;
    try {
      const segmentIds = [...new Set(divided.flatMap(({ division }) => [...division.keys()]))];
      const parts = segmentIds.map((segmentId) => {
        const shares = divided.flatMap(({ division }) => division.get(segmentId) ?? []);
        const batches = shares.flatMap((share) => share.batches);
        const stamps = shares.flatMap((share) => share.stamps);
        return pack({ segmentId, origin: null }, batches, stamps);
      });
      // The codec has found no message in these batches.
      if (parts.length === 0) return resolveAll(divided, new Map());
      const result = await run({ topic, layout, parts });
      if (result?.type === 'stored') return resolveAll(divided, writesOf(topic, divided, segmentIds, result));
      if (result?.type !== 'otherLayout') throw new Error('the append has not got the lock of its topic');
      this.#learn(topic, result.layout);
      await this.#store(topic, divided, run);
    } catch (error) {
      for (const { result } of divided) result.reject(error);
    }
  }

  /** A batch that cannot be divided fails only its own call. */
  #divide(topic: string, call: Call, layout: string | null): DividedCall | undefined {
    try {
      if (layout === null) return { ...call, division: undivided(call.batches) };
      return { ...call, division: divide(topic, call.batches, this.layouts.parse(layout), this.codec) };
    } catch (error) {
      // The next call must see whether the topic still has this layout.
      this.#layoutTexts.delete(topic);
      call.result.reject(error);
      return undefined;
    }
  }

  #learn(topic: string, layout: string | null): void {
    if (this.#layoutTexts.size >= MAX_LAYOUTS) this.#layoutTexts.clear();
    if (layout === null) this.#layoutTexts.delete(topic);
    else this.#layoutTexts.set(topic, layout);
  }
}

function takeGroup(waiting: Call[]): Call[] {
  let count = 0;
  let bytes = 0;
  for (const call of waiting) {
    bytes += call.bytes;
    if (bytes > MAX_APPEND_BYTES) break;
    count++;
  }
  return waiting.splice(0, count);
}

/** The batches of a part have consecutive positions, in the order of the calls. */
function writesOf(
  name: string,
  calls: readonly DividedCall[],
  segmentIds: readonly (number | null)[],
  { generation, life, ends }: Stored,
): Map<DividedCall, Write[]> {
  const topic = { name, generation };
  const writes = new Map(calls.map((call): [DividedCall, Write[]] => [call, []]));
  for (const [i, [segmentId, end]] of ends.entries()) {
    let last = end;
    for (const call of calls.toReversed()) {
      const share = call.division.get(segmentIds[i] ?? null);
      if (share === undefined) continue;
      writes.get(call)?.push({ topic, segmentId, position: positionOf(last), life });
      last -= share.batches.length;
    }
  }
  return writes;
}

function resolveAll(calls: readonly DividedCall[], writes: ReadonlyMap<DividedCall, Write[]>): void {
  for (const call of calls) call.result.resolve(writes.get(call) ?? []);
}
