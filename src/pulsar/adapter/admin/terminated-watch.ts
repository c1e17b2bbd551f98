/**
 * Finds active segments that accept no messages. If a broker of 5.0.1 refuses a merge because one of the two segments has just been
 * sealed, it has already terminated the other one, and leaves it in the layout. A reader or a producer of any process notices that
 * at once. Polls find the segments that isthmus neither reads nor writes.
 */
import { Notifier, sharedAbortController } from '../../../platform/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import type { PulsarAdmin } from './admin.js';
import { plainName } from './paths.js';

/** The shortest interval, in milliseconds. A layout change in progress terminates segments too, but for less than this time. */
const INTERVAL_MS = 15_000;
/** With many topics, the interval of the polls is this time for each, up to the longest one. */
const MS_PER_TOPIC = 1_000;
const LONGEST_MS = 300_000;

/** One watch serves all topics of a cluster. */
export class TerminatedWatch {
  /** The topic of each call of `untilTerminated`. */
  private readonly waiters = new Map<Notifier, string>();
  /** The topics of which a segment has ended, until the brokers have said whether it is still active. */
  private readonly ended = new Set<string>();
  private readonly closing = sharedAbortController();

  constructor(
    private readonly admin: Pick<PulsarAdmin, 'terminatedSegments'>,
    private readonly clock: Clock,
    /** Makes the other processes call `suspect`, because only the leader repairs a layout. */
    private readonly tellOthers: (topic: string) => void,
  ) {}

  /** Resolves when two answers in a row have shown the same active segment as terminated. Rejects when the signal aborts. */
  async untilTerminated(topic: string, signal: AbortSignal): Promise<void> {
    const { clock, waiters } = this;
    const suspicion = new Notifier();
    waiters.set(suspicion, plainName(topic));
    try {
      for (let suspects: readonly number[] = []; ;) {
        const usualMs = Math.min(LONGEST_MS, Math.max(INTERVAL_MS, waiters.size * MS_PER_TOPIC));
        await (suspects.length > 0
          ? clock.sleep(INTERVAL_MS, signal)
          : suspicion.changedWithin(clock, usualMs, signal));
        const answer = await this.admin.terminatedSegments(topic);
        const found = answer.type === 'ok' ? answer.value : [];
        if (found.some((segmentId) => suspects.includes(segmentId))) return;
        suspects = found;
      }
    } finally {
      waiters.delete(suspicion);
    }
  }

  /** Polls a topic, `tenant/namespace/name`, at once. */
  suspect(topic: string): void {
    for (const [suspicion, watched] of this.waiters) if (watched === topic) suspicion.wake();
  }

  /** Call this when a broker says that a Pulsar topic takes no more entries. An ordinary seal then costs one request. */
  segmentEnded(segmentTopic: string): void {
    const [, topic] = /^segment:\/\/(.+)\/[^/]+$/.exec(segmentTopic) ?? [];
    if (topic === undefined || this.ended.has(topic)) return;
    this.ended.add(topic);
    this.examine(topic, segmentTopic).catch(() => undefined);
  }

  close(): void {
    this.closing.abort();
  }

  private async examine(topic: string, segmentTopic: string): Promise<void> {
    await this.clock.sleep(INTERVAL_MS, this.closing.signal);
    this.ended.delete(topic);
    const answer = await this.admin.terminatedSegments(topic);
    if (answer.type === 'unavailable') this.segmentEnded(segmentTopic);
    if (answer.type !== 'ok' || answer.value.length === 0) return;
    this.suspect(topic);
    this.tellOthers(topic);
  }
}
