/** Gives each offer of a topic to the queue of its segment, and starts the transactions of all queues together. */

import type { SpanOffer } from '../contract/span.js';
import type { TopicDestination } from '../contract/topic.js';
import type { Stored } from '../running/answers.js';
import type { ForwardingRun } from '../running/forwarding-run.js';
import { SegmentQueue, type WriteLimit } from './segment-queue.js';

export class Transactions<Item, Whole extends Iterable<Item>> {
  readonly #queues = new Map<number, SegmentQueue<Item, Whole>>();
  /** The queues that have changed. While there are some, a task waits to start their transactions. */
  readonly #due = new Set<SegmentQueue<Item, Whole>>();

  constructor(
    private readonly run: ForwardingRun,
    private readonly destination: TopicDestination<Item, Whole>,
    private readonly limit: WriteLimit,
  ) {}

  store(offer: SpanOffer<Item, Whole>, bytes: number, sender: ForwardingRun, readBytes = bytes): Promise<Stored> {
    const queue = this.#queueOf(offer.segmentId);
    this.#schedule(queue);
    return queue.add(offer, bytes, sender, readBytes);
  }

  awaitRetry(segmentId: number, failures: number, sender: ForwardingRun): Promise<void> {
    return this.#queueOf(segmentId).awaitRetry(sender, failures);
  }

  /** Frees the waiting offers of shards that have left or stopped. Their segment may hang, and never take them. */
  dropAbandoned(): void {
    for (const queue of this.#queues.values()) queue.dropAbandoned();
  }

  #queueOf(segmentId: number): SegmentQueue<Item, Whole> {
    const known = this.#queues.get(segmentId);
    if (known !== undefined) return known;
    const queue = new SegmentQueue(this.run, this.destination, segmentId, this.limit, (): void =>
      this.#schedule(queue),
    );
    this.#queues.set(segmentId, queue);
    return queue;
  }

  #schedule(queue: SegmentQueue<Item, Whole>): void {
    const isScheduled = this.#due.size > 0;
    this.#due.add(queue);
    if (isScheduled) return;
    this.run.start(async () => {
      // One fetch or one tick brings the offers of many sources. They all arrive before the shortest timer fires.
      await this.run.host.wait(0);
      let due = [...this.#due];
      this.#due.clear();
      // The segments take turns. On a shared link, the transactions of one segment are then further apart, and rarely overtake each other.
      while (due.length > 0) due = due.filter((one) => one.startTransaction());
    });
  }
}
