/** Collects the facts that show whether a cluster was restored, or its topic created again, also before a replicator has noticed. */

import { entryKey, hasReached } from '../../../modules/entry/index.js';
import type { Layout } from '../../../modules/layout/index.js';
import { segmentFact } from '../../../modules/layout/index.js';
import { allEnded } from '../../../platform/index.js';
import {
  type CopyPlace,
  type CursorRecord,
  continuity,
  copyPlacesOf,
  type FactsFor,
} from '../../core/replication/index.js';
import {
  beginningOf,
  deletedUnsent,
  type History,
  type Omission,
  outsideOf,
  sentToEarlierTopic,
  settledBy,
} from '../../core/subscriptions/index.js';
import type { SubscriptionCluster } from '../../ports/index.js';
import { askUnderBothNames } from '../restores/producer-names.js';
import { layoutOf } from './layout.js';
import { type PassedChecks, type SealedFacts, sealOf } from './sealed-memory.js';
import { cursorsOf } from './stale-cursors.js';

type Omissions = readonly Omission[];

/** The copies on `judged` whose originals `from` may not have had in its present history. */
export async function forgottenBy(from: SubscriptionCluster, judged: SubscriptionCluster): Promise<Omissions> {
  return outsideOf(await historyOf(from, judged));
}

/**
 * Runs the wait for the entries of `from` on `to`, and adds to its omissions the entries on `judged` that have arrived only in an
 * earlier history of `to`, or belong to an earlier history of `from`.
 */
export async function withLostEntries(
  from: SubscriptionCluster,
  to: SubscriptionCluster,
  judged: SubscriptionCluster,
  wait: () => Promise<Omissions | undefined>,
  passed?: PassedChecks,
): Promise<Omissions | undefined> {
  // This comes before the wait. If a replicator moved a cursor back after the wait, neither of them would show the loss.
  const cursors = await cursorsOf(from, to);
  const history = await historyOf(to, judged);
  const beganAtMs = beginningOf(history);
  const lost = await lostCopies(from.cluster, cursors, to, history.layout, passed?.copies(from.cluster, to.cluster));
  const waited = await wait();
  if (waited === undefined) return undefined;
  const omissions = [...waited, ...lost, ...sentToEarlierTopic(cursors, history.layout, beganAtMs)];
  if (from.cluster === judged.cluster) return omissions;
  const third = await historyOf(from, judged);
  return [...omissions, ...outsideOf(third), ...deletedUnsent(await cursorsOf(from, to), third, beganAtMs)];
}

async function historyOf(from: SubscriptionCluster, to: SubscriptionCluster): Promise<History> {
  const cursors = await cursorsOf(from, to);
  return { cursors, layout: await layoutOf(from), ledgerIsSegment: from.ledgerIsSegment ?? false };
}

/** The entries of the source segments whose last copies `to` has lost. The cursors still say that they have arrived. */
async function lostCopies(
  source: string,
  cursors: ReadonlyMap<number, CursorRecord>,
  to: SubscriptionCluster,
  layout: Layout,
  kept: SealedFacts<true> | undefined,
): Promise<Omissions> {
  const watermark = to.watermark?.bind(to);
  const keyOf = (sourceId: number, { createdAtMs, renamed }: CursorRecord, copy: CopyPlace) => {
    const seal = sealOf(layout.segments.get(copy.segmentId));
    if (seal === undefined || !('position' in copy)) return undefined;
    return `${seal} ${sourceId} ${createdAtMs} ${renamed?.atMs} ${entryKey(copy.position)}`;
  };
  kept?.beginRound(
    [...cursors].flatMap(([id, record]) => record.lastCopies?.map((one) => keyOf(id, record, one)) ?? []),
  );
  const factsOf = async (sourceId: number, record: CursorRecord, copy: CopyPlace): Promise<FactsFor<'position'>> => {
    const segment = segmentFact(layout, copy.segmentId, copy.createdAtMs);
    if (segment !== 'same' || !('position' in copy) || watermark === undefined) return { segment, entry: 'none' };
    const key = keyOf(sourceId, record, copy);
    if (kept?.get(key)) return { segment, entry: 'same' };
    const result = await askUnderBothNames(sourceId, record, (name) => watermark(source, name, copy.segmentId));
    if (result.type === 'pruned' || result.type === 'unsupported') return { segment, entry: 'none' };
    if (result.type !== 'known') throw new Error(`${to.cluster}, segment ${copy.segmentId}: ${result.reason}`);
    if (!hasReached(result.watermark, copy.position)) return { segment, entry: 'gone' };
    kept?.note(key, true);
    return { segment, entry: 'same' };
  };
  const checks = Array.from(cursors, async ([segmentId, record]) => {
    const all = await allEnded(
      copyPlacesOf(record, to.watermark !== undefined).map((copy) => factsOf(segmentId, record, copy)),
    );
    return all.some((facts) => continuity('position', facts).answer === 'wentBack') ? settledBy(segmentId, record) : [];
  });
  return (await allEnded(checks)).flat();
}
