/** Delays the acknowledgements of one source segment until the copies of its entries have lasted; see `replica-lag.ts`. */

import { earliest, hasReached, isAfter, later, type SourcePosition } from '../../../../modules/entry/index.js';
import type { CursorRecord, KeptRange } from './cursor-record.js';
import { owedIn } from './owed-entries.js';
import { hasLasted, withPossibleTime } from './replica-lag.js';

const MAX_WAITING_RANGES = 12;
/** A failover of the source can undo the last acknowledgements. Their ranges then show which entries are replicated. */
const MAX_RELEASED_RANGES = 4;

/** The ranges of a cursor. A restore takes the cursor back, so the last range can end earlier than it did. */
export function keptRangesOf({ kept = [], settled }: CursorRecord): readonly KeptRange[] {
  if (settled === undefined) return [];
  const passed = kept.filter(({ upTo }) => hasReached(settled, upTo));
  const cut = kept[passed.length];
  if (cut === undefined || hasReached(passed.at(-1)?.upTo, settled)) return passed;
  return [...passed, { upTo: settled, sinceMs: cut.sinceMs, entries: 0 }];
}

/**
 * Joins the two neighbours that give the shortest range. The newest ranges count as longer, because a failover of the source ends in
 * one of them. A joined range has the later time, so the oldest range is never joined: it would never be released.
 */
function withOneLess(ranges: readonly KeptRange[], nowMs: number, lagMs: number): readonly KeptRange[] {
  const costs = ranges.map((_, i) => {
    const [before, next] = [ranges[i - 1], ranges[i + 1]];
    if (before === undefined || next === undefined) return Number.POSITIVE_INFINITY;
    const ageMs = Math.min(Math.abs(nowMs - next.sinceMs), lagMs / 4);
    return Math.abs(next.sinceMs - before.sinceMs) / (1 + ageMs);
  });
  const at = costs.lastIndexOf(Math.min(...costs));
  const [first, second] = ranges.slice(at);
  if (first === undefined || second === undefined) return ranges;
  return ranges.toSpliced(at, 2, { ...second, entries: first.entries + second.entries });
}

export class KeptEntries {
  /** The ranges whose copies have not lasted yet, the oldest first. After a start, only a check tells which ones have. */
  private waiting: readonly KeptRange[];
  private released: readonly KeptRange[] = [];
  /** The ranges after a cursor that a restore of the remote has taken back. They still show what the source has had. */
  private resent: readonly KeptRange[];
  private releasedUpTo: SourcePosition | undefined;
  /** The position and the number of passed entries after which the next range begins. */
  private end: { readonly position: SourcePosition | undefined; readonly passedEntries: number };

  constructor(
    record: CursorRecord,
    private readonly lagMs: number,
  ) {
    this.waiting = keptRangesOf(record);
    const earlier = record.stepBack?.side === 'remote' ? (record.kept ?? []) : [];
    this.resent = earlier.filter(({ upTo }) => isAfter(upTo, record.settled));
    this.end = { position: record.settled, passedEntries: 0 };
    if (this.isEmpty) this.releasedUpTo = record.settled;
  }

  get isEmpty(): boolean {
    return this.waiting.length === 0;
  }

  /** Call this if the source was rebuilt, because its positions then mean other entries. */
  restart(): void {
    this.waiting = [];
    this.released = [];
    this.resent = [];
    this.releasedUpTo = undefined;
    this.end = { position: undefined, passedEntries: 0 };
  }

  /** Call this with each cursor that is about to be stored. `passedEntries` counts from the cursor of the constructor. */
  addTo(record: CursorRecord, passedEntries: number, nowMs: number): CursorRecord {
    const { settled, lastRead } = record;
    if (settled !== undefined && isAfter(settled, this.end.position)) {
      const { last, after } = owedIn(record);
      // An entry that was left out has no copy to lose, so it waits only for the entries before it.
      const sinceMs = isAfter(last.at(-1) ?? after, this.end.position) ? nowMs : this.waiting.at(-1)?.sinceMs;
      const entries = passedEntries - this.end.passedEntries;
      const evidence = lastRead && { position: lastRead.position, checksum: lastRead.checksum };
      if (sinceMs === undefined) this.releasedUpTo = settled;
      else this.add({ upTo: settled, sinceMs, entries, lastRead: evidence }, nowMs);
      this.resent = this.resent.filter(({ upTo }) => isAfter(upTo, settled));
      this.end = { position: settled, passedEntries };
    }
    return { ...record, kept: [...this.released, ...this.waiting] };
  }

  private add(range: KeptRange, nowMs: number): void {
    const passedAgain = this.resent
      .filter(({ upTo }) => isAfter(range.upTo, upTo))
      .map((one) => ({ ...one, sinceMs: range.sinceMs, entries: 0 }));
    this.waiting = [...this.waiting, ...passedAgain, range];
    while (this.waiting.length > MAX_WAITING_RANGES) this.waiting = withOneLess(this.waiting, nowMs, this.lagMs);
  }

  /** A check has found all copies of a stored cursor. Returns true if more entries may be acknowledged now. */
  checked({ settled }: CursorRecord, beganAtMs: number): boolean {
    const ranges = this.waiting.map((range) => withPossibleTime(range, beganAtMs, this.lagMs));
    const last = ranges.findLastIndex((one) => hasReached(settled, one.upTo) && hasLasted(one, beganAtMs, this.lagMs));
    this.releasedUpTo = later(this.releasedUpTo, ranges[last]?.upTo);
    this.released = [...this.released, ...ranges.slice(0, last + 1)].slice(-MAX_RELEASED_RANGES);
    this.waiting = ranges.slice(last + 1);
    return last >= 0;
  }

  /** Returns the position that may be acknowledged now in place of `position`; undefined if there is none. */
  limit(position: SourcePosition): SourcePosition | undefined {
    return this.isEmpty ? position : earliest(position, this.releasedUpTo);
  }
}
