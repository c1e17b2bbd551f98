/** Finds the oldest entries of a mirror that consumers on the active cluster will not get. Changes nothing on the clusters. */

import type { SourcePosition } from '../../../modules/entry/index.js';
import {
  commonRanges,
  type PositionRanges,
  prefixOf,
  withoutRanges,
} from '../../../supervisor/core/subscriptions/index.js';
import { endOfOldest, endOfSettled, endOfUnowed, entriesIn, openOn, upTo } from '../decide/index.js';
import { sideOf } from './cluster-view.js';
import { type Snapshot, StandbyDirection } from './direction.js';
import { searchStart } from './mirrors.js';
import { runReadings } from './reads.js';

interface Search {
  readonly name: string;
  readonly partition: number;
  readonly snapshot: Snapshot;
  /** The wanted fraction of those entries. */
  readonly share: number;
  /** True if the rule of syncing lets the acknowledgements of the active cluster hold for the mirror. */
  readonly isFollowing: boolean;
}

export interface Unowed {
  readonly last: SourcePosition;
  /** The positions up to `last` that the mirror has not acknowledged. */
  readonly added: PositionRanges;
  /** The number of those entries. */
  readonly entries: number;
  /** The part of them that may be the only copies. Consumers on the active cluster have processed the others. */
  readonly unprocessed: number;
}

export async function oldestUnowed(direction: StandbyDirection, search: Search): Promise<Unowed | undefined> {
  const { to, options } = direction;
  const { name, partition, snapshot, share } = search;
  const side = sideOf(to.cluster, name, snapshot.earlier.get(to.cluster)?.get(partition));
  const openUpTo = (position: SourcePosition | undefined) => commonRanges(openOn(side), upTo(position));
  const resultOf = (last: SourcePosition | undefined, processed: PositionRanges): Unowed | undefined => {
    const entries = entriesIn(side, openUpTo(last));
    if (last === undefined || entries === 0) return undefined;
    const unprocessed = entriesIn(side, withoutRanges(openUpTo(last), processed));
    return { last, added: withoutRanges(upTo(last), side.acknowledged), entries, unprocessed };
  };
  const hasOriginal = snapshot.sources.get(partition)?.acknowledged.has(name);
  if (!hasOriginal) return resultOf(endOfOldest(side, openOn(side), share), []);
  const limit = await searchStart(direction, name, partition, snapshot, endOfUnowed);
  const end = endOfOldest(side, openUpTo(limit), share);
  if (end === undefined) return undefined;
  const processed = await processedUpTo(direction, search, end);
  const ranges = withoutRanges(openUpTo(end), processed);
  const reading = endOfSettled(side, { ranges, end }, sentToSource(direction, search));
  const [last] = await runReadings([to.topic], partition, [reading], options);
  return resultOf(last, processed);
}

/** The entries that a round would acknowledge. A round may be running, so this comparison has its own state. */
async function processedUpTo(
  { from, to, options }: StandbyDirection,
  { name, partition, snapshot, isFollowing }: Search,
  end: SourcePosition,
): Promise<PositionRanges> {
  const here = snapshot.sources.get(partition);
  const there = snapshot.earlier.get(to.cluster)?.get(partition);
  if (!isFollowing || here === undefined || there === undefined) return [];
  // The quota leaves no time to read the whole backlog.
  const ledgers = [...there.ledgers.filter(({ ledgerId }) => ledgerId < end.ledgerId), end];
  const earlier = new Map(snapshot.earlier).set(to.cluster, new Map([[partition, { ...there, ledgers }]]));
  const comparison = new StandbyDirection(from, to, options);
  await comparison.survey([name], { ...snapshot, earlier, sources: new Map([[partition, here]]) });
  // A new original has acknowledged its older messages without a consumer.
  if (to.of(name).orphans.includes(partition)) return [];
  return comparison.plan(name)[0]?.added ?? [];
}

/** The search has covered both ends of the direction. A third cluster was read earlier, if at all. */
function sentToSource(
  { from, to }: StandbyDirection,
  { partition, snapshot }: Search,
): ReadonlyMap<string, SourcePosition | 'all' | undefined> {
  const sent = new Map<string, SourcePosition | 'all' | undefined>();
  for (const [origin, partitions] of snapshot.earlier) {
    const replicated = partitions?.get(partition)?.replicated;
    if (replicated === undefined) continue;
    const passed = replicated.get(from.cluster);
    sent.set(origin, passed === undefined ? 'all' : prefixOf(passed));
  }
  return sent.set(from.cluster, 'all').set(to.cluster, 'all');
}
