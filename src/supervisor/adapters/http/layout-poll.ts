/** Waits for new layouts of all topics of another cluster with one long poll. */
import { after, sharedAbortController, systemClock } from '../../../platform/index.js';
import { formatWatch, MAX_HEADER_BYTES, MAX_WATCHED, WAIT_MS, type WatchedTopic } from './copy-messages.js';
import type { HttpLink } from './http-link.js';

/**
 * The receiver reads all topics at the start of a poll. So polls get longer with the number of topics, and so does the pause before
 * a poll, in which more topics can join. Both are in milliseconds.
 */
const PER_TOPIC_MS = { wait: 25, pause: 1 };
const MAX_PAUSE_MS = 1_000;

interface Waiter {
  readonly watched: WatchedTopic;
  /** Ends the wait. Without an argument, the layout may have changed. */
  readonly end: (failure?: { readonly error: unknown }) => void;
}

export class LayoutPoll {
  private readonly waiters = new Set<Waiter>();
  private polling: AbortController | undefined;
  private cancelStart: (() => void) | undefined;

  constructor(private readonly link: HttpLink) {}

  /** Resolves when the layout of a topic may have another tag. Rejects when the signal aborts, or if the request fails. */
  changed(topic: string, tag: string, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const abort = () => end({ error: signal.reason });
      const end: Waiter['end'] = (failure) => {
        signal.removeEventListener('abort', abort);
        if (this.waiters.delete(waiter) && this.waiters.size === 0) this.stop();
        if (failure === undefined) resolve();
        else reject(failure.error);
      };
      const waiter: Waiter = { watched: [topic, tag], end };
      signal.addEventListener('abort', abort);
      this.waiters.add(waiter);
      this.startSoon();
    });
  }

  private stop(): void {
    this.polling?.abort();
    this.cancelStart?.();
    this.cancelStart = undefined;
  }

  private startSoon(): void {
    if (this.waiters.size === 0) return;
    this.cancelStart ??= after(
      systemClock,
      Math.min(MAX_PAUSE_MS, (this.waiters.size - 1) * PER_TOPIC_MS.pause),
      () => {
        this.stop();
        this.polling = sharedAbortController();
        for (const group of groupsOf(this.waiters)) void this.poll(group, this.polling.signal);
      },
    );
  }

  private async poll(group: readonly Waiter[], signal: AbortSignal): Promise<void> {
    const waitMs = Math.min(WAIT_MS.most, Math.max(WAIT_MS.least, group.length * PER_TOPIC_MS.wait));
    try {
      const changed = await this.link.post(
        formatWatch(
          group.map(({ watched }) => watched),
          waitMs,
        ),
        signal,
        waitMs,
      );
      if (!Array.isArray(changed)) throw new Error('the answer is not a list of changed topics');
      for (const index of changed) group[Number(index)]?.end();
    } catch (error) {
      if (!signal.aborted) for (const { end } of group) end({ error });
    }
    if (!signal.aborted) this.startSoon();
  }
}

/** Divides the topics among as few requests as the receiver accepts. */
function groupsOf(waiters: Iterable<Waiter>): Waiter[][] {
  const groups: Waiter[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const waiter of waiters) {
    if (bytes > MAX_HEADER_BYTES / 2 || groups.at(-1)?.length === MAX_WATCHED) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)?.push(waiter);
    bytes += Buffer.byteLength(JSON.stringify(waiter.watched));
  }
  return groups;
}
