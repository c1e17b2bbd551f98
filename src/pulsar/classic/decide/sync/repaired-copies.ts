/**
 * The copies of one origin keep their order, and the follower uses that to read little. A repair stores old messages at the end of a
 * partition instead. This finds such copies in a backlog, where a conclusion from the order would be wrong.
 */

import { hasReached, isRepaired, later, type SourcePosition } from '../../../../modules/entry/index.js';
import {
  appendRange,
  BacklogSet,
  commonRanges,
  type Identity,
  type PositionRanges,
  type Range,
  rangeOfEntry,
  unionOf,
  withoutRanges,
} from '../../../../supervisor/core/subscriptions/index.js';
import { OpenIndex } from './open-index.js';
import { allBefore, type ClassicSide, openOn, type Reading, readRanges } from './twins.js';

/** A search of a standby reads at most this many entries in a round, so that acknowledgements do not wait for it. */
const ROUND_ENTRIES = 20_000;

function* findRepaired(side: ClassicSide, ranges: PositionRanges, visit: (at: SourcePosition, twin: Identity) => void) {
  const found: Range[] = [];
  const stoppedAt = yield* readRanges(side, ranges, (twin, entry, at) => {
    if (twin === undefined || !isRepaired(entry)) return true;
    appendRange(found, rangeOfEntry(at));
    visit(at, twin);
    return true;
  });
  return { found, stoppedAt };
}

/** The unacknowledged repaired copies of a standby. Each entry is searched once, the newest first. */
export class RepairedOnStandby {
  /** The copies that no pass has judged yet. */
  unjudged: PositionRanges = [];
  private found: PositionRanges = [];
  private indexes: OpenIndex[] = [];
  private unsearched: PositionRanges = [];
  private wantedUpTo: SourcePosition | undefined;

  /** Lets the next searches cover all that the standby has now. */
  want({ ledgers }: ClassicSide): void {
    const end = ledgers.at(-1);
    if (end === undefined || hasReached(this.wantedUpTo, end)) return;
    this.unsearched = unionOf(this.unsearched, [[this.wantedUpTo, end]]);
    this.wantedUpTo = end;
  }

  *search(standby: ClassicSide): Reading<void> {
    if (this.unsearched.length + this.found.length === 0) return;
    const open = openOn(standby);
    const unsearched = commonRanges(this.unsearched, open);
    const next = withoutRanges(unsearched, allBefore(standby, unsearched.at(-1)?.[1], ROUND_ENTRIES));
    const index = new OpenIndex();
    const { found, stoppedAt } = yield* findRepaired(standby, next, (at, twin) => index.add(at, twin));
    this.unsearched = withoutRanges(unsearched, stoppedAt ? commonRanges(next, [[undefined, stoppedAt]]) : next);
    this.unjudged = unionOf(this.unjudged, found);
    this.found = unionOf(commonRanges(this.found, open), found);
    if (found.length > 0) this.indexes.push(index);
    if (this.found.length === 0) this.indexes = [];
  }

  /** Covers the copies of these originals, which are given by origin. */
  rangesWith(originals: ReadonlyMap<string, PositionRanges> | 'all'): PositionRanges {
    const stretches = this.indexes.flatMap((index) => index.rangesWith(originals));
    return commonRanges(this.found, unionOf(stretches, []));
  }

  /** True if the standby is known to have an unacknowledged repaired copy of each message. */
  *hasAll(standby: ClassicSide, messages: readonly Identity[]): Reading<boolean> {
    if (messages.length === 0) return true;
    this.want(standby);
    yield* this.search(standby);
    const originals = new Map<string, PositionRanges>();
    for (const { cluster, position } of messages)
      originals.set(cluster, unionOf(originals.get(cluster) ?? [], [rangeOfEntry(position)]));
    const open = new BacklogSet();
    yield* findRepaired(standby, this.rangesWith(originals), (_, twin) => open.add(twin));
    return messages.every((one) => open.has(one) === 'yes');
  }
}

/** The unacknowledged repaired copies of the source. The other entries of its backlog are read once. */
export class RepairedOnSource {
  private found: PositionRanges = [];
  private searched: SourcePosition | undefined;
  /** Where the source ended when a read began that an open transaction has held back. */
  private awaited: SourcePosition | undefined;

  *read(source: ClassicSide): Reading<BacklogSet | 'heldBack'> {
    const { searched } = this;
    const end = source.ledgers.at(-1);
    const others = withoutRanges(searched ? [[undefined, searched]] : [], this.found);
    const open = new BacklogSet();
    const ranges = withoutRanges(openOn(source), others);
    const { found, stoppedAt } = yield* findRepaired(source, ranges, (_, twin) => open.add(twin));
    this.found = unionOf(commonRanges(this.found, ranges), found);
    this.searched = later(searched, stoppedAt ?? end);
    // A source can always have some open transaction, so the read does not wait for later ones.
    this.awaited ??= end;
    if (stoppedAt !== undefined && !hasReached(stoppedAt, this.awaited)) return 'heldBack';
    this.awaited = undefined;
    return open;
  }
}
