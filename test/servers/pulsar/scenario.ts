/** Steps that tests on real clusters share: writing and reading with Pulsar's own clients, and comparing both clusters. */
import { expect } from 'vitest';
import type { RawEntry } from '../../../scripts/real-brokers/java-client.js';
import { pauseSince, type ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import type { StatusDocument } from '../../../src/pulsar/cli/status/index.js';
import { CHECK, expectOk, type Side, type Stage } from './stage.js';

/** A reader assumes that it has read all messages after this many milliseconds without a new one. */
export const QUIET_MS = 4_000;
export const FORTH = { defaults: { directions: 'a -> b' } } as const;

export interface Load {
  readonly count: number;
  readonly seed: number;
  readonly ratePerSecond?: number;
  readonly keys?: number;
  readonly batchDelayMs?: number;
  /** The name under which the Java test client records the sent messages; default `written-<topic>-<cluster>`. */
  readonly tally?: string;
}

/** Writes messages with the Java client. Returns the name under which the client records them for later comparison. */
export async function write(side: Side, topic: string, load: Load): Promise<string> {
  const { tally = `written-${topic}-${side.broker.name}`, batchDelayMs } = load;
  const batching = batchDelayMs === undefined ? {} : { batchDelayMs };
  const producer = await side.java.producer(`topic://${topic}`, {
    ...batching,
    compression: load.seed % 2 === 0 ? 'zstd' : 'lz4',
  });
  const name = `${side.broker.name}-${load.seed}`;
  const { stored, failed, error } = await producer.generate({ ...load, name, keyPrefix: side.broker.name, tally });
  expect({ stored, failed, error }).toEqual({ stored: load.count, failed: 0, error: '' });
  await producer.close();
  return tally;
}

/** Reads `count` different messages of a cluster with Pulsar's own consumer, which keeps the order of each key. */
export async function read({ java }: Pick<Stage, 'java'>, side: Side, topic: string, count: number): Promise<string> {
  const tally = `read-${topic}-${side.broker.name}-${Math.random()}`;
  const consumer = await side.java.streamConsumer(`topic://${topic}`, CHECK);
  await consumer.read({ count, tally });
  // Read until no more messages arrive, because duplicates can arrive before or after the expected messages.
  const endMs = Date.now() + 60_000;
  do await consumer.read({ quietMs: QUIET_MS, tally });
  while ((await java.tally(tally)).distinct < count && Date.now() < endMs);
  await consumer.close();
  return tally;
}

/** Asserts that both clusters have all written messages in order, and that replication has added no duplicates. */
export async function expectEqual(
  stage: Pick<Stage, 'a' | 'b' | 'java'>,
  topic: string,
  written: readonly string[],
  count: number,
  sides: readonly Side[] = [stage.a, stage.b],
): Promise<void> {
  const reads = await Promise.all(sides.map((side) => read(stage, side, topic, count)));
  for (const tally of written) {
    for (const side of reads) {
      const { missing, orderBreaks, examples } = await stage.java.compare(tally, side);
      expect({ side, missing, orderBreaks, examples: missing + orderBreaks > 0 ? examples : {} }).toEqual({
        side,
        missing: 0,
        orderBreaks: 0,
        examples: {},
      });
    }
  }
  const [left = '', ...others] = reads;
  for (const right of others) {
    const { missing, extra, orderBreaks, duplicatesLeft, duplicatesRight } = await stage.java.compare(left, right);
    expect({ missing, extra, orderBreaks }).toEqual({ missing: 0, extra: 0, orderBreaks: 0 });
    // A Pulsar 5.0.1 producer may write duplicates on a slow connection. Both clusters must have the same number of duplicates.
    expect(duplicatesRight).toBe(duplicatesLeft);
  }
  for (const tally of [...written, ...reads]) await stage.java.forget(tally);
}

/** Waits until everything is replicated. The status can be some seconds old, so the broker's statistics must agree with it. */
export async function settle(
  stage: Pick<Stage, 'a' | 'b'>,
  topic: string,
  replicator: ReplicatorProcess,
  directions: readonly (readonly ['a' | 'b', 'a' | 'b'])[] = [['a', 'b']],
): Promise<void> {
  for (const [from, to] of directions) {
    await replicator.until(`everything is read from ${from}`, (status) => isIdle(status, from), 120_000);
    const backlogs = () => backlogsOf(stage[from], topic, `isthmus.${to}`);
    const isAcknowledged = async () => [...(await backlogs())].every(([, backlog]) => backlog === 0);
    await waitFor(`everything is acknowledged on ${from}`, isAcknowledged).catch(async (error: unknown) => {
      const left = JSON.stringify({ backlogs: [...(await backlogs())], status: await replicator.status() });
      throw new Error(`${error}\n${left}\n${replicator.log.slice(-4_000)}`);
    });
  }
}

/**
 * Waits until a process has stored a number of copies since its start, so that a fault hits it while it replicates. Each kilobyte
 * counts as a copy too, because a producer that is late sends its messages in a few large batches.
 */
export async function untilCopied(replicator: ReplicatorProcess, entries = 20): Promise<void> {
  await replicator.until(`${entries} entries are copied`, ({ topics }) => {
    const all = topics.flatMap(({ directions }) => directions.map(({ counters }) => counters));
    const counts = all.map((one) =>
      Math.max(one.verbatimEntries + one.parts + one.foundStored, (one.verbatimBytes + one.rebatchedBytes) / 1_000),
    );
    return counts.reduce((sum, count) => sum + count, 0) >= entries;
  });
}

/** Waits until isthmus has created the subscriptions that the standbys lack, so that the topic has this many mirrors. */
export async function untilMirrors(replicator: ReplicatorProcess, count: number): Promise<void> {
  await replicator.until(`${count} mirrors are created`, ({ topics }) => {
    const lines = topics.flatMap(({ subscriptions }) => subscriptions);
    return lines.filter(({ state }) => state === 'mirror').length >= count;
  });
}

export const BOTH = [
  ['a', 'b'],
  ['b', 'a'],
] as const;

function isIdle({ topics }: StatusDocument, cluster: string): boolean {
  const segments = topics.flatMap(({ directions }) => directions.filter(({ from }) => from === cluster));
  const lines = segments.flatMap((direction) => direction.segments);
  const isDone = ({ state, unsettledEntries }: (typeof lines)[number]) =>
    state === 'drained' || (state === 'running' && unsettledEntries === 0);
  return lines.length > 0 && lines.every(isDone);
}

export async function backlogsOf(
  side: Pick<Side, 'admin' | 'broker'>,
  topic: string,
  subscription: string,
): Promise<ReadonlyMap<number, number>> {
  const backlogs = expectOk(await side.admin.subscriptions(topic)).get(subscription)?.backlogs;
  if (backlogs === undefined) throw new Error(`${topic} on ${side.broker.name} has no subscription ${subscription}`);
  return backlogs;
}

export async function waitFor(what: string, isSo: () => Promise<boolean> | boolean, limitMs = 120_000): Promise<void> {
  const startMs = Date.now();
  while (!(await isSo())) {
    if (Date.now() > startMs + limitMs) throw new Error(`not within ${limitMs} ms: ${what}`);
    await pauseSince(startMs);
  }
}

/** All stored entries of a cluster, in the order of segment ids. */
export async function stored(side: Side, topic: string): Promise<readonly RawEntry[]> {
  const entries: RawEntry[] = [];
  for (const segment of await segmentNames(side, topic)) entries.push(...(await side.java.raw(segment)));
  return entries;
}

/** The names `segment://...` of all segments, including sealed ones, in the order of their ids. */
export async function segmentNames(side: Side, topic: string): Promise<readonly string[]> {
  const layout = expectOk(await side.admin.scalableLayout(topic));
  const hex = (hash: number) => hash.toString(16).padStart(4, '0');
  return Array.from(
    layout.segments.values(),
    ({ segmentId, range }) => `segment://${topic}/${hex(range.start)}-${hex(range.end)}-${segmentId}`,
  );
}
