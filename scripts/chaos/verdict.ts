/** After the last fault: waits until the clusters are equal and the processes at rest, or until the time for that has passed. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { History } from './history.js';
import { type Finding, judgeDelivered, judgeMoved, judgeStored } from './judge.js';
import { ALL_METRICS } from './samples.js';
import { CLUSTERS } from './schedule.js';
import { judgeRest, type StatusFinding } from './status-judge.js';
import type { World } from './world.js';

/** Without a new message for this long, the readers start again. This shows whether a missing message is stored. */
const READ_AGAIN_MS = 30_000;
/** The consumers get this long for their next message. They subscribe again twice in that time. */
const CONSUMER_SILENCE_MS = 75_000;

export interface Verdict {
  readonly findings: readonly (
    | Finding
    | StatusFinding
    | { readonly kind: 'notAtRest' | 'late' | 'crashed' | 'aborted'; readonly text: string }
  )[];
  /** The time from the end of the last fault until all was stored everywhere and every segment had an owner. */
  readonly recoveryMs?: number;
}

/** Turns the failure of a step into a finding, so that it does not hide the findings before it. */
export function aborted(error: unknown): Verdict['findings'] {
  return [{ kind: 'aborted', text: String(error) }];
}

export async function awaitRecovery(world: World, healedMs: number, boundMs: number): Promise<Verdict> {
  const { history } = world;
  const endMs = healedMs + boundMs;
  let unrest = await world.unrest();
  while (unrest.length > 0 && Date.now() < endMs) {
    await sleep(1_000);
    unrest = await world.unrest();
  }
  const restMs = Date.now();
  // The status is only what isthmus says. A last message for each key proves that the owners work.
  const writing = CLUSTERS.map((name) =>
    world.within(world.clients.call('writeEachKey', name), `no producer on ${name}`),
  );
  const stored = await Promise.all(writing)
    .then(() => awaitStored(world, endMs))
    .catch(aborted);
  const findings = [
    ...unrest.map((text) => ({ kind: 'notAtRest', text }) as const),
    ...world.crashes.map((text) => ({ kind: 'crashed', text }) as const),
    ...stored,
  ];
  if (findings.length > 0) return { findings };
  const arrivals = CLUSTERS.flatMap((cluster) => history.of('stored', cluster));
  const lastMs = arrivals.reduce((last, one) => (one.writtenMs < restMs ? Math.max(last, one.atMs) : last), restMs);
  const recoveryMs = lastMs - healedMs;
  const text = `the recovery took ${recoveryMs} ms; the bound is ${boundMs} ms`;
  return { findings: recoveryMs > boundMs ? [{ kind: 'late', text }] : [], recoveryMs };
}

async function awaitStored(world: World, endMs: number): Promise<Finding[]> {
  const { history } = world;
  for (let readMs = Date.now(), size = history.size; ;) {
    await untilSilent(history, 2_000, endMs);
    const findings = judgeStored(history, CLUSTERS);
    if (findings.length === 0) return findings;
    const isLate = Date.now() > endMs;
    if (history.size > size) [readMs, size] = [Date.now(), history.size];
    if (!isLate && Date.now() - readMs < READ_AGAIN_MS) continue;
    await world.readAgain();
    await untilSilent(history, 10_000, Date.now() + 300_000);
    readMs = Date.now();
    const confirmed = judgeStored(history, CLUSTERS);
    if (isLate || !confirmed.some(({ kind }) => kind === 'lost' || kind === 'notOnSource')) return confirmed;
  }
}

/** The bound of recovery does not apply to Pulsar's stream consumers, because they pause at each sealed segment. */
export async function awaitConsumers(history: History): Promise<Finding[]> {
  for (let movedMs = Date.now(), size = history.size; ; await untilSilent(history, 2_000, Date.now() + 60_000)) {
    const findings = [
      ...CLUSTERS.flatMap((cluster) => judgeDelivered(history, cluster)),
      ...judgeMoved(history, CLUSTERS),
    ];
    if (history.size > size) [movedMs, size] = [Date.now(), history.size];
    const isWaiting = findings.some(({ kind }) => kind !== 'deliveredOutOfOrder');
    if (isWaiting && Date.now() - movedMs < CONSUMER_SILENCE_MS) continue;
    // Judge the stored messages again, because a duplicate may have arrived in the meantime.
    return [...findings, ...judgeStored(history, CLUSTERS)];
  }
}

/** Waits until the status and the metrics of every process have been green and free of problems, after all messages arrived. */
export async function awaitGreen({ sampler }: World, boundMs: number): Promise<StatusFinding[]> {
  const beginMs = Date.now();
  const open = new Map<string, StatusFinding[]>();
  const sources = CLUSTERS.flatMap((name) => [`the status beside ${name}`, `the metrics beside ${name}`]);
  for (const source of [...sources, ALL_METRICS]) {
    open.set(source, [{ kind: 'neverGreen', text: `there is no sample of ${source}` }]);
  }
  for (; open.size > 0 && Date.now() < beginMs + boundMs; await sleep(1_000)) {
    for (const source of open.keys()) {
      const sample = sampler.latest.get(source);
      if (sample === undefined || sample.askedMs < beginMs) continue;
      const findings = judgeRest(sample, CLUSTERS);
      if (findings.length === 0) open.delete(source);
      else open.set(source, findings);
    }
  }
  return [...open.values()].flat();
}

/** Waits until no client has seen a message for `silenceMs`, or until `endMs`. */
async function untilSilent(history: History, silenceMs: number, endMs: number): Promise<void> {
  for (let lines = -1; lines !== history.lines && Date.now() < endMs; await sleep(silenceMs)) lines = history.lines;
}
