/** What a user writes to let `testBroker` run their broker. */
import { checkFunction, checkObject } from '../../modules/errors.js';
import type { Shape } from '../../modules/join-lattice/index.js';
import type { Cell } from '../../modules/layout/index.js';
import type { ClusterReplication, ClusterStore, TopicPage } from '../../replication/index.js';
import type { BackUpSetup, StepSetup } from '../steps.js';
import type { SuiteSetup } from '../suite/index.js';

/**
 * One cluster of `testBroker`: a new store with an empty topic. `Requests` is the interface through which your clusters call each
 * other. It has only asynchronous methods.
 */
export interface BrokerSetup<Requests extends object> extends SuiteSetup, StepSetup, BackUpSetup {
  /** Starts the broker and its replication, at first and after each crash. Take nothing over from the memory of the earlier one. */
  open(process: BrokerProcess<Requests>): Promise<OpenBroker<Requests>> | OpenBroker<Requests>;
  /** Makes the broker call `step` before it decodes a batch. If `step` throws, the decoding must fail with that error. */
  readonly interceptDecode?: (step: () => void) => void;
  /**
   * For a broker that reads from a replica of its store. The replica must apply no more changes, until the test calls the returned
   * function. That function ends when the replica has caught up.
   */
  readonly pauseReplica?: () => Promise<() => Promise<void> | void> | (() => Promise<void> | void);
  /**
   * For a store with `keepsTags`. From now on, the clock from which the store takes its positions differs by `ms` from the real time. The
   * test passes a negative number, and then 0.
   */
  readonly shiftClock?: (ms: number) => unknown;
  /**
   * Your 32-bit hash of a key. Its high 16 bits choose the segment, and its low 16 bits the bucket. Default: `hashKey` of
   * `isthmus/send-queue`, which is Murmur3.
   */
  readonly hashKey?: (key: string) => number;
  /**
   * How long the test waits without any progress, in real milliseconds. It waits longer for a slow store. Default: 2,000, or 20,000
   * if the broker never calls `wait`.
   */
  readonly patienceMs?: number;
}

/** What `testBroker` gives to one process of your broker. */
export interface BrokerProcess<Requests extends object> {
  /** The two other clusters, by name. Each call goes to their `requests`, through the faults of the test. A lost call rejects. */
  readonly peers: ReadonlyMap<string, Requests>;
  /** Give this to your loops, so that their pauses take no real time. Loops with their own timers work too, but more slowly. */
  readonly wait: (ms: number) => Promise<void>;
  /**
   * Give this the errors and reports of your loops. A failure shows the last one. A report of a restore or a loss that has not
   * happened fails the test. Only a report with the code `trimmed` excuses a message that `expire` has deleted.
   */
  readonly onError: (error: unknown) => void;
  /** Aborts at a crash, and at the end. */
  readonly signal: AbortSignal;
}

/** A running broker of `testBroker`. Each function may return a promise. */
export interface OpenBroker<Requests extends object> {
  /** Serves the other clusters. The test does not look into arguments or results. */
  readonly requests: Requests;
  /**
   * Stores the messages of a producer, in order. If it throws, each of them may or may not be stored. Two producers can call it at
   * the same time. A few messages have 120 kB: throw if your broker cannot store or replicate that size.
   */
  produce(messages: readonly BrokerMessage[]): unknown;
  /**
   * Returns the next batches that one subscription gets, in the order of delivery, and acknowledges them. None if it has all. Keep
   * the progress of the subscription in the store.
   */
  consume(): Promise<readonly ConsumedBatch[]> | readonly ConsumedBatch[];
  /** How much of the topic the other clusters have not confirmed, in any unit. It must be 0 when replication has caught up. */
  backlog(): Promise<number> | number;
  /**
   * Splits, merges and changes buckets, until the active segments have this shape. `applyShape` of `isthmus/core` returns that
   * layout. If it throws, the test calls it again.
   */
  reshape?(shape: Shape): unknown;
  /** Deletes what is consumed and replicated. If the setup has `backUp`, the broker must prune at no other time. */
  prune?(): unknown;
  /**
   * Acts as your retention does after a long outage: it deletes the batches that `consume` has returned, whether or not the other
   * clusters have them. It must keep all other batches. If it throws, the test calls it again.
   */
  expire?(): unknown;
  /** For a broker with several topics. `backlog`, `prune` and `expire` must then cover all topics. */
  readonly topics?: BrokerTopics;
  /** @internal Only a broker on `replicateCluster` shows its store. */
  readonly stores?: BrokerStores;
  /** @internal Only for a broker on `replicateCluster` whose store has `keepsTags`. */
  readonly regions?: BrokerRegions;
  /** Releases files, connections and locks, after the signal has aborted. It must not flush. */
  close?(): unknown;
}

/** The store of a broker, in which the test checks the life and `changes`. */
export interface BrokerStores {
  /** The topic of `produce`. */
  readonly topic: string;
  readonly first: ClusterStore<unknown>;
  /** The same store, as another process has it. */
  readonly second: ClusterStore<unknown> | undefined;
}

/** The calls for the day on which a cluster is lost. */
export interface BrokerRegions extends Pick<ClusterReplication<unknown>, 'sendCopiesOf'> {
  /** Calls `readTopic` for the topic of `produce`. Undefined without a `reader`. */
  readonly readPage: ((token: string | undefined, maxBatches: number | undefined) => Promise<MessagePage>) | undefined;
}

/** A page of `readTopic`, with the messages of its batches. */
export interface MessagePage extends Pick<TopicPage<unknown>, 'token' | 'isAtEnd' | 'gaps' | 'mayRepeat'> {
  readonly messages: readonly BrokerMessage[];
}

/** The topics beside the first one. The test chooses their names, and no fault of the store strikes these calls. */
export interface BrokerTopics {
  /** True if the replication creates a topic on the clusters that lack it. Otherwise the test creates it on each cluster. */
  readonly createsOnPeers: boolean;
  /** Does nothing if the topic exists. */
  create(topic: string): unknown;
  /** Deletes an existing topic on this cluster. The test deletes it on the other clusters too, but later. */
  delete?(topic: string): unknown;
  produce(topic: string, messages: readonly BrokerMessage[]): unknown;
  /** Returns no batch if the topic does not exist. */
  consume(topic: string): Promise<readonly ConsumedBatch[]> | readonly ConsumedBatch[];
}

/** A message of `testBroker`. */
export interface BrokerMessage {
  readonly key: string;
  readonly value: string;
}

/** One stored batch, as a consumer of `testBroker` gets it. */
export interface ConsumedBatch {
  /** The range and the buckets of the segment that holds the batch. A `Segment` of a layout has both. */
  readonly segment: Cell;
  readonly messages: readonly BrokerMessage[];
}

/** Creates the store of the named cluster, for one history of `testBroker`. */
export type BrokerFactory<Requests extends object> = (
  cluster: string,
) => Promise<BrokerSetup<Requests>> | BrokerSetup<Requests>;

/** Throws `invalidArgument`. */
export function checkSetup(setup: BrokerSetup<object>): void {
  checkObject('the result of the setup', setup);
  checkFunction('`open` of the setup', setup.open);
}

/** Throws `invalidArgument`. */
export function checkBroker(broker: OpenBroker<object>): void {
  checkObject('the result of `open`', broker);
  checkObject('`requests` of the broker', broker.requests);
  for (const name of ['produce', 'consume', 'backlog'] as const)
    checkFunction(`\`${name}\` of the broker`, broker[name]);
  if (broker.topics === undefined) return;
  checkObject('`topics` of the broker', broker.topics);
  for (const name of ['create', 'produce', 'consume'] as const) {
    checkFunction(`\`topics.${name}\` of the broker`, broker.topics[name]);
  }
}
