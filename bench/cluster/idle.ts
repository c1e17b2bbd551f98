/** 10,000 idle topics and two peers: the cost at rest, and the time to heal a failover of one peer. */
import { setTimeout as sleep } from 'node:timers/promises';
import { newStage } from '../../test/replication/cluster/stage.js';
import type { Row } from '../harness.js';
import { cpuNsOf, goalRow, liveHeapBytes, timeUntil, topicNames } from './measures.js';

const TOPICS = topicNames(10_000);
/** After so long, each copy has outlived the lag of a replica, and no topic counts as recently written. */
const SETTLE_MS = 240_000;
/** It includes the full garbage collections that Node makes after a process has become quiet. */
const SECONDS = 120;
const TICK_MS = 100;

/** Each topic has one batch, which both peers have. */
async function idleStage() {
  const stage = newStage(['east', 'west', 'north']);
  const { east } = stage;
  for (const topic of TOPICS) {
    east.create(topic);
    east.produce(topic, 'first');
  }
  for (const peer of ['west', 'north']) east.to(peer).delayMs = 20;
  east.start();
  const isHealthy = () => east.replication.status().health === 'healthy';
  const beginMs = stage.time.nowMs;
  const startCpuNs = await cpuNsOf(() => timeUntil(stage, isHealthy));
  const start = { ms: stage.time.nowMs - beginMs, cpuNs: startCpuNs, calls: east.store.callCount };
  await stage.pass(SETTLE_MS);
  return { ...stage, start };
}

type IdleStage = Awaited<ReturnType<typeof idleStage>>;

async function costRows(stage: IdleStage): Promise<Row[]> {
  const { east, west, north } = stage;
  const calls = () => east.store.callCount + west.store.callCount + north.store.callCount;
  const requests = () => east.to('west').requests + east.to('north').requests;
  // Real pauses add the cost of waking up with cold caches, which is most of the cost at rest.
  async function rest(seconds: number): Promise<void> {
    for (let ms = 0; ms < seconds * 1_000; ms += TICK_MS) {
      await sleep(TICK_MS);
      await stage.pass(TICK_MS);
    }
  }
  const before = { calls: calls(), requests: requests() };
  const cpuNs = await cpuNsOf(() => rest(SECONDS));
  const after = { calls: calls(), requests: requests() };
  if (east.reports.length > 0) throw east.reports[0];
  return [
    goalRow('idle: from the start until healthy', stage.start.ms * 1e6, 0),
    goalRow('idle: CPU time until healthy', stage.start.cpuNs, 0),
    goalRow("idle: calls of the sender's store until healthy", stage.start.calls, 0, 'count'),
    goalRow('idle: CPU time in a second', cpuNs / SECONDS, 20e6),
    goalRow('idle: calls of the three stores in a second', (after.calls - before.calls) / SECONDS, 200, 'count'),
    goalRow('idle: requests in a minute', ((after.requests - before.requests) * 60) / SECONDS, 120, 'count'),
  ];
}

async function failoverRows(stage: IdleStage): Promise<Row[]> {
  const { east, west } = stage;

  /** West loses a batch of each of these topics, `ageMs` after its write. No request fails, and no topic gets another write. */
  async function healingNs(topics: readonly string[], ageMs: number): Promise<number> {
    const replica = west.store.snapshot();
    for (const topic of topics) east.produce(topic, 'lost');
    const isCopied = (topic: string) => west.store.batches(topic).length === east.store.batches(topic).length;
    const copyMs = await timeUntil(stage, () => topics.every(isCopied));
    await stage.pass(Math.max(0, ageMs - copyMs));
    west.store.restore(replica);
    const ms = await timeUntil(stage, () => topics.every(isCopied));
    await stage.pass(SETTLE_MS);
    return ms * 1e6;
  }

  const everyTenth = TOPICS.filter((_, i) => i % 10 === 0);
  return [
    goalRow('failover: healing of 1,000 topics, written 10 s ago', await healingNs(everyTenth, 10_000), 15e9),
    goalRow('failover: healing of all topics, written 5 min ago', await healingNs(TOPICS, 300_000), 0),
    goalRow(
      'failover: healing of the last topic that was written, 5 min ago',
      await healingNs(['topic-5000'], 300_000),
      0,
    ),
  ];
}

/** The heap that the end of the replication frees. The stores stay. */
async function heapRow(stage: IdleStage): Promise<Row> {
  stage.east.reports.length = 0;
  const runningBytes = liveHeapBytes();
  stage.east.stop();
  await stage.pass(60_000);
  return goalRow('idle: heap', runningBytes - liveHeapBytes(), 50e6, 'bytes');
}

export async function idleRows(): Promise<Row[]> {
  const stage = await idleStage();
  return [...(await costRows(stage)), ...(await failoverRows(stage)), await heapRow(stage)];
}
