/**
 * A copy names the position of its original, but a restored or recreated topic gives old positions to new entries. It does so in new
 * ledgers, and the standby stores their copies after the old ones. So one original vouches for all later copies from its ledger.
 */

import { earliest, entryKey, hasReached, later, type SourcePosition } from '../../../../modules/entry/index.js';
import { rangeOfEntry, unionOf } from '../../../../supervisor/core/subscriptions/index.js';
import { type ClassicSide, type Reading, readRanges, type Sampled } from './twins.js';

/** `gone`: the source has another entry at that position. `unknown`: it has delivered none. */
export type SampleState = 'same' | 'gone' | 'unknown' | 'wanted';

/** The positions are those of copies on the standby. */
interface Ledger {
  sameFrom?: SourcePosition;
  goneUpTo?: SourcePosition;
  /** True after a sample has failed. Each copy is then compared, until one has its original. */
  isDoubted?: boolean;
  wanted: Sampled[];
}

const MAX_SAMPLES = 10_000;

export class LedgerSamples {
  private readonly ledgers = new Map<bigint, Ledger>();
  private readonly undelivered = new Set<string>();

  /** Call this before each survey. A restore begins a ledger, so the samples hold until the source has begun one. */
  update(hasNewLedger: boolean): void {
    if (hasNewLedger) this.ledgers.clear();
    this.undelivered.clear();
  }

  stateOf(copy: Sampled): SampleState {
    const { at, position } = copy;
    const ledger = this.ledgers.get(position.ledgerId) ?? { wanted: [] };
    if (hasReached(at, ledger.sameFrom ?? 'end')) return 'same';
    if (hasReached(ledger.goneUpTo, at)) return 'gone';
    if (this.undelivered.has(entryKey(at))) return 'unknown';
    if (ledger.wanted.length < (ledger.isDoubted ? MAX_SAMPLES : 1)) ledger.wanted.push(copy);
    this.ledgers.set(position.ledgerId, ledger);
    return 'wanted';
  }

  *gather(source: ClassicSide): Reading<void> {
    for (const ledger of this.ledgers.values()) {
      const copies = ledger.wanted.splice(0);
      const times = new Map<string, number>();
      const ranges = copies.map(({ position }) => rangeOfEntry(position));
      yield* readRanges(source, unionOf(ranges, []), (_, { metadata }, at) => {
        times.set(entryKey(at), metadata.replicatedFrom === undefined ? metadata.publishTimeMs : Number.NaN);
        return true;
      });
      for (const { at, position, publishTimeMs } of copies) {
        const found = times.get(entryKey(position));
        ledger.isDoubted ||= found !== publishTimeMs;
        if (found === publishTimeMs) ledger.sameFrom = earliest(at, ledger.sameFrom ?? at);
        else if (found === undefined) this.undelivered.add(entryKey(at));
        else ledger.goneUpTo = later(at, ledger.goneUpTo ?? at);
      }
    }
  }
}
