/** Presents the destination of `replicateTopic` to its loop. */
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { CopyRequest, DescribedSegment, DescribeRequest, SegmentResponse } from '../receiver/messages.js';
import type { LoopRun } from './loop-run.js';
import type { ReplicationDestination } from './ports.js';
import { RoundTrip } from './round-trip.js';
import { copyRequestOf, type RunRequest } from './runs.js';
import { SendWindow } from './send-window.js';
import { COPY_BYTES } from './settings.js';
import type { LoopDestination } from './shared.js';
import { Spacing } from './spacing.js';
import { Stopwatch } from './stopwatch.js';

export class PlainDestination<Data> implements LoopDestination<Data> {
  readonly #roundTrip = new RoundTrip();
  readonly #window = new SendWindow();
  readonly #stopwatch: Stopwatch;
  readonly #spacing: Spacing;
  #bytesInFlight = 0;

  constructor(
    private readonly destination: ReplicationDestination<Data>,
    private readonly run: LoopRun,
    private readonly maxRequestBytes: number,
  ) {
    this.#stopwatch = new Stopwatch(run);
    this.#spacing = new Spacing(run, this.#stopwatch, this.#roundTrip, maxRequestBytes);
  }

  get windowBytes(): number {
    return this.#window.bytes;
  }

  get fineMs(): number {
    return this.#stopwatch.nowMs;
  }

  /** Even a near destination can need some time for copies, and store several requests at once. */
  get roundTripMs(): number | undefined {
    const { ms } = this.#roundTrip;
    return ms === undefined ? undefined : Math.max(TICK_MS / 2, ms);
  }

  describe(request: DescribeRequest): Promise<readonly DescribedSegment[]> {
    const isAlone = this.#bytesInFlight === 0;
    return this.#stopwatch.time(
      () => this.destination.describe(request),
      (elapsedMs) => this.#roundTrip.take(elapsedMs, isAlone, this.run.nowMs),
    );
  }

  store(request: RunRequest<Data>): Promise<readonly SegmentResponse[]> {
    let bytes = 0;
    for (const { batches } of request.runs) for (const batch of batches) bytes += batch.bytes + COPY_BYTES;
    const copies = copyRequestOf(request);
    return this.#spacing.send(request.producer, bytes, () => this.#send(copies, bytes));
  }

  async #send(copies: CopyRequest<Data>, bytes: number): Promise<readonly SegmentResponse[]> {
    const windowBytes = Math.max(this.#window.bytes, bytes);
    const sized = { bytes, limit: this.maxRequestBytes, windowBytes, bytesBefore: this.#bytesInFlight };
    const onResponse = (elapsedMs: number): void => {
      this.#spacing.takeResponse(bytes, elapsedMs);
      this.#window.takeResponse(sized, elapsedMs, this.run.nowMs);
    };
    this.#bytesInFlight += bytes;
    try {
      return await this.#stopwatch.time(() => this.destination.store(copies), onResponse);
    } finally {
      this.#bytesInFlight -= bytes;
    }
  }
}
