/** A broker in memory, which stands for the host's broker in a first program. */
import { checkFunction, checkList, checkObject, IsthmusError, refuseArgument, show } from '../../../modules/errors.js';
import { createLayout, type Layout } from '../../../modules/layout/index.js';
import { planParts } from '../../../modules/re-batcher/index.js';
import { FULL_RANGE } from '../../../modules/ring/index.js';
import { createTopic } from '../generations/index.js';
import type { ClusterFormat, Now } from '../options.js';
import type { ClusterStore } from '../store.js';
import {
  decode,
  encode,
  type HashedMemoryMessage,
  MEMORY_FORMAT,
  type MemoryBatch,
  type MemoryMessage,
} from './format.js';
import { StoreInMemory } from './store.js';
import type { TopicInMemory } from './topic.js';

/** The options of a `MemoryBroker`. */
export interface MemoryBrokerOptions {
  /** Batches get their positions from it, segments their creation time, and the store its life. */
  readonly now: Now;
}

/** The options of a new topic of a `MemoryBroker`. */
export interface MemoryBrokerTopicOptions {
  /** The number of segments, each with an equal share of the key hashes. Default 1. */
  readonly segments?: number | undefined;
}

/** A stored message of a `MemoryBroker`. */
export interface MemoryDelivery extends MemoryMessage {
  readonly segmentId: number;
}

/**
 * The broker of one cluster in memory, for first programs and small tests. Give its `store` and its `format` to `replicateCluster`.
 * Its topics can split and merge. It cannot delete a topic, and keeps each batch until `pruneSegments` removes its segment.
 */
export class MemoryBroker {
  /** The `format` for `replicateCluster`. A batch is a list of messages. */
  static readonly format: ClusterFormat<MemoryBatch, HashedMemoryMessage> = MEMORY_FORMAT;

  readonly #store: StoreInMemory;
  readonly #now: Now;

  /** Throws `invalidArgument` without `now`. */
  constructor(options: MemoryBrokerOptions) {
    checkObject('options', options);
    checkFunction('options.now', options.now);
    this.#now = options.now;
    this.#store = new StoreInMemory(options.now);
  }

  /** The store for `replicateCluster` or `createReceiver`. */
  get store(): ClusterStore<MemoryBatch> {
    return this.#store;
  }

  /** Does nothing if the topic exists, because a peer may have created it. */
  async createTopic(name: string, options: MemoryBrokerTopicOptions = {}): Promise<void> {
    checkObject('options', options);
    const layout = createLayout({ segments: options.segments ?? 1, buckets: 1, nowMs: this.#now() });
    await createTopic(this.#store, name, layout);
  }

  /** Stores each message in the segment of its key. Rejects with `invalidArgument` for a missing topic or an invalid message. */
  async produce(name: string, messages: readonly MemoryMessage[]): Promise<void> {
    checkMessages(messages);
    const hashed = decode(messages);
    await this.#store.transaction(name, async (topic) => {
      const parts = planParts(hashed, FULL_RANGE, { cluster: 'memory', active: existingLayout(name, topic).active });
      for (const part of parts) topic.add(part.segmentId, [encode(part.messages)]);
    });
  }

  /** Returns all messages of a topic, each key in order. Throws `invalidArgument` for a missing topic. */
  messages(name: string): MemoryDelivery[] {
    const topic = this.#store.committed(name);
    // A layout lists parents before their children.
    return [...existingLayout(name, topic).segments.keys()].flatMap((segmentId) =>
      topic.batchesOf(segmentId).flatMap(({ data }) => data.map(({ key, value }) => ({ segmentId, key, value }))),
    );
  }
}

function existingLayout(name: string, { layout }: TopicInMemory): Layout {
  if (layout !== undefined) return layout;
  throw new IsthmusError('invalidArgument', `the topic ${show(name)} does not exist: call createTopic first`);
}

function checkMessages(messages: readonly MemoryMessage[]): void {
  checkList('messages', messages);
  for (const [i, message] of messages.entries()) {
    checkObject(`messages[${i}]`, message);
    for (const field of ['key', 'value'] as const) {
      if (typeof message[field] !== 'string') refuseArgument(`messages[${i}].${field}`, message[field], 'a string');
    }
  }
}
