/** Watches a classic topic. Brokers do not announce new partitions or a deletion, so the topic is polled. */
import type { Layout } from '../../../modules/layout/index.js';
import { orAborted, sharedAbortController, sleepOrAbort, systemClock } from '../../../platform/index.js';
import type { LayoutReader } from '../../../supervisor/ports/index.js';
import { PollTurns, type PulsarAdmin } from '../admin/index.js';

/** Pulsar's own clients look for new partitions once a minute. */
const POLL_MS = 20_000;
const POLLS = new PollTurns(POLL_MS);

/** The layout never changes. If the topic gets another one, or is deleted, `onChanged` is called, and all calls reject. */
export class ClassicLayouts implements LayoutReader {
  /** Why the last poll has failed. */
  trouble: string | undefined;
  private change: string | undefined;
  private asking: Promise<Layout> | undefined;
  private readonly closing = sharedAbortController();

  constructor(
    private readonly admin: PulsarAdmin,
    /** The name of the topic, `persistent://tenant/namespace/name`. */
    private readonly topic: string,
    readonly latest: Layout,
    private readonly onChanged: () => void,
  ) {
    void this.poll(this.closing.signal);
  }

  async load(): Promise<Layout> {
    if (this.change !== undefined) throw new Error(this.change);
    return this.latest;
  }

  /** Asks a broker. Call this before opening a producer, because a producer would create a deleted topic again. */
  reload(): Promise<Layout> {
    this.asking ??= this.ask().finally(() => {
      this.asking = undefined;
    });
    return this.asking;
  }

  async *watch(signal: AbortSignal): AsyncIterable<Layout> {
    yield await this.load();
    await orAborted(new Promise(() => undefined), signal).catch(() => undefined);
  }

  async close(): Promise<void> {
    this.closing.abort();
  }

  private async ask(): Promise<Layout> {
    const { latest, topic } = this;
    const found = await this.admin.classic.layout(topic);
    this.trouble = found.type === 'ok' || found.type === 'notFound' ? undefined : `${topic}: ${found.reason}`;
    if (this.trouble !== undefined) throw new Error(this.trouble);
    const isSame =
      found.type === 'ok' &&
      found.value.epoch === latest.epoch &&
      found.value.active[0]?.createdAtMs === latest.active[0]?.createdAtMs;
    if (!isSame && this.change === undefined) {
      this.change = `${topic} was deleted, or has another number of partitions`;
      this.onChanged();
    }
    return this.load();
  }

  private async poll(signal: AbortSignal): Promise<void> {
    for (
      await sleepOrAbort(systemClock, POLL_MS, signal);
      !signal.aborted;
      await sleepOrAbort(systemClock, POLL_MS, signal)
    ) {
      await POLLS.run([this.admin], () => this.reload(), signal).catch(() => undefined);
    }
  }
}
