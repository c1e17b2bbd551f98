/**
 * Tells a store that cannot write, such as a replica or a full disk, from a batch that it cannot take. Otherwise the sender would name good
 * batches as blocked, and an operator could skip them. It calls the store only after a job with copies has failed.
 */
import { inTransaction, readFacts } from '../records.js';
import type { ClusterStore } from '../store.js';
import { type Failed, failed, unwritable } from '../wire/index.js';

const KEY = 'write-check';
/** A probe tries so many topics beside the one that has failed. Each probe takes other topics, because a whole shard can fail. */
const OTHER_TOPICS = 8;

export class WriteCheck<Data> {
  /** The last topic that could be read but not written, until a probe has written to any topic. */
  #suspect: string | undefined;
  #probes = 0;

  constructor(private readonly store: ClusterStore<Data>) {}

  /** Returns the answer for a job with copies that has failed. */
  async explain(name: string, cause: unknown): Promise<Failed> {
    if (await succeeds(this.#write(name))) return failed(cause);
    if (await succeeds(this.#read(name))) this.#suspect = name;
    return unwritable(cause);
  }

  /** Rejects if a topic has refused a write, and no other topic takes one. */
  async checkStore(): Promise<void> {
    const suspect = this.#suspect;
    if (suspect === undefined) return;
    const names = new Set([suspect, ...sampleOf(await this.store.listTopics(), this.#probes++)]);
    await Promise.any(Array.from(names, (name) => this.#write(name))).catch(({ errors }: AggregateError) => {
      throw errors[0];
    });
    this.#suspect = undefined;
  }

  /** Leaves the topic as it was. */
  #write(name: string): Promise<void> {
    return inTransaction(this.store, name, async (topic) => {
      if (!(await readFacts(topic)).exists) return;
      await topic.put(KEY, '{}');
      await topic.remove(KEY);
    });
  }

  async #read(name: string): Promise<void> {
    await readFacts(this.store.topic(name));
  }
}

function succeeds(call: Promise<void>): Promise<boolean> {
  return call.then(
    () => true,
    () => false,
  );
}

/** The names are spread over the whole list. */
function sampleOf(names: readonly string[], round: number): string[] {
  const step = Math.ceil(names.length / OTHER_TOPICS);
  return names.filter((_, index) => index % step === round % step);
}
