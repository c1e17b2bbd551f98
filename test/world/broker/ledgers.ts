/** The ledgers of a loaded topic, with the rules by which Pulsar finds positions in them. */
import type { Entry, Ledger, StoredTopic } from './disk.js';
import type { Content } from './entries.js';
import { entryOf, ledgerOf, type Position, positionAt } from './position.js';

const endOf = ({ id, entries }: Ledger): Position => positionAt(id, entries.length - 1);

export class Ledgers {
  /** The last stored position. A loaded topic remembers it even if its ledger is deleted. */
  last: Position;

  /** A load drops the last ledger if it is empty. It begins a new one, unless the topic is terminated. */
  constructor(
    private readonly stored: StoredTopic,
    private readonly newLedgerId: () => number,
    nowMs: number,
  ) {
    stored.ledgers = stored.ledgers.filter(({ entries }) => entries.length > 0);
    const filled = stored.ledgers.at(-1);
    if (stored.terminatedAt === undefined) this.begin(nowMs);
    this.last = stored.terminatedAt ?? endOf(filled ?? this.current);
  }

  get isEmpty(): boolean {
    return this.stored.ledgers.length === 0;
  }

  get current(): Ledger {
    return this.stored.ledgers.at(-1) ?? { id: ledgerOf(this.last), entries: [] };
  }

  /** The position of a new subscription at the earliest entry. It can be in a deleted ledger. */
  get first(): Position {
    return positionAt(Math.min((this.stored.ledgers[0] ?? this.current).id, ledgerOf(this.last)), -1);
  }

  get entries(): Entry[] {
    return this.stored.ledgers.flatMap(({ entries }) => entries);
  }

  has(position: Position): boolean {
    return this.stored.ledgers.some(({ id }) => id === ledgerOf(position));
  }

  begin(nowMs: number): void {
    for (const ledger of this.stored.ledgers) ledger.closedAtMs ??= nowMs;
    this.stored.ledgers.push({ id: this.newLedgerId(), entries: [], begunAtMs: nowMs });
  }

  append(content: Content): Entry {
    const { id, entries } = this.current;
    this.last = positionAt(id, entries.length);
    const entry = { ...content, position: this.last };
    entries.push(entry);
    return entry;
  }

  /** The end is that of the current ledger, even if that is empty. */
  terminate(): void {
    this.last = endOf(this.current);
    this.stored.terminatedAt = this.last;
  }

  after(position: Position): Entry | undefined {
    const ledgerId = ledgerOf(position);
    for (const { id, entries } of this.stored.ledgers) {
      const entry = id < ledgerId ? undefined : entries[id === ledgerId ? entryOf(position) + 1 : 0];
      if (entry !== undefined) return entry;
    }
    return undefined;
  }

  /**
   * Searches the entries after a position for the last one that was published before a time. Pulsar takes them for sorted: it tries
   * the first, then the last, and then bisects. So it can find an old entry that is stored after younger ones.
   */
  lastBefore(timeMs: number, after: Position): Entry | undefined {
    const entries = this.entries.filter(({ position }) => position > after);
    const isOld = (index: number) => (entries[index]?.publishedAtMs ?? timeMs) < timeMs;
    if (!isOld(0)) return undefined;
    let [low, high] = [0, entries.length - 1];
    if (isOld(high)) return entries[high];
    while (low < high) {
      const middle = low + Math.max(1, Math.floor((high - low) / 2));
      if (isOld(middle)) low = middle;
      else high = middle - 1;
    }
    return entries[low];
  }

  countAfter(position: Position): number {
    const ledgerId = ledgerOf(position);
    const countOf = ({ id, entries }: Ledger) =>
      id < ledgerId ? 0 : Math.max(0, entries.length - (id === ledgerId ? entryOf(position) + 1 : 0));
    return this.stored.ledgers.reduce((sum, ledger) => sum + countOf(ledger), 0);
  }

  bytesAfter(position: Position): number {
    let sum = 0;
    for (const { id, entries } of this.stored.ledgers) {
      if (id < ledgerOf(position)) continue;
      for (const entry of entries) if (entry.position > position) sum += entry.bytes.length;
    }
    return sum;
  }

  /** The position of a new reader whose first entry is at `start`, or the next one that is left. */
  before(start: Position): Position {
    if (start - 1 > this.last) return this.last;
    const next = this.after(start - 1)?.position;
    const ledgerId = next === undefined ? Math.max(this.current.id, ledgerOf(this.last)) : ledgerOf(next);
    if (next !== undefined && entryOf(next) > 0) return next - 1;
    const earlier = this.stored.ledgers.findLast(
      ({ id, entries }) => entries.length > 0 && (next === undefined || id < ledgerId),
    );
    return earlier === undefined ? positionAt(ledgerId, -1) : endOf(earlier);
  }

  /** Where a stored cursor stands after a load. */
  recovered(position: Position): Position {
    const next = this.has(position) ? undefined : this.stored.ledgers.find(({ id }) => id > ledgerOf(position));
    return Math.min(next === undefined ? position : positionAt(next.id, -1), this.last);
  }

  /** A cursor at the last entry of a ledger moves to the start of the next ledger. */
  passed(position: Position): Position {
    const { ledgers } = this.stored;
    const index = ledgers.findIndex((ledger) => endOf(ledger) === position && ledger.entries.length > 0);
    const next = index < 0 ? undefined : ledgers[index + 1];
    return next === undefined ? position : positionAt(next.id, -1);
  }

  /** Deletes the ledgers that were closed up to a time, and have no entry after `slowest`. Returns their entries. */
  trim(slowest: Position, closedUpToMs: number): Entry[] {
    const { ledgers } = this.stored;
    const isKept = (ledger: Ledger) =>
      ledger === this.current || endOf(ledger) > slowest || (ledger.closedAtMs ?? 0) > closedUpToMs;
    return ledgers.splice(0, Math.max(0, ledgers.findIndex(isKept))).flatMap(({ entries }) => entries);
  }
}
