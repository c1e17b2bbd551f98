/** Presents the destination of `replicateTopic` to its loop. */
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { DescribedSegment, DescribeRequest, SegmentResponse } from '../receiver/messages.js';
import type { LoopRun } from './loop-run.js';
import type { ReplicationDestination } from './ports.js';
import { RoundTrip } from './round-trip.js';
import { copyRequestOf, type RunRequest } from './runs.js';
import { COPY_BYTES } from './settings.js';
import type { LoopDestination } from './shared.js';
import { Spacing } from './spacing.js';
import { Stopwatch } from './stopwatch.js';

export class PlainDestination<Data> implements LoopDestination<Data> {
  readonly #roundTrip = new RoundTrip();
  readonly #stopwatch: Stopwatch;
  readonly #spacing: Spacing;

  constructor(
    private readonly destination: ReplicationDestination<Data>,
    private readonly run: LoopRun,
    maxRequestBytes: number,
  ) {
    this.#stopwatch = new Stopwatch(run);
    this.#spacing = new Spacing(run, this.#stopwatch, this.#roundTrip, maxRequestBytes);
  }

  /** Even a near destination can need some time for copies, and store several requests at once. */
  get roundTripMs(): number | undefined {
    const { ms } = this.#roundTrip;
    return ms === undefined ? undefined : Math.max(TICK_MS / 2, ms);
  }

  describe(request: DescribeRequest): Promise<readonly DescribedSegment[]> {
    return this.#stopwatch.time(
      () => this.destination.describe(request),
      (elapsedMs) => this.#roundTrip.take(elapsedMs, this.run.nowMs),
    );
  }

  store(request: RunRequest<Data>): Promise<readonly SegmentResponse[]> {
    let bytes = 0;
    for (const { batches } of request.runs) for (const batch of batches) bytes += batch.bytes + COPY_BYTES;
    const copies = copyRequestOf(request);
    return this.#spacing.send(request.producer, bytes, () => this.destination.store(copies));
  }
}
