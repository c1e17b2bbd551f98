/** Simulates a watch on a topic's layout: a process gets the current layout, and then its updates. */
import type { Layout } from '../../../../src/modules/layout/index.js';
import { equalRanges } from '../../../../src/modules/ring/index.js';
import { Outage, type Process } from '../../../../src/testing/simulator/process.js';
import type { Topic } from './topic.js';

/**
 * Tracks which incarnation of a topic a process has seen, because the topic may be deleted and recreated unnoticed. Requests with
 * positions of the deleted topic must not reach the new topic.
 */
export class KnownTopic {
  private incarnation: number | undefined;
  private layout: Layout | undefined;

  constructor(private readonly topic: Topic) {}

  /** Records that the process has received the topic's current layout. */
  seen(): Topic {
    const { incarnation } = this.topic;
    // After a topic is recreated, the process needs one event loop turn to react to the new layout. Until then, treat its
    // requests as addressed to the deleted topic.
    setImmediate(() => {
      this.incarnation = incarnation;
    });
    this.layout = this.topic.layout;
    return this.topic;
  }

  /** False if a segment has another range or other buckets than the process knows, because the topic was recreated. */
  hasShape(segmentId: number): boolean {
    const [known, now] = [this.layout, this.topic.layout].map((layout) => layout?.segments.get(segmentId));
    if (known === undefined || now === undefined) return true;
    return equalRanges(known.range, now.range) && known.entryBucketSplits.join() === now.entryBucketSplits.join();
  }

  /**
   * Call this when a simulated process sends a request to a topic. The returned function yields true while that topic exists, and
   * false once it has been deleted and recreated.
   */
  request(): () => boolean {
    const { incarnation } = this;
    return () => this.topic.incarnation === incarnation;
  }
}

/** Yields a topic's layout and its updates until the signal aborts. Changes in quick succession yield only the latest layout. */
export function followLayout<T>(
  process: Process,
  topic: Topic,
  read: () => T,
  signal: AbortSignal,
  isSeen: () => boolean = () => true,
): AsyncIterable<T> {
  let seen: Layout | undefined;
  let end: () => void = () => undefined;
  signal.addEventListener('abort', () => end(), { once: true });
  const next = () =>
    new Promise<IteratorResult<T, undefined>>((resolve, reject) => {
      if (process.isAlive && process.host.errors.isDue()) return reject(new Outage('the layouts end with an error'));
      end = () => resolve({ done: true, value: undefined });
      if (signal.aborted) return end();
      const tell = () =>
        process.later(() => {
          if (signal.aborted) return;
          seen = topic.layout;
          resolve({ done: false, value: read() });
        });
      const wait = () => {
        topic.watchers.add(() => {
          if (!process.isAlive || signal.aborted) return;
          if (isSeen()) tell();
          else wait();
        });
      };
      if (topic.layout === seen) wait();
      else tell();
    });
  return { [Symbol.asyncIterator]: () => ({ next, return: async () => ({ done: true, value: undefined }) }) };
}
