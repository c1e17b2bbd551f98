/** Measures a catch-up of many topics over a narrow link: the memory, the use of the link, and the delay of a small topic beside them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { catchUpLines } from '../../src/pulsar/cli/status/catch-up.js';
import { median } from '../harness.js';
import { MESSAGE_BYTES, writeBacklog } from './backlog.js';
import { peakMemory } from './cpu.js';
import { type Builds, buildsOf, Fleet, onEach, PULSAR, received } from './fleet.js';
import { Probe, whileSending } from './probe.js';
import { aligned, columnMedians, shown } from './table.js';
import type { Testbed } from './testbed.js';

export interface CatchUpLoad {
  readonly name: string;
  /** A move finds the backlog at its start. Replication gets it as a burst while it runs. */
  readonly kind: 'move' | 'replicate';
  readonly topics: number;
  readonly topicMb: number;
  readonly mbit: number;
  readonly roundTripMs: number;
  readonly seconds: number;
  readonly hasPulsar: boolean;
}

type Say = (text: string) => void;

const BATCH = 100;
const SMALL_RATE = 5;
/** The time for the producers to open, and for the queues to fill. */
const LEAD_MS = 10_000;
const HEAD = ['peak MB', 'share of the link', 'small topic: median delay s', 'longest', 'problems', 'critical'];

export async function measureCatchUp(bed: Testbed, load: CatchUpLoad, builds: Builds, say: Say): Promise<string> {
  await bed.network.setRoundTrip(load.roundTripMs);
  const contenders = [...buildsOf(load.kind, builds), ...(load.hasPulsar ? [PULSAR] : [])];
  const ways = contenders.map((contender) => ({ contender, rounds: [] as (readonly number[])[] }));
  for (let round = 1; round <= builds.rounds; round++) {
    for (const { contender, rounds } of round % 2 === 1 ? ways : ways.toReversed()) {
      const fleet = new Fleet(bed, contender, load.topics + 1);
      const figures = await catchUp(bed, fleet, load, say);
      say(`  round ${round}, ${contender.name}: ${figures.map((one, i) => `${HEAD[i]} ${shown(one)}`).join(', ')}`);
      rounds.push(figures);
      await fleet.stop();
    }
  }
  const title = `${load.name}: ${load.topics} topics of ${load.topicMb} MB, ${load.mbit} Mbit/s, ${load.roundTripMs} ms`;
  const lines = ways.map(({ contender, rounds }) => [contender.name, ...columnMedians(rounds).map(shown)]);
  return `${title}\n${aligned([['replicator', ...HEAD], ...lines], 1)}`;
}

async function catchUp(bed: Testbed, fleet: Fleet, load: CatchUpLoad, say: Say): Promise<readonly number[]> {
  const [small = '', ...large] = fleet.names;
  const entries = Math.ceil((load.topicMb * 1e6) / (BATCH * MESSAGE_BYTES));
  const bytesPerSecond = (load.mbit * 1e6) / 8;
  const fill = () => onEach(large, (topic) => writeBacklog(bed.source.client, topic, entries, BATCH));
  const stored = async () => ({ atMs: performance.now(), bytes: await received(bed.far, fleet.namespace, 'bytes') });
  await fleet.create(load.kind === 'move');
  await bed.network.setBandwidth(bytesPerSecond);
  if (load.kind === 'move') await fill();
  const begunAtMs = performance.now();
  await fleet.start();
  if (fleet.process !== undefined) {
    const cost = `${shown((performance.now() - begunAtMs) / 1_000)} s and ${shown(await peakMemory(fleet.process.pid))} MB`;
    say(`  the start of all topics took ${cost}; critical problems: ${[...fleet.alarms].join(', ') || 'none'}`);
  }
  const probe = await Probe.open(bed, small, true);
  const measure = async () => {
    if (load.kind === 'replicate') await fill();
    // The first answer of a broker's metrics is slow, which would blur the time of the count.
    await Promise.all([stored(), sleep(LEAD_MS)]);
    const before = await stored();
    await sleep(load.seconds * 1_000);
    const after = await stored();
    const hasEnded = after.bytes >= load.topics * load.topicMb * 1e6;
    if (hasEnded) throw new Error('the catch-up has ended before the measurement: raise --topic-mb, or lower --mbit');
    const delays = probe.delaysMs(before.atMs).map((ms) => ms / 1_000);
    const status = await fleet.process?.status();
    for (const line of catchUpLines(status ?? {})) say(`  ${line}`);
    for (const code of new Set(status?.problems?.map((one) => one.code))) say(`  problem: ${code}`);
    return [
      (await peakMemory(fleet.process?.pid)) ?? Number.NaN,
      (1_000 * (after.bytes - before.bytes)) / (bytesPerSecond * (after.atMs - before.atMs)),
      median(delays),
      Math.max(...delays),
      status?.problems?.length ?? Number.NaN,
      status?.problems?.filter(({ severity }) => severity === 'critical').length ?? Number.NaN,
    ];
  };
  return whileSending([probe], SMALL_RATE, measure).finally(() => probe.close());
}
