/** Measures how long a cut-over lets applications stand still. Each further round undoes it, and lengthens the history. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PulsarAdmin, segmentTopic } from 'isthmus/adapters/pulsar';
import type { Broker } from '../../../scripts/real-brokers/brokers.js';
import { ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import { expectOk, rest } from '../../../scripts/real-brokers/rest.js';
import { cpuSeconds } from '../cpu.js';
import type { Closers } from '../testbed.js';
import { Applications, BATCH } from './applications.js';
import { Stage, say, seconds } from './stage.js';
import { keyIn } from './writer.js';

const TOPIC = 'public/default/wide';

export interface StopOptions {
  readonly partitions: number;
  /** If given, that topic is scalable. */
  readonly fromSegments: number | undefined;
  readonly toSegments: number | undefined;
  readonly subscriptions: number;
  /** The entries of a partition in each round. */
  readonly histories: readonly number[];
  readonly keepsClients: boolean;
  /** The file `dist/cli/index.js` of another build. Each round is then run with both, in a changing order. */
  readonly otherProgram: string | undefined;
}

export async function measureStops(options: StopOptions, closers: Closers) {
  const { fromSegments, toSegments, subscriptions, histories, keepsClients, otherProgram } = options;
  const partitions = fromSegments ?? options.partitions;
  const stage = await Stage.start({ old: fromSegments === undefined ? 4 : 5, new: 5 }, closers);
  const [old, next] = stage.brokers as [Broker, Broker];
  const applications = new Applications(old, await createSource(old, options), subscriptions);
  closers.push(() => applications.stop());
  // The consumers never connect to the destination, so its message ids cannot confuse them.
  const accept = ['messageIds', 'acknowledgements'];
  const shape = toSegments === undefined ? { partitions: options.partitions, hash: 'java' } : { segments: toSegments };
  const more = { moves: { [TOPIC]: { from: old.name, to: next.name, accept, ...shape } } };
  const programs = otherProgram === undefined ? [undefined] : [otherProgram, undefined];
  const rounds = histories.flatMap((entries, i) =>
    (i % 2 === 0 ? programs : programs.toReversed()).map((program) => ({ entries, program, stoodMs: Number.NaN })),
  );
  let isthmus: ReplicatorProcess | undefined;
  closers.push(async () => void (await isthmus?.stop()));
  for (const round of rounds) {
    const { entries, program } = round;
    if (isthmus !== undefined) {
      await stage.command(isthmus, ['cutover', TOPIC, '--undo', '--yes', '--force']);
      // The running process closes its locks of the subscriptions after its fence.
      await sleep(5_000);
    }
    // In a comparison, each round gets a new process, so that neither build has a warmer one.
    if (isthmus === undefined || otherProgram !== undefined) {
      await isthmus?.stop();
      isthmus = await ReplicatorProcess.start({ clusters: stage.brokers, more, routes: stage.routes, program });
    }
    await isthmus.until(
      'the move runs',
      ({ topics }) => topics[0]?.directions[0]?.segments.length === partitions,
      180_000,
    );
    say(`starting the applications for ${program ?? 'this build'}`);
    await applications.start(entries);
    const { stoodMs, used, cost } = await timeStop(stage, isthmus, applications, keepsClients);
    round.stoodMs = stoodMs;
    say(
      `RESULT ${entries * partitions * BATCH} messages: the applications stood still for ${seconds(stoodMs)}; ${cost}`,
    );
    say(
      `RESULT CPU seconds of the source, the destination, the running isthmus and the command during the stop: ${used}`,
    );
    checkBacklogs(await backlogsOn(old, fromSegments), await backlogsOn(next, toSegments));
  }
  if (otherProgram === undefined) return;
  const [other = 0, own = 0] = programs.map((program) =>
    median(rounds.flatMap((one) => (one.program === program ? one.stoodMs : []))),
  );
  say(
    `RESULT the median stop takes ${seconds(own)}, and ${seconds(other)} with ${otherProgram}: ${(own / other).toFixed(2)}`,
  );
}

/** Rounds are few, so an even number of them gives the mean of the middle two. */
function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return (Number(sorted[(sorted.length - 1) >> 1]) + Number(sorted[sorted.length >> 1])) / 2;
}

async function timeStop(stage: Stage, isthmus: ReplicatorProcess, applications: Applications, keepsClients: boolean) {
  const mark = (command: number | undefined) => {
    const pids = [...stage.brokers.map(({ pid }) => pid), isthmus.pid, command];
    return {
      atMs: performance.now(),
      cpu: Promise.all(pids.map(async (pid) => (await cpuSeconds(pid)) ?? Number.NaN)),
    };
  };
  let stop: ReturnType<typeof mark> | undefined;
  let closed: number | undefined;
  let end: typeof stop;
  const words = ['cutover', TOPIC, '--yes', ...(keepsClients ? ['--switch-address', '/usr/bin/true'] : [])];
  const cost = await stage.command(isthmus, words, (line, pid) => {
    if (!/continues with|consumer of/.test(line)) say(line.slice(0, 200));
    if (stop === undefined && /stop the consumers of|true closed/.test(line)) {
      stop = mark(pid);
      ({ closed } = applications);
      if (keepsClients) applications.pause();
      else void applications.stopConsumers();
    }
    if (/true destination|start producers and consumers|messages compared/.test(line)) end ??= mark(pid);
  });
  await applications.stop();
  if (closed !== 0) throw new Error('the source has dropped consumers before the stop, so the machine is too busy');
  if (stop === undefined || end === undefined) throw new Error('the command has not reported its stop');
  const before = await stop.cpu;
  const used = (await end.cpu).map((total, i) => (total - (before[i] ?? Number.NaN)).toFixed(1)).join(', ');
  return { stoodMs: end.atMs - stop.atMs, used, cost };
}

/** Each partition has one key, so every batch has one copy. */
async function createSource(broker: Broker, { partitions, fromSegments, subscriptions }: StopOptions) {
  if (fromSegments === undefined) {
    await rest(broker, 'PUT', `persistent/${TOPIC}/partitions`, partitions);
    return Array.from({ length: partitions }, (_, i) => ({
      topic: `persistent://${TOPIC}-partition-${i}`,
      key: `k${i}`,
    }));
  }
  const admin = new PulsarAdmin({ urls: [broker.adminUrl] });
  expectOk(await admin.createScalable(TOPIC, fromSegments));
  for (let i = 0; i < subscriptions; i++) expectOk(await admin.putSubscription(TOPIC, `s${i}`, 'STREAM'));
  const { active } = expectOk(await admin.scalableLayout(TOPIC));
  return active.map((segment) => ({ topic: segmentTopic(TOPIC, segment), key: keyIn(segment.range) }));
}

async function backlogsOn({ adminUrl }: Broker, segments: number | undefined): Promise<ReadonlyMap<string, number>> {
  const all = await new PulsarAdmin({ urls: [adminUrl] }).subscriptions(
    segments === undefined ? `persistent://${TOPIC}` : TOPIC,
  );
  const own = [...expectOk(all)].filter(([name]) => /^s\d+$/.test(name));
  return new Map(own.map(([name, { backlogs }]) => [name, [...backlogs.values()].reduce((sum, one) => sum + one, 0)]));
}

/** The backlogs on the destination also count the barriers of the move. The idle subscription shows how many those are. */
function checkBacklogs(before: ReadonlyMap<string, number>, after: ReadonlyMap<string, number>): void {
  const extraOf = (name: string) => Number(after.get(name)) - Number(before.get(name));
  const names = [...before.keys()];
  const wrong = names.find((name) => !(extraOf(name) >= 0 && extraOf(name) <= extraOf('s0')));
  if (wrong !== undefined) throw new Error(`the backlog of ${wrong} differs by ${extraOf(wrong)} entries`);
  const longer = names.filter((name) => extraOf(name) > 0).length;
  say(
    `RESULT ${names.length} backlogs checked; ${longer} of them are longer, by at most the ${extraOf('s0')} barriers`,
  );
}
