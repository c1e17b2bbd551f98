/** Measures what many topics with little traffic cost: the CPU time of both brokers and isthmus, and the entries of state. */
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../harness.js';
import { cpuSeconds } from './cpu.js';
import { type Builds, buildsOf, Fleet, onEach, PULSAR, received } from './fleet.js';
import { Probe, whileSending } from './probe.js';
import { aligned, columnMedians, shown } from './table.js';
import type { Testbed } from './testbed.js';

export interface ThinLoad {
  readonly topics: number;
  /** The messages of each topic in a second. */
  readonly rate: number;
  readonly seconds: number;
}

const READ_TOPICS = 5;
/** Each replicator first gets faster traffic, so that no measurement pays for opening producers and compiling code. */
const WARM_UP = { ms: 15_000, factor: 5 };
const LEAD_MS = 5_000;
/** isthmus makes its last writes within this time after the traffic. */
const TAIL_MS = 10_000;
const HEAD = [
  'CPU s',
  'source',
  'destination',
  'isthmus',
  'state entries per 100 messages',
  'median delay ms',
  'longest',
];

export async function measureThin(
  bed: Testbed,
  load: ThinLoad,
  builds: Builds,
  say: (text: string) => void,
): Promise<string> {
  await bed.network.setRoundTrip(0);
  const ways: { fleet: Fleet; probes: readonly Probe[]; rounds: (readonly number[])[] }[] = [];
  for (const contender of [...buildsOf('replicate', builds), PULSAR]) {
    const fleet = new Fleet(bed, contender, load.topics);
    await fleet.create();
    await fleet.start();
    const probes = await onEach(fleet.names, (name) => Probe.open(bed, name, fleet.names.indexOf(name) < READ_TOPICS));
    await whileSending(probes, WARM_UP.factor * load.rate, () => sleep(WARM_UP.ms));
    ways.push({ fleet, probes, rounds: [] });
  }
  for (let round = 1; round <= builds.rounds; round++) {
    for (const { fleet, probes, rounds } of round % 2 === 1 ? ways : ways.toReversed()) {
      const figures = await whileSending(probes, load.rate, () => measure(bed, fleet, probes, load));
      say(
        `  round ${round}, ${fleet.contender.name}: ${figures.map((one, i) => `${HEAD[i]} ${shown(one)}`).join(', ')}`,
      );
      rounds.push(figures);
      if (fleet.process !== undefined) await sleep(TAIL_MS - LEAD_MS);
    }
  }
  for (const { fleet, probes } of ways) {
    await Promise.all(probes.map((probe) => probe.close()));
    await fleet.stop();
  }
  const [theirs = Number.NaN] = columnMedians(ways.at(-1)?.rounds ?? []);
  const lines = ways.map(({ fleet, rounds }) => {
    const figures = columnMedians(rounds);
    return [fleet.contender.name, ...[(figures[0] ?? Number.NaN) / theirs, ...figures].map(shown)];
  });
  return aligned([[`${load.topics} topics, ${load.rate}/s each`, 'CPU ratio', ...HEAD], ...lines], 1);
}

async function measure(
  { source, far }: Testbed,
  fleet: Fleet,
  probes: readonly Probe[],
  load: ThinLoad,
): Promise<readonly number[]> {
  const { process, namespace } = fleet;
  const cpu = () =>
    Promise.all(
      [source.broker, far.broker, process].map(async (one) => (one ? ((await cpuSeconds(one.pid)) ?? Number.NaN) : 0)),
    );
  const state = async () =>
    process ? sum(await Promise.all([source, far].map((site) => received(site, `${namespace}-state`, 'messages')))) : 0;
  await sleep(LEAD_MS);
  // Reading the metrics costs CPU time, so it stays outside of the measured time.
  const before = { atMs: performance.now(), state: await state(), cpu: await cpu(), cpuAtMs: performance.now() };
  await sleep(load.seconds * 1_000);
  const used = (await cpu()).map((total, i) => total - (before.cpu[i] ?? Number.NaN));
  const delays = probes.flatMap((probe) => probe.delaysMs(before.cpuAtMs));
  const messages = (load.topics * load.rate * (performance.now() - before.atMs)) / 1_000;
  const entries = (await state()) - before.state;
  return [sum(used), ...used, (100 * entries) / messages, median(delays), Math.max(...delays)];
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
