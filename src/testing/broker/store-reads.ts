/** How the checks of a life, of tags and of `changes` read the store of a running broker. */
import { comparePositions, formatSourcePosition, type SourcePosition } from '../../modules/dedup-keys/index.js';
import type { TopicFacts, TopicReads } from '../../replication/index.js';
import { layoutOf } from '../../replication/internal.js';
import type { BrokerCluster } from './cluster.js';
import type { BrokerStores } from './setup.js';

const LIMIT = { maxBatches: 256, maxBytes: 1_000_000 };

export function storesOf({ stores, name }: BrokerCluster): BrokerStores {
  if (stores === undefined) throw new Error(`${name} is not open`);
  return stores;
}

/** No fault strikes the statements of `work`. */
export function withStores<Result>(
  cluster: BrokerCluster,
  work: (stores: BrokerStores) => Promise<Result>,
): Promise<Result> {
  const stores = storesOf(cluster);
  return cluster.spared('store', () => work(stores));
}

/** The life of each batch that is no copy, by its segment and position. */
export async function localBatchesOf(
  topic: TopicReads<unknown>,
  facts: TopicFacts,
): Promise<Map<string, string | undefined>> {
  const batches = new Map<string, string | undefined>();
  for (const segmentId of layoutOf(facts).segments.keys()) {
    for await (const { position, isCopy, life } of batchesOf(topic, segmentId)) {
      if (!isCopy) batches.set(`batch ${formatSourcePosition(position)} of segment ${segmentId}`, life ?? undefined);
    }
  }
  return batches;
}

export async function* batchesOf(topic: TopicReads<unknown>, segmentId: number, start?: SourcePosition, limit = LIMIT) {
  for (let after = start; ;) {
    const { batches } = await topic.read(segmentId, after, limit);
    const last = batches.at(-1)?.position;
    // A `read` that ignores `after` must not hang the test.
    if (last === undefined || (after !== undefined && comparePositions(last, after) <= 0)) return;
    yield* batches;
    after = last;
  }
}
