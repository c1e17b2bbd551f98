/** Presents the destination of `replicateTopic` to its loop. */
import { TICK_MS } from '../../tasks/index.js';
import type { DescribedSegment, DescribeRequest, SegmentResponse } from '../receiver/messages.js';
import type { ReplicationDestination } from './ports.js';
import { RoundTrip } from './round-trip.js';
import { copyRequestOf, type RunRequest } from './runs.js';
import type { LoopDestination } from './shared.js';

export class PlainDestination<Data> implements LoopDestination<Data> {
  readonly #roundTrip = new RoundTrip();

  constructor(
    private readonly destination: ReplicationDestination<Data>,
    private readonly clock: { readonly nowMs: number },
  ) {}

  get roundTripMs(): number | undefined {
    return this.#roundTrip.ms;
  }

  async describe(request: DescribeRequest): Promise<readonly DescribedSegment[]> {
    const startMs = this.clock.nowMs;
    const response = await this.destination.describe(request);
    const { nowMs } = this.clock;
    // The clock counts whole ticks, and even a time of 0 can be that of a long link.
    this.#roundTrip.take(Math.max(TICK_MS / 2, nowMs - startMs), nowMs);
    return response;
  }

  store(request: RunRequest<Data>): Promise<readonly SegmentResponse[]> {
    return this.destination.store(copyRequestOf(request));
  }
}
