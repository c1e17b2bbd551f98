/** Measures how long messages wait: at the start of a process, in steady operation, at a takeover and after a split. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { ContestOptions } from './contest.js';
import type { ReplicatorOptions } from './replicator-process.js';
import { rest } from './rest.js';
import type { Testbed } from './testbed.js';
import { Traffic } from './traffic.js';
import { createScalable } from './ways.js';

/** The times of one round, in milliseconds. The processes run beside the source. */
export interface Delays {
  /** From the start of the process to the first entry on the destination, for a topic that was never replicated. */
  readonly firstStartMs: number;
  /** The same after an orderly stop. */
  readonly restartMs: number;
  /** From the receipt of the source to the consumer on the destination. */
  readonly medianMs: number;
  readonly p99Ms: number;
  /** The longest such delay while a process stops in order and a second one takes over. */
  readonly takeoverMs: number;
  /** The longest such delay while the source splits its segment and the destination follows. */
  readonly splitMs: number;
}

export interface DelayResult {
  readonly roundTripMs: number;
  /** Another build; undefined for the one in `dist`. */
  readonly program: string | undefined;
  readonly rounds: readonly Delays[];
}

const STEADY_MS = 5_000;
/** After a takeover or a split, the delays of this many round trips count. */
const WATCHED_ROUND_TRIPS = 30;

/** Returns the result of the build in `dist`, and then those of the others. They take turns, in a changing order. */
export async function measureDelays(
  bed: Testbed,
  roundTripMs: number,
  { rounds, otherPrograms }: Pick<ContestOptions, 'rounds' | 'otherPrograms'>,
  say: (text: string) => void,
): Promise<readonly DelayResult[]> {
  await bed.network.setRoundTrip(roundTripMs);
  const builds = [undefined, ...otherPrograms].map((program, i) => ({
    ...{ roundTripMs, program, rounds: [] as Delays[] },
    namespace: `public/delays${roundTripMs}-${i}`,
  }));
  for (const build of builds) {
    await bed.createNamespace(build.namespace, [bed.source, bed.far]);
    // The very first process creates the state topics. That happens once in the life of a cluster, so it does not count.
    const first = start(bed, build, 'first');
    await first.ready();
    await first.stop();
  }
  for (let round = 1; round <= rounds; round++) {
    for (const build of round % 2 === 0 ? builds.toReversed() : builds) {
      const delays = await oneRound(bed, build, `${build.namespace}/topic${round}`, roundTripMs);
      const texts = Object.entries(delays).map(([name, ms]: [string, number]) => `${name} ${ms.toFixed(0)}`);
      say(`  round ${round}, ${build.program ?? 'this build'}: ${texts.join(', ')}`);
      build.rounds.push(delays);
    }
  }
  return builds;
}

type Build = Pick<ReplicatorOptions, 'namespace' | 'program'>;

function start(bed: Testbed, { namespace, program }: Build, name: string) {
  const { source, far } = bed;
  const [directions, settings] = [`${source.name} -> ${far.name}`, { name, nearCluster: source.name }];
  return bed.startProcess({ sites: [source, far], distant: [far], namespace, program, directions, settings });
}

async function oneRound(bed: Testbed, build: Build, topic: string, roundTripMs: number): Promise<Delays> {
  const sites = [bed.source, bed.far];
  await Promise.all(sites.map((site) => createScalable(site, topic)));
  const traffic = await Traffic.start(bed.source, bed.far, topic);
  const timedStart = async (message: number) => {
    const startedAtMs = performance.now();
    const process = start(bed, build, 'one');
    return [process, (await traffic.arrivalOf(message)) - startedAtMs] as const;
  };
  const delaysDuring = async (action: () => Promise<unknown>) => {
    // Wait until the backlog of the step before is gone.
    await traffic.arrivalOf(traffic.sent);
    const first = traffic.sent;
    await action();
    return (await traffic.delaysOf(first, traffic.sent)).toSorted((one, other) => one - other);
  };
  const longestAfter = async (action: () => Promise<void>) =>
    Math.max(...(await delaysDuring(() => action().then(() => sleep(WATCHED_ROUND_TRIPS * roundTripMs)))));

  const [first, firstStartMs] = await timedStart(0);
  await traffic.pause();
  await first.stop();
  const waiting = traffic.sent;
  await traffic.openProducer();
  const [second, restartMs] = await timedStart(waiting);
  await traffic.arrivalOf(traffic.sent);
  const steady = await delaysDuring(() => sleep(STEADY_MS));
  const [medianMs = Number.NaN, p99Ms = Number.NaN] = [0.5, 0.99].map((q) => steady[Math.floor(steady.length * q)]);

  const successor = start(bed, build, 'two');
  await successor.until('the second process knows the topic', ({ topics }) => topics.length > 0);
  // The status also has the topics of the other process, so give this one time to ask for the segment.
  await sleep((WATCHED_ROUND_TRIPS * roundTripMs) / 2);
  const takeoverMs = await longestAfter(() => second.stop());
  const splitMs = await longestAfter(() => traffic.split());
  await traffic.stop();
  await successor.stop();
  // Delete the topic, so that the processes of the next round start with one topic too.
  for (const { broker } of sites) await rest(broker, 'DELETE', `scalable/${topic}?force=true`);
  return { firstStartMs, restartMs, medianMs, p99Ms, takeoverMs, splitMs };
}
