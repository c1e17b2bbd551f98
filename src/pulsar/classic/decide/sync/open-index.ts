/** Says in which stretches of a standby the unacknowledged twins of some originals are, so that a pass reads only those again. */

import { earliest, later, positionBefore, type SourcePosition } from '../../../../modules/entry/index.js';
import type { Bounds, Identity } from '../../../../supervisor/core/subscriptions/index.js';
import { type PositionRanges, rangeAt, unionOf } from '../../../../supervisor/core/subscriptions/index.js';

interface Stretch {
  readonly first: SourcePosition;
  last: SourcePosition;
  entries: number;
  /** By origin. */
  readonly originals: Map<string, Bounds>;
}

const STRETCH_ENTRIES = 32;
const MAX_STRETCHES = 128;

export class OpenIndex {
  private stretches: Stretch[] = [];

  /** Add the entries in stored order. */
  add(at: SourcePosition, { cluster, position }: Identity): void {
    let stretch = this.stretches.at(-1);
    if (stretch === undefined || stretch.entries >= STRETCH_ENTRIES) {
      if (this.stretches.length >= MAX_STRETCHES) this.joinSmallest();
      stretch = { first: at, last: at, entries: 0, originals: new Map() };
      this.stretches.push(stretch);
    }
    stretch.last = at;
    stretch.entries++;
    widen(stretch, cluster, [position, position]);
  }

  /** `originals` has ranges by origin. */
  rangesWith(originals: ReadonlyMap<string, PositionRanges> | 'all'): PositionRanges {
    const isWanted = ([origin, bounds]: readonly [string, Bounds]) =>
      originals === 'all' || rangeAt(originals.get(origin) ?? [], ...bounds) !== undefined;
    const found = this.stretches.filter((one) => [...one.originals].some(isWanted));
    return unionOf(
      found.map(({ first, last }) => [positionBefore(first), last]),
      [],
    );
  }

  keepOnly(open: PositionRanges): void {
    this.stretches = this.stretches.filter(({ first, last }) => rangeAt(open, first, last) !== undefined);
  }

  private joinSmallest(): void {
    const { stretches } = this;
    const sizes = stretches.slice(1).map(({ entries }, index) => entries + (stretches[index]?.entries ?? 0));
    const index = sizes.indexOf(Math.min(...sizes));
    const older = stretches[index];
    const [newer] = stretches.splice(index + 1, 1);
    if (older === undefined || newer === undefined) return;
    older.last = newer.last;
    older.entries += newer.entries;
    for (const [origin, bounds] of newer.originals) widen(older, origin, bounds);
  }
}

function widen({ originals }: Stretch, origin: string, [first, last]: Bounds): void {
  const [low, high] = originals.get(origin) ?? [first, last];
  originals.set(origin, [earliest(low, first), later(high, last)]);
}
