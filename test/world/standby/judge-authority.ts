/** The judge of the two rules: a mirror may get all that another cluster is done with, and any other subscription only what is processed. */

import type { Broker } from '../broker/broker.js';
import type { Entry } from '../broker/disk.js';
import { ledgerOf } from '../broker/position.js';
import { cursorName } from '../broker/replicator.js';
import { historyOf, messagesOn, partitionsOf } from './disks.js';
import { ROUND_MS } from './judge-consumers.js';
import type { SubscriptionRecord } from './record.js';
import type { World } from './world.js';

/** Judges an acknowledgement of isthmus. */
export function judgeAuthority(world: World, record: SubscriptionRecord, payload: string): void {
  const { broker, topic, others } = record;
  const what = `isthmus acknowledges ${payload} of ${topic} on ${broker.name}`;
  const getsEverything = record.licence === 'created' || record.isDeclared;
  world.count(`isthmus:acknowledges ${getsEverything ? 'on a mirror' : 'what is processed'}`);
  if ([record, ...others].some(({ processed }) => processed.has(payload))) {
    const rewoundAtMs = record.rewound.get(payload);
    if (getsEverything || rewoundAtMs === undefined) return;
    // A cursor does not show a rewind, so a follower must have read it before. A switch is a new process.
    const seenAtMs = Math.max(record.acknowledged.get(payload)?.atMs ?? 0, world.calmAtMs) + ROUND_MS;
    if (!world.mix.follows || rewoundAtMs < seenAtMs || others.some(({ declaring }) => declaring > 0)) return;
    if (!others.some(({ processed }) => (processed.get(payload) ?? 0) > rewoundAtMs))
      world.report('consumers: rewind undone', what);
    return;
  }
  const droppers = others.filter(({ acknowledged }) => acknowledged.has(payload));
  if (getsEverything && droppers.length > 0) return world.count('isthmus:mirrors a drop');
  if (getsEverything && isForgottenUnseen(world, record, payload)) return world.count('excused:forgotten');
  if (getsEverything && others.some((one) => isLostUnseen(world, record, one.broker, payload)))
    return world.count('excused:lost');
  if (getsEverything && givesWay(record, payload)) return world.count('excused:quota');
  if ((droppers.length > 0 || givesWay(record, payload)) && hasEndedUnseen(world, record))
    return world.count('excused:ended unseen');
  if (droppers.some((one) => looksProcessed(one, payload))) return world.count('excused:dropped after its delivery');
  const why = droppers[0] === undefined ? '' : `, which is no mirror. ${droppers[0].broker.name} has dropped it`;
  world.report('consumers: unprocessed', `${what}${why}`);
}

/** No counter shows the drop of a message that a consumer holds, if that consumer acknowledges others at the same time. */
function looksProcessed({ delivered, dropped, firstDropped, usedAtMs }: SubscriptionRecord, payload: string): boolean {
  const isNearUse = (droppedAtMs = 0) => usedAtMs.some((atMs) => Math.abs(atMs - droppedAtMs) <= ROUND_MS);
  return delivered.has(payload) && (isNearUse(firstDropped.get(payload)) || isNearUse(dropped.get(payload)));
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

/** The other cluster never got the message, or has forgotten it, and has no ledger of that time. So its copy looks deleted. */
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
  return (
    !isPending && !stored.some((one) => one.origin === origin && !one.isMarker && one.publishedAtMs < publishedAtMs)
  );
}

/** Under a quota, a mirror that isthmus has created gives up the messages that another cluster never got. */
function givesWay({ broker, topic, others, isCreated }: SubscriptionRecord, payload: string): boolean {
  const hasQuota = partitionsOf(broker, topic).some(({ policies }) => policies.backlogQuota ?? policies.ageQuota);
  const lacks = (other: Broker) => !historyOf(other, topic).some(({ payloads }) => payloads.includes(payload));
  return isCreated && hasQuota && others.some((other) => lacks(other.broker));
}

/** A fault has hidden the consumers of a mirror, its counters have begun anew, and the consumers have acknowledged elsewhere since. */
function hasEndedUnseen({ disturbances }: World, { broker, ended, others, usedAtMs }: SubscriptionRecord): boolean {
  if (ended === undefined || ended.partitions.every((one) => broker.loaded.get(one.name) === one)) return false;
  const hasLeft = others.some((other) => (other.usedAtMs.at(-1) ?? 0) > (usedAtMs.at(-1) ?? 0));
  const isHidden = (usedMs: number) =>
    disturbances.some(({ atMs, calmAtMs }) => atMs - ROUND_MS <= usedMs && usedMs < calmAtMs);
  return hasLeft && usedAtMs.every((usedMs) => usedMs < ended.atMs || isHidden(usedMs));
}
