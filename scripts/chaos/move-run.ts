/**
 * A fault run with moves. Three classic topics move from Pulsar 4.0 to 5.0 under faults. Then they are cut over while their
 * producers run, and the cut-over of the group is killed once in each phase.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Applications, classicApplications, scalableApplications } from '../real-brokers/applications.js';
import { ClassicClients, type Received } from '../real-brokers/classic-client.js';
import { JavaClients } from '../real-brokers/java-client.js';
import { admin, configOf, NAMESPACE, type RunClusters, startMoveClusters } from './clusters.js';
import { type Action, carryOut, FLEET_ACTIONS } from './faults.js';
import { Fleet, type Programs } from './fleet.js';
import { judgeMove, judgeSource, type MoveFinding, unconsumed } from './move-judge.js';
import type { RunSettings } from './run.js';
import { drawSchedule, type Kind } from './schedule.js';

/** By the name of the topic: its partitions on the source, and its move. */
const MOVES = {
  scalable: [3, { segments: 2 }],
  halved: [4, { partitions: 2 }],
  rehashed: [3, { partitions: 5, hash: 'java' }],
} as const;

const ACTIONS: Partial<Record<Kind, Action<Fleet>>> = {
  ...FLEET_ACTIONS,
  reset: (fleet) => fleet.command('reset', '--all'),
  async pause(fleet, _, lasting) {
    try {
      const text = await fleet.command('pause', '--all');
      await lasting();
      return text;
    } finally {
      await fleet.retry(() => fleet.command('resume', '--all'));
    }
  },
};

/** `keep` has no consumer until the end. `moving` consumes a part of the messages on the source. */
const SUBSCRIPTIONS = ['keep', 'moving'];
const READ = { type: 'Failover', quietMs: 10_000 } as const;
/** A producer is replaced after this time, so that no call of the Java process reaches its time limit. */
const SLICE_SECONDS = 30;
const SHOWN_FINDINGS = 10;

/** The step that the command prints in each phase. */
const KILLS = {
  preparing: 'comparing the source with the destination',
  'stopping the consumers': 'moving the subscriptions',
  'stopping the producers': 'comparing the last messages',
  committing: 'releasing the destination',
};

interface MovedTopic {
  readonly name: string;
  readonly source: Applications;
  readonly destination: Applications;
}

/** Returns true if the run has passed. */
export async function runMoves(settings: RunSettings, programs: Programs): Promise<boolean> {
  const { seed, folder } = settings;
  const log = (text: string) => {
    const line = `${new Date().toISOString().slice(11, 19)} seed ${seed}: ${text}`;
    console.log(line);
    appendFileSync(join(folder, 'faults.log'), `${line}\n`);
  };
  const fleet = new Fleet(programs, folder);
  const [classic, java] = await Promise.all([ClassicClients.start(), JavaClients.start()]);
  let clusters: RunClusters | undefined;
  let findings: readonly MoveFinding[];
  try {
    log('starting the brokers');
    clusters = await startMoveClusters();
    const topics = await open(fleet, clusters, { classic, java }, settings.near);
    findings = await play(fleet, topics, settings, log);
  } catch (error) {
    findings = [{ kind: 'aborted', text: String(error) }];
  }
  findings = [...findings, ...fleet.crashes.map((text) => ({ kind: 'crashed', text }))];
  await Promise.all([fleet.close(), classic.stop(), java.stop()]);
  await clusters?.close(findings.length > 0 || settings.keep ? folder : undefined);
  const lines = findings.map(({ kind, text }) => `${kind}: ${text}`);
  writeFileSync(join(folder, 'findings.txt'), lines.join('\n'));
  for (const line of lines.slice(0, SHOWN_FINDINGS)) log(line);
  log(`${findings.length === 0 ? 'passed' : `FAILED with ${findings.length} findings`}; see ${folder}`);
  return findings.length === 0;
}

async function open(
  fleet: Fleet,
  { all }: RunClusters,
  { classic, java }: { readonly classic: ClassicClients; readonly java: JavaClients },
  near: boolean,
): Promise<readonly MovedTopic[]> {
  const [old, next] = all;
  if (old === undefined || next === undefined) throw new Error('two clusters are needed');
  const scalable = await java.open(next);
  const moves: Record<string, object> = {};
  const topics: MovedTopic[] = [];
  for (const [name, [partitions, move]] of Object.entries(MOVES)) {
    const topic = `${NAMESPACE}/${name}`;
    await admin(old, 'PUT', `persistent/${topic}/partitions`, partitions);
    const source = classicApplications(classic, old, topic);
    for (const subscription of SUBSCRIPTIONS) await source.subscribe({ subscription, ...READ });
    const destination =
      'segments' in move ? scalableApplications(scalable, next, topic) : classicApplications(classic, next, topic);
    moves[topic] = { from: old.name, to: next.name, ...move };
    topics.push({ name, source, destination });
  }
  await fleet.start(all, { ...configOf(all), topics: [], moves }, near);
  await fleet.retry(() => fleet.command('verify', '--all'));
  return topics;
}

async function play(
  fleet: Fleet,
  topics: readonly MovedTopic[],
  settings: RunSettings,
  log: (text: string) => void,
): Promise<MoveFinding[]> {
  const durationMs = settings.minutes * 60_000;
  const kinds = settings.kinds.filter((kind) => kind in ACTIONS);
  const schedule = drawSchedule(settings.seed, durationMs, kinds, ['a', 'b']);
  const ending = new AbortController();
  const producing = topics.map(({ source }) => produce(source, settings.rate, ending.signal));
  let consumed: readonly (readonly Received[])[];
  try {
    log(`${schedule.length} faults begin`);
    await carryOut(fleet, ACTIONS, schedule, durationMs, ({ fault, isDone, text }) =>
      log(`${fault.kind}${isDone ? '' : ' was refused'}: ${text}`),
    );
    const healedMs = Date.now();
    log('all faults have ended; a subscription consumes a part, and the cut-over begins');
    const count = settings.minutes * settings.rate * 10;
    consumed = await Promise.all(
      topics.map(({ source }) => source.consume({ ...READ, subscription: 'moving', count, leavesEach: 50 })),
    );
    for (const [phase, step] of Object.entries(KILLS)) {
      await fleet.retry(() => killCutover(fleet, step));
      log(`the cut-over was killed while it was ${phase}, and so was a process`);
    }
    await fleet.retry(() => fleet.command('cutover', '--all'));
    log(`the cut-over is done, ${Math.round((Date.now() - healedMs) / 1_000)} s after the last fault`);
  } finally {
    ending.abort();
  }
  const confirmed = await Promise.all(producing);
  // The fence also locks out consumers, and the judge has to read the source.
  await Promise.all(fleet.processes.map((process) => process.end('SIGKILL')));
  const verdicts = topics.flatMap(({ name, source, destination }, i) =>
    SUBSCRIPTIONS.map(async (subscription) => {
      const expected = unconsumed(confirmed[i] ?? [], subscription === 'moving' ? (consumed[i] ?? []) : []);
      // A busy broker can deliver nothing for a long time. So silence ends a read only after the expected number of messages.
      const read = { ...READ, subscription, atLeast: expected.length };
      const [originals, copies] = await Promise.all([
        // The broker drops the locks of a killed process only when the link has passed the end of its connection on.
        fleet.retry(() => source.consume(read)),
        destination.consume(read),
      ]);
      const place = `${name}, ${subscription}`;
      log(`${place}: ${originals.length} messages on the source, ${copies.length} on the destination`);
      return [...judgeSource(place, expected, originals), ...judgeMove(place, originals, copies)];
    }),
  );
  return (await Promise.all(verdicts)).flat();
}

/** Returns the numbers of the confirmed messages. */
async function produce(source: Applications, ratePerSecond: number, signal: AbortSignal): Promise<readonly number[]> {
  const slices: (readonly number[])[] = [];
  const count = ratePerSecond * SLICE_SECONDS;
  for (let first = 0; !signal.aborted; first += count) {
    const slice = source.produce({
      first,
      count,
      ratePerSecond,
      compression: 'lz4',
      batchDelayMs: 200,
      timeoutMs: 10_000,
    });
    const end = () => void slice.end().catch(() => undefined);
    signal.addEventListener('abort', end);
    const produced = await slice.catch(() => sleep(1_000, undefined));
    signal.removeEventListener('abort', end);
    slices.push(produced?.stored ?? []);
  }
  return slices.flat();
}

/** Kills the command and the process beside the source, when the command prints a step. Rejects if the command ends before. */
async function killCutover(fleet: Fleet, step: string): Promise<void> {
  const args = [fleet.programs.current, 'cutover', '--all', '--config', join(fleet.folder, 'operator.json')];
  const command = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  let output = '';
  command.stderr.on('data', (text: Buffer) => {
    output += text.toString();
    if (output.includes(step)) command.kill('SIGKILL');
  });
  const [, signal] = await fleet
    .within(once(command, 'close'), `the cut-over has not begun ${step}`)
    .finally(() => command.kill('SIGKILL'));
  appendFileSync(
    join(fleet.folder, 'commands.log'),
    `isthmus cutover --all ended with ${signal ?? 'an exit code'}\n${output}\n`,
  );
  if (signal === null) throw new Error(`the cut-over has ended before ${step}: ${output}`);
  await fleet.process('a').end('SIGKILL');
  fleet.process('a').start(fleet.programs.current);
}
