/** Three clusters of two nodes replicate to each other while all take writes. They go through a kill, a deploy and a failover. */
import { expect } from 'vitest';
import { LEAST_PATIENCE_MS } from '../../../../src/replication/cluster/link/index.js';
import { judge, NO_FAULTS } from '../three-brokers/judge.js';
import { type Cluster, NAMES, startClusters } from './clusters.js';
import type { Report } from './node.js';
import type { TimedWrite } from './producers.js';
import { overtaken, type StoredMessage, storedOn } from './stored.js';

export interface Size {
  readonly topics: number;
  /** How many steady writes each cluster acknowledges in one step. */
  readonly writesPerStep: number;
}

const PATIENCE = { timeout: 180_000, interval: 500 };
const CALM_TRIES = 4;

export async function runTwoNodes(size: Size): Promise<void> {
  const run = new Run(await startClusters(), size);
  const [east, west, north] = run.clusters;
  const replica = await west.server.startReplica();

  logStep('1. All clusters create the same topics at the same time.');
  await Promise.all(run.clusters.map(({ producers }) => producers.call('writeOnce', run.topics)));
  await run.expectEachBatchOnceAtRest();

  logStep('2. A node of east dies, and stays away until the other node has sent all topics.');
  await run.whileWriting(async () => {
    await east.nodes[0].end('SIGKILL');
    const killedAtMs = Date.now();
    await east.producers.call('writeOnce', run.topics);
    const writtenAfterMs = Date.now() - killedAtMs;
    await run.untilEverywhere(({ origin, startedAtMs }) => origin === 'east' && startedAtMs >= killedAtMs);
    const flowedAfterMs = Date.now() - killedAtMs;
    console.log(
      `after the kill, each topic had a write within ${writtenAfterMs} ms, and its copies within ${flowedAfterMs} ms`,
    );
    await east.nodes[0].start();
  });

  logStep('3. Each node of north is replaced in turn.');
  await run.whileWriting(async () => {
    for (const node of north.nodes) {
      expect(await node.end('SIGTERM'), 'the exit code of a node that has stopped').toBe(0);
      await run.untilWritten();
      await node.start();
      await run.untilShared(north);
    }
  });

  // No node restarts, so each node must notice the failover by itself.
  logStep('4. The replica of west misses messages of all clusters, and then takes over.');
  await replica.stopStreaming();
  await Promise.all(run.clusters.map(({ producers }) => producers.call('writeOnce', run.topics)));
  await run.untilEverywhere(() => true);
  let kept = new Set<string>();
  let movedAtMs = 0;
  await run.whileWriting(async () => {
    await replica.takeOver();
    kept = new Set((await storedOn('west', replica.url)).map(({ data }) => data));
    movedAtMs = Date.now();
    west.moveTo?.(replica.url);
  });
  const lost = run.produced.filter(({ data, startedAtMs }) => startedAtMs < movedAtMs && !kept.has(data));
  expect(new Set(lost.map(({ origin }) => origin))).toEqual(new Set(NAMES));
  run.dropped = new Set(lost.filter(({ origin }) => origin === 'west').map(({ data }) => data));
  await run.untilEverywhere(() => true);

  logStep('5. All clusters come to rest.');
  await run.expectEachBatchOnceAtRest();
  await run.expectNoFaults();
  console.log(`${run.produced.length} writes to ${size.topics} topics; the replica had missed ${lost.length}`);
}

class Run {
  readonly topics: readonly string[];
  readonly produced: TimedWrite[] = [];
  /** The messages that the failover has taken from their own cluster. */
  dropped: ReadonlySet<string> = new Set();

  constructor(
    readonly clusters: readonly [Cluster, Cluster, Cluster],
    private readonly size: Size,
  ) {
    this.topics = Array.from({ length: size.topics }, (_, i) => `topic-${i}`);
  }

  /** Each cluster acknowledges steady writes before the event and after it, and its producers go on in between. */
  async whileWriting(event?: () => Promise<void>): Promise<void> {
    await Promise.all(this.clusters.map(({ producers }) => producers.call('start', this.topics)));
    await this.untilWritten();
    await event?.();
    await this.untilWritten();
    await Promise.all(this.clusters.map(({ producers }) => producers.call('stop')));
    await this.#takeWrites();
  }

  async untilWritten(): Promise<void> {
    const sinceMs = Date.now();
    const fewestWrites = async () => {
      await this.#takeWrites();
      const writes = this.produced.filter((write) => write.isAcknowledged && write.startedAtMs >= sinceMs);
      return Math.min(...NAMES.map((name) => writes.filter(({ origin }) => origin === name).length));
    };
    await expect.poll(fewestWrites, { ...PATIENCE, interval: 100 }).toBeGreaterThanOrEqual(this.size.writesPerStep);
  }

  /** Waits until each cluster has the chosen writes that were acknowledged before this call, and have survived. */
  async untilEverywhere(isChosen: (write: TimedWrite) => boolean): Promise<void> {
    await this.#takeWrites();
    const awaited = this.produced.filter((one) => one.isAcknowledged && !this.dropped.has(one.data) && isChosen(one));
    for (const { name, databaseUrl } of this.clusters) {
      let lacking = awaited;
      const missing = async () => {
        const sinceMs = lacking.reduce((earliest, { startedAtMs }) => Math.min(earliest, startedAtMs), Date.now());
        const stored = new Set((await storedOn(name, databaseUrl, sinceMs - 1)).map(({ data }) => data));
        lacking = lacking.filter(({ data }) => !stored.has(data));
        return lacking.slice(0, 5);
      };
      await expect.poll(missing, { ...PATIENCE, message: `the messages that ${name} lacks` }).toEqual([]);
    }
  }

  /** Waits until the nodes have divided the topics, and each node sends a fair part. */
  async untilShared({ name, nodes }: Cluster): Promise<void> {
    const shares = async () => {
      const statuses = await Promise.all(nodes.map((node) => node.call('status')));
      const counts = statuses.map(({ peers }) => sum(Object.values(peers[0]?.topics ?? {})));
      return { all: sum(counts), isFair: counts.every((count) => count >= this.size.topics / 4) };
    };
    const expected = { all: this.size.topics, isFair: true };
    await expect.poll(shares, { ...PATIENCE, message: `the shares of ${name}` }).toEqual(expected);
  }

  /**
   * In a calm phase, each write crosses each link once, and each node both sends and receives. A sender must repeat a request that seems
   * to hang. So a phase in which a busy machine has held one up for that long is not calm, and is tried again. The last try always counts.
   */
  async expectEachBatchOnceAtRest(tries = CALM_TRIES): Promise<void> {
    await this.#untilAtRest();
    const [writesBefore, crossingsBefore] = [this.produced.length, this.clusters.map(crossingsOf)];
    await this.whileWriting();
    await this.#untilAtRest();

    const all = this.clusters.flatMap(({ balancer }, i) => balancer.crossings.slice(crossingsBefore[i]));
    const longestMs = Math.max(...all.map(({ waitedMs = 0 }) => waitedMs));
    console.log(`the slowest response took ${Math.round(longestMs)} ms`);
    if (longestMs >= LEAST_PATIENCE_MS && tries > 1) return this.expectEachBatchOnceAtRest(tries - 1);

    const writes = this.produced.slice(writesBefore);
    expect(writes.filter(({ isAcknowledged }) => !isAcknowledged)).toEqual([]);
    for (const [i, { name, balancer }] of this.clusters.entries()) {
      const crossings = balancer.crossings.slice(crossingsBefore[i]);
      const expected = writes.filter(({ origin }) => origin !== name).map(({ data }) => data);
      expect(crossings.map(({ data }) => data).sort(), `the batches sent to ${name}`).toEqual(expected.sort());
      expect(new Set(crossings.map(({ sender }) => sender)).size, `the nodes that send to ${name}`).toBe(4);
      expect(new Set(crossings.map(({ receiver }) => receiver)).size, `the nodes of ${name} that receive`).toBe(2);
    }
  }

  /** Call it at rest, because only then can no second copy arrive any more. */
  async expectNoFaults(): Promise<void> {
    const stored = await this.#stored();
    const dropped = [...this.dropped].map((data) => ({ data }));
    const evidence = { clusters: NAMES, stored, produced: this.produced, dropped };
    expect(await judge(this.clusters[0].databaseUrl, evidence)).toEqual(NO_FAULTS);
    const acknowledged = new Set(this.produced.filter((one) => one.isAcknowledged).map(({ data }) => data));
    expect(overtaken(stored.filter(({ data }) => acknowledged.has(data))).slice(0, 5)).toEqual([]);

    const reports = this.clusters.flatMap(({ nodes }) => nodes.flatMap((node) => node.reports));
    expect(reports.filter((report) => !isExplained(report)).slice(0, 5)).toEqual([]);
    expect(reports.map(({ code }) => code)).toContain('restored');
  }

  /** It does not call `untilAllCopied`, because a node would then send the topics of the other node too. */
  async #untilAtRest(): Promise<void> {
    await this.untilEverywhere(() => true);
    for (const cluster of this.clusters) {
      await this.untilShared(cluster);
      for (const node of cluster.nodes) {
        // The failover keeps west unhealthy for 15 minutes. Only west may report it.
        const problems = async () =>
          (await node.call('status')).problems.filter((text) => !text.includes('sourceRestored'));
        await expect.poll(problems, { ...PATIENCE, message: `the problems of ${cluster.name}` }).toEqual([]);
      }
    }
  }

  async #takeWrites(): Promise<void> {
    for (const { producers } of this.clusters) this.produced.push(...(await producers.call('takeWrites')));
  }

  async #stored(): Promise<StoredMessage[]> {
    return (await Promise.all(this.clusters.map(({ name, databaseUrl }) => storedOn(name, databaseUrl)))).flat();
  }
}

const logStep = (text: string) => console.log(`${new Date().toISOString()} ${text}`);
const sum = (counts: readonly number[]) => counts.reduce((total, count) => total + count, 0);
const crossingsOf = ({ balancer }: Cluster) => balancer.crossings.length;

function isExplained({ cluster, code, peer }: Report): boolean {
  if (code === 'restored') return peer === 'west';
  if (code === 'sourceRestored') return cluster === 'west';
  return code === 'callFailed' || code === 'unreachable';
}
