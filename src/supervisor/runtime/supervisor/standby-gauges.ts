/** Measures the backlog of the directions whose replicator has not started, for example because the destination is down. */
import { ConcurrencyLimit } from '../../../platform/index.js';
import type { Clock, SupervisedTopic } from '../../ports/index.js';
import { UnattendedBacklog } from '../replicator/backlog-polls.js';
import type { BacklogStatus } from '../segment/backlog.js';

/** A direction normally starts within this time, so it is not measured earlier. In milliseconds. */
const FIRST_MS = 5_000;
const POLL_MS = 15_000;
/** An answer counts for this time after its request, because a late answer describes the past. */
const CURRENT_MS = 4 * POLL_MS;
/** When a cluster is down, thousands of directions can wait. Their requests must not overload the source. */
const MAX_REQUESTS = 4;

interface Gauge {
  readonly source: SupervisedTopic;
  /** Infinite while a request runs. */
  nextPollAtMs: number;
  /** When the last request was sent that got an answer. */
  askedAtMs?: number;
  segments: ReadonlyMap<number, UnattendedBacklog>;
}

export class StandbyGauges {
  private gauges = new Map<string, Gauge>();
  private used = new Map<string, Gauge>();
  private readonly requests = new ConcurrencyLimit(MAX_REQUESTS);

  constructor(
    private readonly clock: Clock,
    private readonly stopping: AbortSignal,
  ) {}

  /** Returns the figures of each segment, or none if they are unknown. Asks the source again if that is due. */
  read(key: string, source: SupervisedTopic, to: string): readonly (BacklogStatus & { readonly segmentId: number })[] {
    const nowMs = this.clock.now();
    const known = this.gauges.get(key);
    const gauge: Gauge =
      known?.source === source ? known : { source, nextPollAtMs: nowMs + FIRST_MS, segments: new Map() };
    this.used.set(key, gauge);
    if (nowMs >= gauge.nextPollAtMs) void this.poll(key, gauge, to);
    if (gauge.askedAtMs === undefined || nowMs - gauge.askedAtMs > CURRENT_MS) return [];
    return Array.from(gauge.segments, ([segmentId, backlog]) => ({ segmentId, ...backlog.status() }));
  }

  /** Forgets the directions that were not read since the previous call. */
  sweep(): void {
    this.gauges = this.used;
    this.used = new Map();
  }

  private async poll(key: string, gauge: Gauge, to: string): Promise<void> {
    const { clock } = this;
    gauge.nextPollAtMs = Number.POSITIVE_INFINITY;
    const ask = async () => {
      const askedAtMs = clock.now();
      const isWanted = this.gauges.get(key) === gauge && !this.stopping.aborted;
      const backlogs = isWanted ? await gauge.source.backlogs?.(to) : undefined;
      if (backlogs === undefined) return;
      gauge.segments = new Map(
        Array.from(backlogs, ([segmentId, entries]) => {
          const backlog = gauge.segments.get(segmentId) ?? new UnattendedBacklog(clock);
          // A backlog that shrinks is replicated by another process, or deleted.
          backlog.measured(entries, askedAtMs, entries < (backlog.entries ?? 0));
          return [segmentId, backlog];
        }),
      );
      gauge.askedAtMs = askedAtMs;
    };
    // After a failure, the last answer expires, and the lag is unknown. The queue does not get the signal, because Node searches
    // all listeners of a signal for each new one, and thousands of directions can wait.
    await this.requests.run(ask).catch(() => undefined);
    gauge.nextPollAtMs = clock.now() + POLL_MS;
  }
}
