/** Reads a log under test as the loops of forwarding do, and checks the form of each result. */

import type { TopicShard } from '../../forwarding/core/index.js';
import { messageOf, show } from '../../modules/errors.js';
import { check, checkEqual, pause } from '../suite/index.js';

export type Log<Item> = TopicShard<Item, Iterable<Item>>;

export interface Format<Item> {
  readonly positionOf: (record: Item) => number | bigint;
  readonly idOf: (record: Item) => number;
  readonly patienceMs?: number;
}

const MAX_BYTES = 2 ** 20;
/** A read may wait for records, so it gets so many times the patience. */
const READ_PATIENCE = 5;
/** A read may fail or be empty although the log has records. A reader is stuck after so many such reads, and the patience. */
const ATTEMPTS = 3;

/** One pass through a log: each read begins where the last one has ended. */
export class LogReading<Item> {
  readonly ids: number[] = [];
  readonly positions: bigint[] = [];
  /** The records of each read, as the reader has returned them. */
  readonly reads: { readonly records: Iterable<Item>; readonly count: number; readonly bytes: number }[] = [];
  /** Why no read follows. */
  stop: 'ended' | 'trimmed' | 'wentBack' | undefined;
  private readonly start: bigint;
  /** The positions that an `upTo` has passed without a record. */
  private readonly passed: { readonly after: bigint; readonly upTo: bigint }[] = [];

  constructor(
    private readonly format: Format<Item>,
    private readonly log: Log<Item>,
    public position = -1n,
    private readonly maxBytes = MAX_BYTES,
  ) {
    this.start = position;
  }

  /** Makes one read. Returns the failure of the reader, if it has one. */
  async next(): Promise<{ readonly cause: unknown } | undefined> {
    const { format, position: after } = this;
    const outcome = await this.call();
    if ('cause' in outcome) return outcome;
    const read = outcome.value;
    if (read === 'trimmed' || read?.wentBack) {
      this.stop = read === 'trimmed' ? read : 'wentBack';
      return undefined;
    }
    check(typeof read?.records?.[Symbol.iterator] === 'function', `a read returns ${show(read)}, without records`);
    const { bytes, upTo, ended } = read;
    const records = Array.from(read.records);
    const hasSize = Number.isSafeInteger(bytes) && bytes >= Math.min(1, records.length);
    check(hasSize, `a read of ${records.length} records gives ${show(bytes)} as their bytes`);
    for (const record of records) {
      const position = checkedPosition('positionOf', format.positionOf(record));
      check(
        position > this.position,
        `positions must rise, but a read after ${after} has the position ${position} after ${this.position}`,
      );
      this.position = position;
      this.positions.push(position);
      this.ids.push(format.idOf(record));
    }
    const end = checkedPosition('upTo', upTo ?? this.position);
    check(end >= this.position, `upTo is ${end}, although the read has reached ${this.position}`);
    if (end > this.position) this.passed.push({ after: this.position, upTo: end });
    this.position = end;
    this.reads.push({ records: Array.isArray(read.records) ? records : read.records, count: records.length, bytes });
    if (ended) this.stop = 'ended';
    return undefined;
  }

  /** Reads until the condition holds, or the log stops. Throws an error that names the rule if the reads do not get there. */
  async until(isDone: () => boolean | Promise<boolean>, rule: string): Promise<void> {
    const { patienceMs = 2_000 } = this.format;
    let sinceMs = performance.now();
    for (let attempts = 1; this.stop === undefined && !(await isDone()); attempts++) {
      const [count, after] = [this.ids.length, this.position];
      const failure = await this.next();
      if (this.ids.length > count) [attempts, sinceMs] = [0, performance.now()];
      if (this.position > after) attempts = 0;
      // The position of a reader can move without end, as with a clock, so that only earns it more time.
      const waitedMs = performance.now() - sinceMs;
      const isStuck = waitedMs > patienceMs * (attempts >= ATTEMPTS ? 1 : 2 * READ_PATIENCE);
      const reason = failure === undefined ? '' : `, and fail with: ${messageOf(failure.cause)}`;
      if (isStuck && !(await isDone())) {
        const cause = failure === undefined ? await this.causeOfMiss(this.ids.length) : undefined;
        throw new Error(`${cause ?? rule}; the reads stay at ${this.position}${reason}`);
      }
      if (attempts > 1) await pause(10);
    }
  }

  /** Reads up to the last of these ids, or until the log stops. */
  reach(ids: readonly number[], rule: string): Promise<void> {
    return this.until(() => this.ids.length >= ids.length || this.ids.at(-1) === ids.at(-1), rule);
  }

  /** Throws unless this pass has exactly these records, and the log is open. */
  async expect(ids: readonly number[], rule: string): Promise<this> {
    await this.reach(ids, rule);
    check(this.stop === undefined, `${rule}; the read after ${this.position} says \`${this.stop}\``);
    await this.compare(ids, rule);
    return this;
  }

  /** Throws unless this pass has exactly these records, and the log then ends. */
  async expectEnd(ids: readonly number[], rule: string): Promise<this> {
    await this.until(() => false, 'a sealed log does not say `ended`');
    checkEqual(this.stop, 'ended', 'a sealed log does not say `ended`');
    await this.compare(ids, rule);
    return this;
  }

  /** Throws if this pass skips a record. A reader may return deleted records from its memory, before or instead of `trimmed`. */
  async expectUnlessTrimmed(ids: readonly number[], rule: string): Promise<void> {
    await this.reach(ids, rule);
    if (this.stop === 'trimmed') await this.compare(ids.slice(0, this.ids.length), rule);
    else await this.expect(ids, rule);
  }

  async compare(ids: readonly number[], rule: string): Promise<void> {
    const index = ids.findIndex((id, i) => id !== this.ids[i]);
    const cause = index < 0 ? undefined : await this.causeOfMiss(index);
    checkEqual(runsOf(this.ids), runsOf(ids), `${cause ?? rule}; the ids of the records`);
  }

  /** The position of the record with this id. */
  at(id: number): bigint {
    return this.positions[this.ids.indexOf(id)] as bigint;
  }

  /**
   * A wrong `upTo` or a wrong use of `maxBytes` also fails the tests of other rules. This reads the record again that the pass has
   * missed at `index`, and returns the broken rule if the record shows it.
   */
  private async causeOfMiss(index: number): Promise<string | undefined> {
    const probe = new LogReading(this.format, this.log, this.positions[index - 1] ?? this.start);
    await Promise.allSettled([probe.next()]);
    const [missed] = probe.positions;
    if (missed === undefined) return undefined;
    if (this.passed.some(({ after, upTo }) => after < missed && missed <= upTo))
      return `\`upTo\` passes the record at ${missed}, which no read has returned`;
    const isStarved = this.maxBytes < MAX_BYTES && missed > this.position && this.reads.at(-1)?.count === 0;
    return isStarved ? 'a record that is larger than maxBytes is not read: return at least one record' : undefined;
  }

  private async call() {
    const limitMs = READ_PATIENCE * (this.format.patienceMs ?? 2_000);
    let timer: ReturnType<typeof setTimeout> | undefined;
    const overdue = new Promise<never>((_, reject) => {
      const rule = `a read has not returned for ${limitMs} ms: it must not wait for records without a limit`;
      timer = setTimeout(() => reject(new Error(rule)), limitMs);
    });
    const read = async () => ({ value: await this.log.read(this.position, this.maxBytes) });
    return Promise.race([read().catch((cause: unknown) => ({ cause })), overdue]).finally(() => clearTimeout(timer));
  }
}

export function checkedPosition(name: string, value: number | bigint): bigint {
  const isInteger = typeof value === 'bigint' || Number.isSafeInteger(value);
  check(isInteger, `${name} gives ${show(value)}: must be a safe integer or a bigint`);
  return BigInt(value);
}

/** A short text for a list of ids, such as "0..99 200..249". */
function runsOf(ids: readonly number[]): string {
  const parts = ids.map((id, i) => (ids[i - 1] !== id - 1 ? ` ${id}` : ids[i + 1] === id + 1 ? '' : `..${id}`));
  return parts.join('').trim();
}
