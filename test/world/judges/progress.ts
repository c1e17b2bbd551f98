/**
 * The judge of progress. Some faults stay for ever, no operator helps, and nothing restarts. All that does not depend on the broken
 * part must finish, and the status must name that part and nothing else.
 */
import type { SupervisorStatus } from '../../../src/index.js';
import { activeOf, type Entry, partsOf, type Segment, segmentName } from '../broker/disk.js';
import type { World } from '../world.js';
import { missingOf, showMessages } from './copies.js';
import { type Direction, isAt, showDirection } from './record.js';
import { LOSS_CODES } from './truth.js';
import type { Violation } from './violation.js';

/** These reports stand until an operator accepts them, or for an hour. The judge of truth decides whether they are right. */
export const STANDING = [...LOSS_CODES, 'clusterWentBack', 'copiesDiffer', 'messagesNotVerified'];
/** These describe the configuration: what a move cannot carry, and a source without a process beside it. */
const ADVICE = ['leftBehind', 'farFromSource'];

export function* unfinishedWork(world: World, statuses: readonly SupervisorStatus[]): Iterable<Violation> {
  const problems = statuses.flatMap((status) => status.problems);
  const shown = [...new Set(problems.map(({ code, cause }) => `${code} (${cause})`))].join(', ') || 'no problem';
  for (const direction of world.workingDirections) {
    if (world.mix.move === undefined && !isSubscribed(world, direction)) {
      yield { rule: 'progress: no subscription', text: `${showDirection(direction)}: the source keeps no messages` };
    }
    // A blocked segment follows its subscription, and reports the entries that it passes, even if the source still stores them.
    const isReported = problems.some(({ code, place }) => code === 'messagesLost' && isAt(place, direction));
    const waiting = missingOf(world, direction).filter(
      ({ isRetained, drops }) => isRetained && !(isReported && drops.has(`isthmus.${direction.to}`)),
    );
    if (waiting.length === 0) continue;
    const text = `${showDirection(direction)} lacks ${showMessages(waiting)}. The status shows ${shown}`;
    yield { rule: 'progress: stuck', text };
  }
  const brokenCluster = world.mix.clusters.find((name) => world.broken.has(name));
  if (brokenCluster !== undefined && !problems.some(({ place }) => place.cluster === brokenCluster)) {
    yield { rule: 'progress: unnamed', text: `${brokenCluster} is broken, and the status shows ${shown}` };
  }
  for (const { code, cause, place } of problems) {
    if (ADVICE.includes(code) || (code === 'fenceBroken' && mayHavePassedFence(world, place.topic))) continue;
    if (code === 'failoverAtRisk' && place.from === undefined && hasNoStandby(world, place.topic)) continue;
    if (code === 'standbyKeepsMessages' && (hasLostMessages(world, place) || isDueToReset(world, place, cause)))
      continue;
    // The problem of many sleeping topics has no place, and names the cluster in its cause.
    const parts = [place.cluster ?? /cannot be checked: (\w+):/.exec(cause)?.[1], place.from, place.to, place.process];
    if (STANDING.includes(code) || parts.some((part) => part !== undefined && world.broken.has(part))) continue;
    yield { rule: 'progress: problem stays', text: `${code} at ${Object.values(place).join(' ')}: ${cause}` };
  }
  if (world.broken.size === 0) yield* unequalLayouts(world);
}

/** After a restore or a new topic, the standby can have the only copies, until an operator consumes or clears them. */
function hasLostMessages(world: World, { topic = '', from = '', to = '', subscription = '' }): boolean {
  const causes = world.record.causesOf({ topic, from, to });
  if (!causes.some(({ kind, cluster }) => cluster === from && (kind === 'restore' || kind === 'recreation')))
    return false;
  const known = new Set(world.broker(from).disk.history.flatMap(({ entry }) => entry.payloads));
  const backlog = backlogOf(world, to, topic, subscription);
  return backlog.some(({ payloads }) => payloads.some((payload) => !known.has(payload)));
}

/** A reset to the end removes the cursors, so nothing proves that earlier messages have reached the active cluster. */
function isDueToReset(world: World, { topic = '', from = '', to = '', subscription = '' }, cause: string): boolean {
  const resets = world.record.resets.filter(({ startAt }) => startAt === 'latest');
  const earlier = backlogOf(world, to, topic, subscription).filter(({ origin = to, publishedAtMs }) =>
    resets.some((reset) => isAt(reset, { topic, from: origin, to: from }) && publishedAtMs <= reset.untilMs),
  );
  const reported = Number(/keeps about ([\d,]+)/.exec(cause)?.[1]?.replaceAll(',', ''));
  return reported <= earlier.flatMap(({ payloads }) => payloads).length;
}

function backlogOf(world: World, cluster: string, topic: string, subscription: string): readonly Entry[] {
  return [...world.broker(cluster).disk.topics].flatMap(([name, { ledgers, cursors }]) => {
    const cursor = cursors.get(subscription);
    if (cursor === undefined || partsOf(name).topic !== topic) return [];
    const isOpen = ({ position }: Entry) => position > cursor.markDelete && cursor.later.get(position) !== 0n;
    return ledgers.flatMap(({ entries }) => entries).filter((entry) => !entry.isMarker && isOpen(entry));
  });
}

/** Such a segment takes no writes. If work is unfinished, it is the first suspect. */
export function* terminatedSegments({ brokers, broken }: World): Iterable<Violation> {
  for (const { name, disk } of brokers.filter((broker) => !broken.has(broker.name))) {
    const active = [...disk.scalables].flatMap(([topic, layout]) =>
      activeOf(layout).map((one) => segmentName(topic, one)),
    );
    for (const segment of active.filter((one) => disk.topics.get(one)?.terminatedAt !== undefined)) {
      yield {
        rule: 'progress: terminated segment',
        text: `${segment} on ${name} is still active, and work is unfinished`,
      };
    }
  }
}

/** After a switch in a one-way setup, the consumer runs on a cluster that replicates to none. The status rightly says so. */
function hasNoStandby({ consumers, mix }: World, topic = ''): boolean {
  const cluster = consumers.get(topic)?.broker.name;
  return cluster !== undefined && mix.directions.every(([from]) => from !== cluster);
}

/** The manual: an unload or a stop of isthmus opens the fence, and messages that pass it are reported. */
function mayHavePassedFence({ record }: World, topic = ''): boolean {
  const sinceMs = record.cutovers.get(topic)?.firstAtMs ?? Number.POSITIVE_INFINITY;
  return [...record.messages.values()].some(
    (one) => one.topic === topic && one.origin === 'a' && one.publishedAtMs >= sinceMs,
  );
}

/** Without the subscription on each active segment, the next stop of isthmus loses messages. */
function isSubscribed(world: World, { topic, from, to }: Direction): boolean {
  const { scalables, topics } = world.broker(from).disk;
  const layout = scalables.get(topic);
  const hasCursor = (segment: Segment) => topics.get(segmentName(topic, segment))?.cursors.has(`isthmus.${to}`);
  return layout === undefined || (layout.subscriptions.has(`isthmus.${to}`) && activeOf(layout).every(hasCursor));
}

/** Pulsar splits only in the middle, so a topic that begins with three segments never gets the ranges of another. */
function* unequalLayouts({ mix, brokers }: World): Iterable<Violation> {
  if (!mix.convergeLayouts || Object.values(mix.segments).includes(3)) return;
  for (const topic of mix.topics) {
    const shapes = brokers.map(({ disk }) => {
      const layout = disk.scalables.get(topic);
      return layout && activeOf(layout).map((one) => `${one.hashRange.start}/${one.entryBucketSplits.length + 1}`);
    });
    if (new Set(shapes.map(String)).size > 1)
      yield { rule: 'progress: layouts', text: `${topic}: ${shapes.join(' and ')}` };
  }
}
