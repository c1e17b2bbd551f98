/**
 * Finds the unacknowledged messages of a classic topic that no replicator will send any more, and that are not in the backlog of the
 * standby. Unlike a dry run, it reads only the beginning of both backlogs.
 */

import {
  formatSourcePosition,
  hasReached,
  isAfter,
  later,
  type SourcePosition,
} from '../../../../modules/entry/index.js';
import type { FailoverEffect } from '../../../../supervisor/core/health/index.js';
import { isMoveOrigin } from '../../../../supervisor/core/recovery-point/index.js';
import {
  commonRanges,
  type Identity,
  type PositionRanges,
  rangeAt,
  withoutRanges,
} from '../../../../supervisor/core/subscriptions/index.js';
import {
  allBefore,
  allOf,
  type ClassicSide,
  entriesIn,
  isMeantFor,
  openOn,
  publishedBefore,
  type Reading,
  readRanges,
  sample,
} from '../sync/twins.js';
import { isDeficitExplained } from './deficit.js';
import { type Amount, added, NOTHING } from './partition-meter.js';

/** A subscription in one partition of two clusters. The replicator had passed `sent` before the standby was read. */
export interface BacklogPair {
  readonly source: ClassicSide;
  readonly standby: ClassicSide;
  readonly sent: PositionRanges;
}

interface DroppedEntry {
  /** Its position on the source. */
  readonly at: SourcePosition;
  readonly twin: Identity;
  readonly messages: number;
  readonly isSkipped: boolean;
}

export interface Dropped {
  readonly entries: readonly DroppedEntry[];
  /** False if a backlog was too long to be read, and the standby may lack messages of the rest. */
  readonly isComplete: boolean;
}

export interface Losses {
  readonly missed: Amount;
  readonly skipped: Amount;
}

export const NO_LOSSES: Losses = { missed: NOTHING, skipped: NOTHING };
const MAX_ENTRIES = { source: 1_000, standby: 3_000, tail: 20 };

const keyOf = ({ cluster, position, publishTimeMs }: Identity) =>
  `${cluster} ${formatSourcePosition(position)} ${publishTimeMs}`;

/** How many entries the standby's backlog lacks. That costs no read, but markers and excluded messages can be the reason. */
export function deficitOf({ source, standby, sent }: BacklogPair): number {
  const expected = entriesIn(source, commonRanges(openOn(source), sent));
  return expected && expected - entriesIn(standby, openOn(standby));
}

/** True if the first unacknowledged message is a copy of a move. Undefined if there is none. */
export function* beginsWithMoved(source: ClassicSide): Reading<boolean | undefined> {
  let isMoved: boolean | undefined;
  yield* readRanges(source, openOn(source), (_, { metadata }) => {
    isMoved = isMoveOrigin(metadata.replicatedFrom);
    return false;
  });
  return isMoved;
}

export function* findDropped({ source, standby, sent }: BacklogPair): Reading<Dropped> {
  const wanted = new Map<string, DroppedEntry>();
  let room = MAX_ENTRIES.source;
  const expected = commonRanges(openOn(source), sent);
  const sourceCut = yield* readRanges(source, expected, (twin, entry, at) => {
    const { numMessagesInBatch: messages = 1 } = entry.metadata;
    if (twin && isMeantFor(standby.cluster, entry)) wanted.set(keyOf(twin), { at, twin, messages, isSkipped: false });
    return twin !== undefined && --room > 0;
  });
  const seen = new Map<string, SourcePosition>();
  room = MAX_ENTRIES.standby;
  const standbyCut = yield* readRanges(standby, wanted.size === 0 ? [] : openOn(standby), (twin) => {
    if (twin === undefined) return false;
    wanted.delete(keyOf(twin));
    seen.set(twin.cluster, later(twin.position, seen.get(twin.cluster) ?? twin.position));
    return wanted.size > 0 && --room > 0;
  });
  // The messages of one origin have the same order on all clusters. Those of a move never come later.
  const isPassed = ({ twin }: DroppedEntry) =>
    isMoveOrigin(twin.cluster) || hasReached(seen.get(twin.cluster), twin.position);
  const absent = [...wanted.values()].filter((one) => standbyCut === undefined || isPassed(one));
  const unfound = yield* notAcknowledged(standby, absent);
  const mayArrive = (one: DroppedEntry) =>
    ![source.cluster, standby.cluster].includes(one.twin.cluster) && !isPassed(one);
  const entries = absent.map((one) => ({ ...one, isSkipped: !unfound.has(keyOf(one.twin)) }));
  const isComplete =
    absent.length === wanted.size &&
    (sourceCut === undefined || (absent.length === 0 && (yield* isDeficitExplained(source, expected, standby))));
  return { entries: entries.filter((one) => one.isSkipped || !mayArrive(one)), isComplete };
}

/** Returns the keys of the entries that are not among the acknowledged ones of the standby. */
function* notAcknowledged(standby: ClassicSide, entries: readonly DroppedEntry[]): Reading<ReadonlySet<string>> {
  const left = new Set(entries.map(({ twin }) => keyOf(twin)));
  if (left.size === 0) return left;
  const oldestMs = Math.min(...entries.map(({ twin }) => twin.publishTimeMs));
  let recent = withoutRanges(standby.acknowledged, yield* publishedBefore(standby, oldestMs));
  // That search goes back in large steps. Halving them finds the place within the limit of entries.
  for (let step = entriesIn(standby, recent); step > MAX_ENTRIES.source;) {
    step = Math.ceil(step / 2);
    const rest = withoutRanges(
      recent,
      allBefore(standby, recent.at(-1)?.[1], Math.max(0, entriesIn(standby, recent) - step)),
    );
    const next = yield* sample(standby, rest);
    if (next.length > 0 && next.every(({ publishTimeMs }) => publishTimeMs < oldestMs)) recent = rest;
  }
  let room = MAX_ENTRIES.standby;
  yield* readRanges(standby, recent, (twin) => {
    if (twin !== undefined) left.delete(keyOf(twin));
    return left.size > 0 && --room > 0;
  });
  return left;
}

/** What remains of a search now. Undefined if the entries that the standby lacks may be among those that were not read. */
export function lossesOf({ entries, isComplete }: Dropped, now: BacklogPair): Losses | undefined {
  const open = entries.filter(({ at }) => rangeAt(now.source.acknowledged, at) === undefined);
  if (open.length === 0) return isComplete ? NO_LOSSES : undefined;
  const factor = isComplete ? 1 : Math.max(1, deficitOf(now) / open.length);
  const amountOf = (isSkipped: boolean) =>
    open
      .filter((one) => one.isSkipped === isSkipped)
      .map(({ messages, twin }) => ({
        messages: messages * factor,
        oldestMs: twin.publishTimeMs,
        isEstimate: !isComplete,
      }))
      .reduce(added, NOTHING);
  return { missed: amountOf(false), skipped: amountOf(true) };
}

/** For a backlog that is known to lack its first entry on the standby, while no search covers it. */
export function estimatedLosses(deficit: number): Losses {
  return { missed: { messages: Math.max(1, deficit), oldestMs: Number.NaN, isEstimate: true }, skipped: NOTHING };
}

export function addedLosses(a: Losses | undefined, b: Losses | undefined): Losses | undefined {
  return a && b && { missed: added(a.missed, b.missed), skipped: added(a.skipped, b.skipped) };
}

/** Without the `losses`, only messages that are `waiting` give a figure. */
export function effectOf(waiting: readonly Amount[], losses: Losses | undefined, nowMs: number): FailoverEffect {
  const { messages, oldestMs, isEstimate } = waiting.reduce(added, losses?.missed ?? NOTHING);
  if (losses === undefined && messages === 0) return {};
  return {
    misses: Math.round(messages),
    ...(!Number.isNaN(oldestMs) && { recoveryPointMs: Math.max(0, nowMs - oldestMs) }),
    ...(losses && { skips: Math.round(losses.skipped.messages) }),
    ...((isEstimate || losses?.skipped.isEstimate) && { isEstimate: true }),
  };
}

/** Reads the last entries of a partition. `outrun`: the destination has copies, and the source has later messages of its own. */
export function* copiesAtEnd(source: ClassicSide, destination: ClassicSide): Reading<'none' | 'current' | 'outrun'> {
  function* lastOn(side: ClassicSide): Reading<SourcePosition | undefined> {
    const tail = withoutRanges(allOf(side), allBefore(side, side.ledgers.at(-1), MAX_ENTRIES.tail));
    return (yield* sample(side, tail)).findLast(({ cluster }) => cluster === source.cluster)?.position;
  }
  // The source is usually the standby of a one-way setup, so the destination is across the link.
  const own = yield* lastOn(source);
  const copied = own && (yield* lastOn(destination));
  if (copied === undefined) return 'none';
  return isAfter(own, copied) ? 'outrun' : 'current';
}
