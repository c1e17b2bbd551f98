/** The judges of `switch` and `resync`. Each function looks at the clusters before the command, and returns the judge of its result. */

import { BILLING } from '../plan/mix.js';
import type { Application } from './application.js';
import { countOf, historyOf, idOf, messagesOn, owedOn, partitionsOf, type Stored } from './disks.js';
import { worstOf } from './judge-consumers.js';
import { isOfIsthmus } from './record.js';
import type { World } from './world.js';

interface Forecast {
  readonly missing: number;
  readonly repeated: number;
  readonly skipped: number;
}

const idsOf = (all: readonly Stored[]) => new Set(all.map(({ id }) => id));
const once = (all: readonly Stored[]) => [...new Map(all.map((one) => [one.id, one])).values()];

/** The messages that consumers would lack or get again if they continued on `to` now. A partly acknowledged batch counts in full. */
function failoverOf(world: World, topic: string, from: string, to: string) {
  const [source = [], destination = []] = [from, to].map((name) => messagesOn(world.broker(name), topic, BILLING));
  // A partition that has lost the subscription has no backlog, and a command does not look at it.
  const has = partitionsOf(world.broker(from), topic).map(({ subscriptions }) => subscriptions.has(BILLING));
  const [wanted, open] = [once(owedOn(world.broker(from), topic, BILLING)), destination.filter(({ isOpen }) => isOpen)];
  const [wantedIds, openIds, sourceIds, storedIds] = [idsOf(wanted), idsOf(open), idsOf(source), idsOf(destination)];
  return {
    missing: wanted.filter(({ id }) => !storedIds.has(id)),
    skipped: wanted.filter(({ id }) => storedIds.has(id) && !openIds.has(id)),
    repeated: open
      .filter(({ id }) => sourceIds.has(id) && !wantedIds.has(id))
      .filter(({ partition }) => has[partition] !== false),
    open,
  };
}

const hasPositions = (world: World) => !world.mix.clusters.some((name) => world.lacksPositions(name));

/** The numbers are judged if nothing has changed while the command ran. */
export function watchDryRun(world: World, topic: string, from: string, to: string) {
  const look = () => {
    const { missing, skipped, repeated, open } = failoverOf(world, topic, from, to);
    return { missing: countOf(missing), skipped: countOf(skipped), repeated: countOf(repeated), open: countOf(open) };
  };
  const [truth, { changes }, { length }] = [look(), world, world.disturbances];
  const wereUp = world.brokers.every(({ isUp }) => isUp);
  return ({ failover: told, lost }: { readonly failover: Forecast; readonly lost: number }) => {
    const isSame = world.changes === changes && JSON.stringify(look()) === JSON.stringify(truth);
    if (!wereUp || !isSame || world.disturbances.length > length) return;
    for (const name of ['missing', 'skipped', 'repeated'] as const) if (truth[name] > 0) world.count(`dryRun:${name}`);
    const lacking = truth.missing + truth.skipped;
    if (hasPositions(world) ? lost !== lacking : lost < lacking)
      world.report(
        'truth: dry run',
        `${topic} from ${from} to ${to} lacks ${lacking} messages, and the verdict counts ${lost}`,
      );
    const isExact = told.missing === truth.missing && told.skipped === truth.skipped;
    const isSafe = told.missing + told.skipped >= truth.missing + truth.skipped;
    if ((hasPositions(world) ? isExact : isSafe) && truth.repeated <= told.repeated && told.repeated <= truth.open)
      return;
    world.report(
      'truth: dry run',
      `${topic} from ${from} to ${to} has ${JSON.stringify(truth)}, not ${JSON.stringify(told)}`,
    );
  };
}

export function watchSwitch(world: World, application: Application, to: string, isForced: boolean) {
  const { topic, home } = application;
  const startMs = world.loop.nowMs;
  const lacking = () => {
    const { missing, skipped } = failoverOf(world, topic, home.name, to);
    return [...missing, ...skipped];
  };
  const before = {
    lacking: idsOf(lacking()),
    repeats: idsOf(world.consumers.repeatsOn(world.broker(to), application)),
  };
  /** The source can be a mirror, from which the follower takes a message that the command has found lacking. */
  const wasLackingUntilSynced = () => {
    const delivered = idsOf(failoverOf(world, topic, home.name, to).open);
    return [...before.lacking].some((id) => {
      const last = world.record(home, topic).acknowledged.get(id);
      return last !== undefined && isOfIsthmus(last.by) && last.atMs >= startMs && !delivered.has(id);
    });
  };
  const { length } = world.disturbances;
  return (isApplied: boolean, isDeclined: boolean) => {
    world.count(`switch:${isApplied ? 'applied' : isDeclined ? 'declined' : 'refused'}`);
    if (world.disturbances.length > length || !world.brokers.every(({ isUp }) => isUp)) return;
    // People or policies have moved a cursor while the command ran.
    if ([home, world.broker(to)].some((one) => world.record(one, topic).upsetAtMs > startMs)) return;
    const where = `${topic} from ${home.name} to ${to}`;
    const lacked = lacking();
    const lost = lacked.find(({ id }) => before.lacking.has(id));
    if (isApplied && !isForced && lost !== undefined)
      world.report('consumers: switched without a message', `the switch of ${where} leaves out ${lost.id}`);
    const hasReason = isDeclined || lacked.length > 0 || wasLackingUntilSynced();
    if (!isApplied && !hasReason && hasPositions(world) && world.flowsAtMs <= startMs)
      world.report('truth: false refusal', `the switch of ${where} is refused, although no message is missing`);
    const repeats = isApplied ? world.consumers.repeatsOn(world.broker(to), application) : [];
    const left = worstOf(
      repeats.filter(({ isTraceable, id, entry }) => isTraceable && !entry.isMarker && before.repeats.has(id)),
    );
    if (left !== undefined)
      world.report('standby: repeats', `the switch of ${where} leaves ${left.id} open`, left.known);
  };
}

/** True if Pulsar has stored a message twice on a cluster, which is done with one copy, and consumers have processed the message. */
function isProcessedDuplicate(world: World, topic: string, cluster: string, id: string): boolean {
  const broker = world.broker(cluster);
  const record = world.record(broker, topic);
  const isProcessed = [record, ...record.others].some(({ processed }) => processed.has(id));
  const isDone = record.acknowledged.has(id) && !record.rewound.has(id);
  return isProcessed && isDone && historyOf(broker, topic).filter((one) => idOf(one) === id).length > 1;
}

/** After a resync, a failover would skip no message that the application still needs. */
export function watchResync(world: World, topic: string, from: string, to: string) {
  const [startMs, { length }] = [world.loop.nowMs, world.disturbances];
  return () => {
    const isUpset = [from, to].some((name) => world.record(world.broker(name), topic).upsetAtMs > startMs);
    if (isUpset || world.disturbances.length > length || !world.brokers.every(({ isUp }) => isUp)) return;
    const skipped = failoverOf(world, topic, from, to).skipped.find(
      ({ id }) => !isProcessedDuplicate(world, topic, from, id),
    );
    if (skipped !== undefined && hasPositions(world))
      world.report('consumers: switched without a message', `the resync of ${topic} on ${to} leaves out ${skipped.id}`);
  };
}
