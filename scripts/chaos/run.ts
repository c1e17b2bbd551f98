/** One fault run, from the start of its brokers to its summary. */
import { appendFileSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { JavaTools } from '../real-brokers/java.js';
import { type RunClusters, startClusters, TOPIC } from './clusters.js';
import { ACTIONS, carryOut, type Outcome } from './faults.js';
import type { Programs } from './fleet.js';
import { groupBy, originalsOf } from './judge.js';
import { delaysTo, drawRun } from './picture.js';
import { CLUSTERS, drawSchedule, type Kind } from './schedule.js';
import { judgeStatus, type StatusJudgement } from './status-judge.js';
import { aborted, awaitConsumers, awaitGreen, awaitRecovery, type Verdict } from './verdict.js';
import { World } from './world.js';

export interface RunSettings {
  readonly seed: number;
  readonly minutes: number;
  /** Messages per second on each cluster. */
  readonly rate: number;
  readonly kinds: readonly Kind[];
  readonly twoBrokers: boolean;
  /** Gives each process the setting `nearCluster`. */
  readonly near: boolean;
  readonly boundSeconds: number;
  /** Keeps everything, also if the run passes. */
  readonly keep: boolean;
  readonly folder: string;
}

/** The files that a run keeps if it has passed. */
const SMALL_FILES = ['summary.json', 'schedule.json', 'faults.log', 'commands.log', 'picture.svg'];
const SHOWN_FINDINGS = 5;
const SHOWN_COMPLAINTS = 12;

/** Returns true if the run has passed. */
export async function runFaults(settings: RunSettings, tools: JavaTools, programs: Programs): Promise<boolean> {
  const { seed, minutes, rate, kinds, folder } = settings;
  const log = (text: string) => {
    const line = `${new Date().toISOString().slice(11, 19)} seed ${seed}: ${text}`;
    console.log(line);
    appendFileSync(join(folder, 'faults.log'), `${line}\n`);
  };
  mkdirSync(folder, { recursive: true });
  const durationMs = minutes * 60_000;
  const schedule = drawSchedule(seed, durationMs, kinds);
  writeFileSync(join(folder, 'schedule.json'), JSON.stringify(schedule, undefined, 2));
  const world = new World(tools, programs, folder);
  const outcomes: Outcome[] = [];
  let clusters: RunClusters | undefined;
  let beginMs = Date.now();

  const play = async (started: RunClusters): Promise<Verdict> => {
    await world.open(started.all, settings.near);
    await world.retry(async () => {
      const [reason] = await world.unrest();
      if (reason !== undefined) throw new Error(`before the first fault, ${reason}`);
    });
    log(`${schedule.length} faults begin`);
    beginMs = Date.now();
    const writing = CLUSTERS.map((cluster) => world.clients.call('write', cluster, rate));
    void sleep(durationMs).then(() => CLUSTERS.map((cluster) => world.clients.call('stopWriting', cluster)));
    const { switched } = await carryOut(world, ACTIONS, schedule, durationMs, (outcome) => {
      outcomes.push(outcome);
      const { fault, startMs, endMs, isDone, text } = outcome;
      const time = `${secondsOf(startMs - beginMs)} to ${secondsOf(endMs - beginMs)} s`;
      log(`${time}: ${fault.kind}${isDone ? '' : ' was refused'}: ${text}`);
    });
    const healedMs = Date.now();
    log('all faults have ended');
    await world.within(Promise.all(writing), 'the producers have not stopped');
    const recovery = await awaitRecovery(world, healedMs, settings.boundSeconds * 1_000);
    if (recovery.findings.length > 0) return recovery;
    log('all messages are stored everywhere; waiting for the consumers and for the status');
    if (world.history.restores.length > 0) await world.retry(() => world.command('accept-loss', TOPIC));
    const green = awaitGreen(world, settings.boundSeconds * 1_000);
    await world.within(switched, 'isthmus switch has not ended');
    return { ...recovery, findings: [...(await awaitConsumers(world.history)), ...(await green)] };
  };

  let verdict: Verdict;
  try {
    log('starting the brokers');
    clusters = await startClusters(settings.twoBrokers);
    verdict = await Promise.race([play(clusters), world.clients.crashed]);
  } catch (error) {
    verdict = { findings: aborted(error) };
  }
  await world.close();
  // The history of an aborted run may lack copies that are stored.
  const samples = verdict.findings.some(({ kind }) => kind === 'aborted') ? [] : world.sampler.samples;
  const disturbances = outcomes.map(({ fault, startMs, endMs }) => ({ kind: fault.kind, startMs, endMs }));
  const status = judgeStatus(world.history, CLUSTERS, samples, [
    { kind: 'start', startMs: 0, endMs: beginMs },
    ...disturbances,
  ]);
  verdict = { ...verdict, findings: [...verdict.findings, ...status.findings] };
  const { findings } = verdict;
  const isKept = findings.length > 0 || settings.keep;
  await clusters?.close(isKept ? folder : undefined);

  const summary = summaryOf(settings, world, outcomes, verdict, status, beginMs);
  writeFileSync(join(folder, 'summary.json'), `${JSON.stringify(summary, undefined, 2)}\n`);
  writeFileSync(join(folder, 'findings.txt'), findings.map(({ kind, text }) => `${kind}: ${text}\n`).join(''));
  const title = `Fault run with seed ${seed}: ${summary.messages} messages, ${summary.passed ? 'passed' : 'failed'}`;
  writeFileSync(join(folder, 'picture.svg'), drawRun(title, world.history, outcomes, beginMs));
  if (findings.length > 0) for (const text of world.complaints().slice(0, SHOWN_COMPLAINTS)) log(text);
  for (const [kind, group] of groupBy(findings, (finding) => finding.kind)) {
    for (const { text } of group.slice(0, SHOWN_FINDINGS)) log(`${kind}: ${text}`);
  }
  log(
    `${summary.passed ? 'passed' : `FAILED (${listed(summary.findings)})`}; ${summary.messages} messages; ` +
      `recovery ${summary.recoverySeconds === undefined ? 'incomplete' : `${summary.recoverySeconds} s`}; longest delay ${summary.longestDelaySeconds} s; ` +
      `${summary.status.samples} samples, green with a message up to ${summary.status.oldestUnderGreenSeconds} s old; ` +
      `faults: ${listed(summary.faults)}; see ${folder}`,
  );
  const unneeded = isKept ? [] : readdirSync(folder).filter((name) => !SMALL_FILES.includes(name));
  for (const name of unneeded) rmSync(join(folder, name));
  return summary.passed;
}

export type Summary = ReturnType<typeof summaryOf>;

function summaryOf(
  settings: RunSettings,
  { history, sampler }: World,
  outcomes: readonly Outcome[],
  verdict: Verdict,
  status: StatusJudgement,
  beginMs: number,
) {
  const { seed, minutes, rate, twoBrokers, near, boundSeconds } = settings;
  const originals = originalsOf(history, CLUSTERS);
  const messages = new Set(originals.map(({ id }) => id)).size;
  const delays = CLUSTERS.flatMap((cluster) => [...delaysTo(history, cluster, beginMs).values()]);
  const moved = CLUSTERS.flatMap((cluster) => history.of('moving', cluster));
  return {
    seed,
    minutes,
    rate,
    twoBrokers,
    near,
    boundSeconds,
    passed: verdict.findings.length === 0,
    messages,
    storedTwiceByProducers: originals.length - messages,
    repeatsOfMovingConsumer: moved.length - new Set(moved.map(({ id }) => id)).size,
    recoverySeconds: verdict.recoveryMs === undefined ? undefined : secondsOf(verdict.recoveryMs),
    longestDelaySeconds: secondsOf(delays.reduce((a, b) => Math.max(a, b), 0)),
    status: {
      samples: sampler.samples.length,
      greenDirections: status.greens,
      oldestUnderGreenSeconds: secondsOf(status.oldestUnderGreenMs),
      problems: counted(sampler.samples.flatMap(({ alarms }) => [...new Set(alarms.map(({ code }) => code))])),
    },
    faults: counted(outcomes.filter(({ isDone }) => isDone).map(({ fault }) => fault.kind)),
    refusedFaults: counted(outcomes.filter(({ isDone }) => !isDone).map(({ fault }) => fault.kind)),
    findings: counted(verdict.findings.map(({ kind }) => kind)),
  };
}

function counted(names: readonly string[]): Record<string, number> {
  return Object.fromEntries([...groupBy(names.toSorted(), (name) => name)].map(([name, all]) => [name, all.length]));
}

function listed(counts: Readonly<Record<string, number>>): string {
  const parts = Object.entries(counts).map(([name, count]) => `${count} ${name}`);
  return parts.join(', ') || 'none';
}

function secondsOf(ms: number): number {
  return Math.round(ms / 1_000);
}
