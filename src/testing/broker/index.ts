/** One property for a whole broker in any format: three of its clusters replicate to each other through random histories. */
import { checkedSeeds, searchHistories } from '../histories/search.js';
import { lackOfHook, printUnchecked, type RegisterTest } from '../suite/index.js';
import { outsideOfTest } from './outside-of-test.js';
import { searchOn } from './search.js';
import type { BrokerFactory } from './setup.js';

export {
  type ClusterBroker,
  type ClusterReader,
  type ClusterRequests,
  type DeliveredBatch,
  openClusterBroker,
} from './cluster-broker.js';
export type {
  BrokerFactory,
  BrokerMessage,
  BrokerProcess,
  BrokerSetup,
  BrokerTopics,
  ConsumedBatch,
  OpenBroker,
} from './setup.js';

/** The options of `testBroker`. */
export interface BrokerTestOptions {
  /** The number of histories, or a list of their seeds. Default: 30. */
  readonly seeds?: number | readonly number[];
}

export const DEFAULT_SEEDS = 30;
/** One of so many seeds also loses a cluster. The first seed always does, so the seed of a failure gives its history again. */
const SEEDS_PER_LOSS = 3;

const DUTIES: Readonly<Record<string, string>> = {
  reshape: 'splits, merges and buckets',
  expire: 'batches that retention deletes before their copy',
  topics: 'several topics',
  deleteTopic: 'topics that are deleted and created again',
  interceptDecode: 'batches that cannot be opened',
  pauseReplica: 'reads from a replica that lags',
  life: 'the life of the store: it has none, so a running copy of it, or a restore with a clock that is behind, can lose messages',
  secondStore: 'that all processes on one store name the same life',
  keepsTags: 'consumers that move to another cluster, and the survivors of a lost cluster',
  reader: 'consumers that move with `readTopic`',
  shiftClock: 'that a new segment begins after its parents when the clock has gone back',
};

/**
 * Registers the test of a whole broker in any format, with the loop of isthmus or with its own sender. Three clusters take writes,
 * change their layouts, prune and crash, while requests between them are lost, late and repeated. Each consumer must get each
 * message once, in the order of its key, and in its segment and bucket. No copy may travel on, and no backlog may stay. A failure
 * is shrunk to a few steps. If the store of a broker on `replicateCluster` names its life or its changes, the test checks those too.
 * If it has `keepsTags`, a consumer also moves among the clusters, and a cluster is lost and rebuilt.
 *
 * `setup` creates the store of the named cluster, anew for each history. The tutorial's broker in memory needs just under a
 * minute. Give the test a timeout of five minutes, or more for a store on a server. Throws `invalidArgument` for invalid seeds.
 *
 * @example
 * ```ts
 * type Store = Map<string, string>;
 * function test<Requests extends object>(start: (store: Store, process: BrokerProcess<Requests>) => OpenBroker<Requests>) {
 *   testBroker<Requests>(() => {
 *     const store: Store = new Map();
 *     return { open: (process) => start(store, process) };
 *   }, it);
 * }
 * ```
 */
export function testBroker<Requests extends object>(
  setup: BrokerFactory<Requests>,
  test: RegisterTest,
  options: BrokerTestOptions = {},
): void {
  const seeds = checkedSeeds(options.seeds ?? DEFAULT_SEEDS);
  const run = outsideOfTest(async () => {
    const { search, lossSearch, lacking } = await searchOn(setup);
    await searchHistories(search, seeds);
    const lossSeeds = seeds.filter((_, i) => i % SEEDS_PER_LOSS === 0);
    if (lossSearch !== undefined) await searchHistories(lossSearch, lossSeeds);
    printUnchecked(
      'Broker',
      lacking.map((hook) => lackOfHook(hook, DUTIES[hook])),
    );
  });
  test('Broker: through all faults, each message arrives once, in order, and in its segment and bucket', run);
}
