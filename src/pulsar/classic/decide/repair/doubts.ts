/**
 * The messages without a copy that the destination may have had and deleted. A repair sends them only if an operator names their
 * period, because consumers can get them a second time.
 */

import { hasReached, type SourcePosition } from '../../../../modules/entry/index.js';
import {
  appendRange,
  type Range,
  rangeAt,
  rangeOfEntry,
  unionOf,
} from '../../../../supervisor/core/subscriptions/index.js';

/** Publish times in milliseconds since the epoch. Both are whole seconds, and the period includes both of these seconds. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

export class Doubts {
  /** Covers the entries that stay in doubt. */
  remaining: Period | undefined;
  /** By partition: the entries that count as missing only because of the period. */
  private readonly assumed = new Map<number, Range[]>();

  constructor(readonly period: Period | undefined) {}

  /** Takes an entry in doubt, also repeatedly. Returns true if it counts as missing. */
  decide(partition: number, position: SourcePosition, publishedAtMs: number): boolean {
    const { period, remaining } = this;
    // The first pass of a comparison knows only the second, and both passes must agree.
    const atMs = Math.floor(publishedAtMs / 1_000) * 1_000;
    if (period !== undefined && period.fromMs <= atMs && atMs <= period.toMs) {
      if (!this.isAssumed(partition, position)) this.assume(partition, position);
      return true;
    }
    this.remaining = {
      fromMs: Math.min(atMs, remaining?.fromMs ?? atMs),
      toMs: Math.max(atMs, remaining?.toMs ?? atMs),
    };
    return false;
  }

  isAssumed(partition: number, position: SourcePosition): boolean {
    return rangeAt(this.assumed.get(partition) ?? [], position) !== undefined;
  }

  private assume(partition: number, position: SourcePosition): void {
    const ranges = this.assumed.get(partition) ?? [];
    const isInOrder = hasReached(position, ranges.at(-1)?.[1]);
    if (isInOrder) appendRange(ranges, rangeOfEntry(position));
    this.assumed.set(partition, isInOrder ? ranges : [...unionOf(ranges, [rangeOfEntry(position)])]);
  }
}
