/** The judge of the rule: a subscription on which consumers have acknowledged gets nothing, and a mirror only what another cluster is done with. */

import type { Broker } from '../broker/broker.js';
import type { Entry } from '../broker/disk.js';
import { ledgerOf, positionAt } from '../broker/position.js';
import { cursorName } from '../broker/replicator.js';
import type { Topic } from '../broker/topic.js';
import { BILLING } from '../plan/mix.js';
import { historyOf, messagesOn, partitionsOf } from './disks.js';
import { ROUND_MS, type SubscriptionRecord } from './record.js';
import type { World } from './world.js';

/** Judges an acknowledgement of isthmus. */
export function judgeAuthority(world: World, record: SubscriptionRecord, payload: string): void {
  const { broker, topic, others } = record;
  const what = `isthmus acknowledges ${payload} of ${topic} on ${broker.name}`;
  if (record.commands === 0 && record.isKnownToBeUsed)
    return world.report('consumers: not stopped', what, record.use?.hasSameCount ? 'sameCount' : undefined);
  if ([record, ...others].some(({ processed }) => processed.has(payload)))
    return world.count('isthmus:acknowledges what is processed');
  const isOnlyCopy = record.onlyCopies.has(payload) && record.commands === 0 && !record.wasDeclaredActive;
  if (isOnlyCopy && !givesWay(record, payload))
    return world.report('consumers: unprocessed', `${what}, after its original has returned`);
  if (others.some(({ acknowledged }) => acknowledged.has(payload))) return world.count('isthmus:mirrors a drop');
  if (isForgottenUnseen(world, record, payload)) return world.count('excused:forgotten');
  if (others.some((one) => isLostUnseen(world, record, one.broker, payload))) return world.count('excused:lost');
  if (!givesWay(record, payload)) return world.report('consumers: unprocessed', what);
  world.count('excused:quota');
  record.gaveUpAtMs ??= world.loop.nowMs;
  record.givenUp.add(payload);
}

/** A restored cluster has forgotten the original, and has deleted its ledgers beyond that position. Nothing shows the restore. */
function isForgottenUnseen(world: World, { broker, topic }: SubscriptionRecord, payload: string): boolean {
  const copy = broker.disk.history.find(({ entry }) => entry.payloads.includes(payload));
  const { origin, sourcePosition, publishedAtMs = 0 } = copy?.entry ?? {};
  if (origin === undefined || sourcePosition === undefined) return false;
  const source = world.broker(origin);
  const stored = partitionsOf(source, topic)[copy?.segmentId ?? 0]?.stored;
  const isForgotten = !historyOf(source, topic).some(({ payloads }) => payloads.includes(payload));
  const isDeleted = (stored?.ledgers[0]?.id ?? 0) > ledgerOf(sourcePosition);
  return isForgotten && isDeleted && (stored?.createdAtMs ?? 0) <= publishedAtMs;
}

/** The other cluster never got the message, or has forgotten it, and has no ledger of that time. Its replicator seems to have a receipt. */
function isLostUnseen(world: World, { broker, topic }: SubscriptionRecord, other: Broker, payload: string): boolean {
  const has = ({ entry }: { readonly entry: Entry }) => entry.payloads.includes(payload);
  const written = broker.disk.history.find(has);
  if (written === undefined || other.disk.history.some(has)) return false;
  const { origin = broker.name, replicateTo, publishedAtMs } = written.entry;
  if (!world.replicates(origin, other.name) || replicateTo?.includes(other.name) === false) return false;
  const isPending = messagesOn(world.broker(origin), topic, cursorName(other.name)).some(
    (one) => one.isOpen && has(one),
  );
  const stored = partitionsOf(other, topic)[written.segmentId]?.ledgers.entries ?? [];
  const isPlaceKept = stored.some((one) => one.origin === origin && !one.isMarker && one.publishedAtMs < publishedAtMs);
  const sender = partitionsOf(world.broker(origin), topic)[written.segmentId];
  const isMirrorsOwn = origin === broker.name;
  return !isPending && !isPlaceKept && !showsLoss(sender, other.name, written.entry, isMirrorsOwn);
}

/** True if the origin shows that its replicator has no receipt for an entry. Only the counter of the mirror's own cluster is read. */
function showsLoss(sender: Topic | undefined, to: string, entry: Entry, isMirrorsOwn: boolean): boolean {
  if (sender === undefined) return false;
  const cursor = sender.stored.cursors.get(cursorName(to));
  if (cursor === undefined || entry.publishedAtMs < (cursor.createdAtMs ?? 0)) return true;
  const replicator = sender.replication.replicators.get(to);
  if (!isMirrorsOwn || replicator === undefined) return false;
  if (entry.publishedAtMs <= replicator.startedAtMs && !followsCount(sender, entry)) return false;
  // Each retry and each marker counts as a send, and so can hide a dropped message.
  const { sent } = replicator;
  const hasMarkers = Boolean(sender.stored.replicated?.size);
  return !sent.includes(entry.position) && new Set(sent).size === sent.length && !hasMarkers;
}

/** True if isthmus has stored a count of sends with the mirror, and the entry came after that count. */
function followsCount({ stored }: Topic, { position }: Entry): boolean {
  const properties: { 'isthmus.sends'?: string } = stored.subscriptionProperties?.get(BILLING) ?? {};
  const count = properties['isthmus.sends'];
  if (count === undefined) return false;
  const { ledgerId, entries } = JSON.parse(count);
  return position >= positionAt(Number(ledgerId), Number(entries));
}

/**
 * Near a quota that blocks, a mirror that isthmus has created gives up the messages that another cluster never got, or has no
 * subscription for.
 */
function givesWay(record: SubscriptionRecord, payload: string): boolean {
  const { broker, topic, others, isCreated, onlyCopies } = record;
  const lacks = (other: Broker) => !historyOf(other, topic).some(({ payloads }) => payloads.includes(payload));
  const { segmentId = 0 } = broker.disk.history.find(({ entry }) => entry.payloads.includes(payload)) ?? {};
  const isOrphan = (other: Broker) => partitionsOf(other, topic)[segmentId]?.subscriptions.has(BILLING) === false;
  // Giving up a part of a replicated subscription makes Pulsar create the deleted original again. A round under way cannot know that.
  const isJustRevived = ({ revivedAtMs }: SubscriptionRecord) =>
    record.gaveUpAtMs !== undefined && broker.loop.nowMs - (revivedAtMs.get(segmentId) ?? 0) <= ROUND_MS;
  const isUnowed =
    onlyCopies.has(payload) ||
    others.some((other) => lacks(other.broker) || isOrphan(other.broker) || isJustRevived(other));
  return isCreated && isUnowed && record.wasNearQuota(segmentId);
}
