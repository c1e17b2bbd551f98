/** The batches and tags that the checks of tags append. The test cannot encode a batch, so it takes one that a producer has written. */
import type { SourcePosition } from '../../modules/dedup-keys/index.js';
import type { Layout, Segment } from '../../modules/layout/index.js';
import { contains, hashKey, segmentHash } from '../../modules/ring/index.js';
import { layoutOf, readFacts } from '../../replication/internal.js';
import { BrokenInvariant } from '../histories/broken-invariant.js';
import type { BrokerCluster } from './cluster.js';
import { batchesOf, withStores } from './store-reads.js';

/** A batch with one message, which therefore fits each segment of its key. */
export interface Sample {
  readonly key: string;
  /** The segment hash of the key. */
  readonly hash: number;
  readonly data: unknown;
  readonly segmentId: number;
  readonly position: SourcePosition;
}

/** A tag names at most so many earlier copies. */
const MOST_STEPS = 64;

export function segmentHashOn({ setup }: BrokerCluster, key: string): number {
  return segmentHash((setup.hashKey ?? hashKey)(key));
}

export function segmentAt({ active }: Layout, hash: number): Segment {
  return active.find(({ range }) => contains(range, hash)) as Segment;
}

export async function writeSample(cluster: BrokerCluster, key: string): Promise<Sample> {
  const hash = segmentHashOn(cluster, key);
  await cluster.produce([key]);
  await cluster.finishCalls();
  return withStores(cluster, async ({ first, topic }) => {
    const reads = first.topic(topic);
    const { segmentId } = segmentAt(layoutOf(await readFacts(reads)), hash);
    let sample: Sample | undefined;
    for await (const { data, position, isCopy } of batchesOf(reads, segmentId)) {
      if (!isCopy) sample = { key, hash, data, segmentId, position };
    }
    if (sample !== undefined) return sample;
    const found = `a producer has written the key ${key}, but \`read\` returns no such batch from segment ${segmentId}`;
    throw new BrokenInvariant([`placement: ${found}`, cluster.lastError ?? []].flat().join('; '));
  });
}

/** The tags of consecutive copies. */
export function shortTags(origin: string, firstEntry: number, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${origin},1x2y3z,,myt0a1b2.${(firstEntry + i).toString(36)}`);
}

/** The tag of a copy after a merge of many segments. It has each kind of character that a tag can have. */
export function longTag(origin: string): string {
  const steps = Array.from({ length: MOST_STEPS }, (_, i) => {
    const start = i * 1024 + 1;
    return `${start.toString(36)}-${(start + 1000).toString(36)}:1a2b3c.${i.toString(36)}.pa7`;
  });
  return `>${origin}%20EU_1!~*'(),1x2y3z,,myt0a1b3.0,${steps.join(',')}`;
}
