/** Measures how long a cut-over lets applications stand still. Each further round undoes it, and lengthens the history. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PulsarAdmin } from 'isthmus/adapters/pulsar';
import type { Broker } from '../../../scripts/real-brokers/brokers.js';
import { ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import { expectOk, rest } from '../../../scripts/real-brokers/rest.js';
import { cpuSeconds } from '../cpu.js';
import type { Closers } from '../testbed.js';
import { Applications, BATCH } from './applications.js';
import { Stage, say, seconds } from './stage.js';

const TOPIC = 'public/default/wide';

export interface StopOptions {
  readonly partitions: number;
  readonly subscriptions: number;
  /** The entries of a partition in each round. */
  readonly histories: readonly number[];
  readonly keepsClients: boolean;
}

export async function measureStops(
  { partitions, subscriptions, histories, keepsClients }: StopOptions,
  closers: Closers,
) {
  const stage = await Stage.start({ old: 4, new: 5 }, closers);
  const [old, next] = stage.brokers as [Broker, Broker];
  await rest(old, 'PUT', `persistent/${TOPIC}/partitions`, partitions);
  const applications = new Applications(old, TOPIC, partitions, subscriptions);
  closers.push(() => applications.stop());
  // The consumers never connect to the destination, so its message ids cannot confuse them.
  const more = { moves: { [TOPIC]: { from: old.name, to: next.name, accept: ['messageIds', 'acknowledgements'] } } };
  const isthmus = await ReplicatorProcess.start({ clusters: stage.brokers, more, routes: stage.routes });
  closers.push(async () => void (await isthmus.stop()));
  await isthmus.until(
    'the move runs',
    ({ topics }) => topics[0]?.directions[0]?.segments.length === partitions,
    180_000,
  );
  const cpu = () => Promise.all([old, next, isthmus].map(async ({ pid }) => (await cpuSeconds(pid)) ?? Number.NaN));
  for (const [round, entries] of histories.entries()) {
    if (round > 0) {
      await stage.command(isthmus, ['cutover', TOPIC, '--undo', '--yes', '--force']);
      // The running process closes its locks of the subscriptions after its fence.
      await sleep(5_000);
    }
    say('starting the applications');
    await applications.start(entries);
    let stop: { atMs: number; cpu: Promise<number[]> } | undefined;
    let closed: number | undefined;
    let end: typeof stop;
    const words = ['cutover', TOPIC, '--yes', ...(keepsClients ? ['--switch-address', '/usr/bin/true'] : [])];
    const cost = await stage.command(isthmus, words, (line) => {
      if (!/continues with|consumer of/.test(line)) say(line.slice(0, 200));
      if (stop === undefined && /stop the consumers of|true closed/.test(line)) {
        stop = { atMs: performance.now(), cpu: cpu() };
        ({ closed } = applications);
        if (keepsClients) applications.pause();
        else void applications.stopConsumers();
      }
      if (/true destination|messages compared/.test(line)) end ??= { atMs: performance.now(), cpu: cpu() };
    });
    await applications.stop();
    if (closed !== 0) throw new Error('the source has dropped consumers before the stop, so the machine is too busy');
    if (stop === undefined || end === undefined) throw new Error('the command has not reported its stop');
    const before = await stop.cpu;
    const used = (await end.cpu).map((total, i) => (total - (before[i] ?? Number.NaN)).toFixed(1)).join(', ');
    say(
      `RESULT ${entries * partitions * BATCH} messages: the applications stood still for ${seconds(end.atMs - stop.atMs)}; ${cost}`,
    );
    say(`RESULT CPU seconds of the source, the destination and the running isthmus during the stop: ${used}`);
    await checkBacklogs(old, next);
  }
}

/** The backlogs on the destination also count the barriers of the move. The idle subscription shows how many those are. */
async function checkBacklogs(...brokers: readonly Broker[]): Promise<void> {
  const reads = brokers.map(({ adminUrl }) =>
    new PulsarAdmin({ urls: [adminUrl] }).subscriptions(`persistent://${TOPIC}`),
  );
  const [before, after] = (await Promise.all(reads)).map((read) => expectOk(read));
  const extraOf = (name: string, partition: number) =>
    Number(after?.get(name)?.backlogs.get(partition)) - Number(before?.get(name)?.backlogs.get(partition));
  let [checked, longer] = [0, 0];
  for (const [name, { backlogs }] of [...(before ?? [])].filter(([name]) => /^s\d+$/.test(name))) {
    for (const partition of backlogs.keys()) {
      const extra = extraOf(name, partition);
      if (!(extra >= 0 && extra <= extraOf('s0', partition)))
        throw new Error(`the backlog of ${name} on partition ${partition} differs by ${extra} entries`);
      checked++;
      if (extra > 0) longer++;
    }
  }
  say(`RESULT ${checked} backlogs checked; ${longer} of them are longer, by at most the barriers of their partition`);
}
