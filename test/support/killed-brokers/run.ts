/**
 * Runs two clusters as processes that produce and replicate to each other. Meanwhile it splits segments on both, and ends the
 * processes with `kill -9`. A consumer on each cluster checks every message as it arrives.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BrokerTopic, Consumer } from 'isthmus/adapters/storage';
import { expect, vi } from 'vitest';
import { freePort } from '../../../scripts/free-ports.js';
import { bundle } from '../bundle.js';
import { BATCH, brokerOf, KEYS, type ProcessSettings, TOPIC } from './common.js';

export interface KillRun {
  /** See `ClusterSettings.place`. */
  readonly place: string;
  readonly processesPerCluster: number;
  readonly messages: number;
  readonly kills: number;
}

const PATIENCE = { timeout: 200_000, interval: 20 };

class BrokerProcess {
  isLeader = false;
  private child: ChildProcess | undefined;

  constructor(
    private readonly script: string,
    private readonly settings: ProcessSettings,
  ) {}

  async start(): Promise<void> {
    const child = fork(this.script, [JSON.stringify(this.settings)], { execArgv: [] });
    this.child = child;
    await new Promise((resolve, reject) => {
      child.once('exit', (code) => reject(new Error(`a process has ended with code ${code} at its start`)));
      child.on('message', (message) => {
        if (message === 'ready') resolve(undefined);
        else this.isLeader = message === 'leading';
      });
    });
  }

  allow(batches: number): void {
    this.child?.send(batches);
  }

  /** Returns false if the process had ended by itself. */
  async kill(): Promise<boolean> {
    if (!this.child?.kill('SIGKILL')) return false;
    await once(this.child, 'exit');
    this.isLeader = false;
    return true;
  }
}

/** Expects the numbers of each producer and key without a gap, so it notices a lost, doubled or overtaken message. */
class Checker {
  received = 0;
  readonly faults: string[] = [];
  private readonly next = new Map<string, number>();

  async follow(consumer: Consumer, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const { messages, acknowledge } = await consumer.receive(signal);
      for (const { producerName, partitionKey, payload } of messages) {
        const [line, number] = [`${partitionKey} of ${producerName}`, Number(Buffer.from(payload))];
        const expected = this.next.get(line) ?? number % KEYS;
        if (number !== expected) this.faults.push(`${line}: expected ${expected}, got ${number}`);
        this.next.set(line, number + KEYS);
      }
      this.received += messages.length;
      await acknowledge();
    }
  }
}

export async function runKilledBrokers({ place, processesPerCluster, messages, kills }: KillRun): Promise<void> {
  const script = await bundle(new URL('process.ts', import.meta.url));
  const ending = new AbortController();
  const ports = await Promise.all([0, 1].map(() => Promise.all(Array.from({ length: processesPerCluster }, freePort))));
  const clusters = await Promise.all(
    [
      { name: 'east', peer: 'west', place },
      { name: 'west', peer: 'east', place },
    ].map(async (cluster, i) => {
      const { broker, storage } = await brokerOf(cluster);
      const topic = await broker.createTopic(TOPIC, { segments: 1 + i });
      const consumer = await topic.subscribe('check');
      const checker = new Checker();
      const following = checker.follow(consumer, ending.signal).catch((error: unknown) => {
        if (!ending.signal.aborted) checker.faults.push(String(error));
      });
      const processes = (ports[i] ?? []).map(
        (port) =>
          new BrokerProcess(script, {
            cluster,
            producerName: `${cluster.name} ${port}`,
            port,
            peerPorts: ports[1 - i] ?? [],
          }),
      );
      return { ...cluster, storage, topic, consumer, checker, following, processes };
    }),
  );
  const all = clusters.flatMap(({ processes }) => processes);
  const arrived = (count: number) =>
    vi.waitFor(() => {
      for (const { checker } of clusters)
        if (checker.faults.length === 0) expect(checker.received).toBeGreaterThanOrEqual(count);
    }, PATIENCE);
  const batchesAt = (round: number) => Math.floor(((messages / BATCH / all.length) * round) / (kills + 1));
  try {
    await Promise.all(all.map((one) => one.start()));
    let killedLeaders = 0;
    for (let round = 1; round <= kills; round++) {
      // Replication must have caught up every few rounds, so that the next kills hit it while it is busy.
      if (round % 4 === 0) await arrived(batchesAt(round - 1) * BATCH * all.length);
      const { topic, processes } = clusters[round % 2] as (typeof clusters)[number];
      for (const one of all) one.allow(batchesAt(round));
      if (round % 5 < 2) await splitWidest(topic);
      await sleep(Math.random() * 300);
      const victim =
        processes.find(({ isLeader }) => isLeader === (round % 3 !== 0)) ?? (processes[0] as BrokerProcess);
      killedLeaders += Number(victim.isLeader);
      expect(await victim.kill(), 'a process has ended by itself').toBe(true);
      await victim.start();
      victim.allow(batchesAt(round));
    }
    for (const one of all) one.allow(batchesAt(kills + 1));
    await arrived(messages);
    for (const { name, peer, topic, consumer, checker } of clusters) {
      expect(checker.faults.slice(0, 10)).toEqual([]);
      // Only when nothing is left to replicate can no second copy arrive any more.
      await vi.waitFor(async () => {
        const { segments, active } = await topic.loadLayout();
        expect(segments.size, 'sealed segments are pruned').toBe(active.length);
        for (const segmentId of segments.keys()) expect(await topic.source(peer).backlog(segmentId)).toBe(0);
        expect(await consumer.backlog()).toBe(0);
      }, PATIENCE);
      console.log(`${name}: ${checker.received} messages, ${(await topic.loadLayout()).active.length} segments`);
    }
    console.log(`${kills} kills, ${killedLeaders} of them of a leader`);
    for (const { checker } of clusters) expect([checker.received, checker.faults]).toEqual([messages, []]);
  } finally {
    ending.abort();
    await Promise.all([...all.map((one) => one.kill()), ...clusters.map(({ following }) => following)]);
    await Promise.all(clusters.map(({ storage }) => storage.close?.()));
  }
}

/** A controller may replace the segment first, so this tries again. */
function splitWidest(topic: BrokerTopic): Promise<void> {
  return vi.waitFor(async () => {
    const { active } = await topic.loadLayout();
    const [widest] = active.toSorted((a, b) => b.range.end - b.range.start - (a.range.end - a.range.start));
    await topic.split(widest?.segmentId ?? 0);
  }, PATIENCE);
}
