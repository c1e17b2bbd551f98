/** The two ends of `replicateTopic` in memory, with one segment each. A batch only names its size. */
import { createLayout } from 'isthmus';
import {
  admitCopies,
  type BatchFormat,
  type CopyRequest,
  copiesBySegment,
  type DedupSnapshot,
  type DescribedSegment,
  type DescribeRequest,
  describeSegments,
  type Layout,
  type MessageHashes,
  type ReplicationDestination,
  type ReplicationSource,
  type Segment,
  type SegmentResponse,
  type SourcePosition,
  type StoredBatch,
} from 'isthmus/send-queue';

export interface SizedBatch {
  readonly bytes: number;
  readonly writtenAtMs: number;
}

export const LAYOUT = createLayout({ boundaries: [], buckets: 1, nowMs: 1 });

function refuseToOpen(): never {
  throw new Error('a verbatim batch was re-batched');
}

export const FORMAT: BatchFormat<SizedBatch, MessageHashes> = {
  decode: refuseToOpen,
  encode: refuseToOpen,
  sizeOf: ({ bytes }) => bytes,
};

export class LoopSource implements ReplicationSource<SizedBatch> {
  readonly cluster = 'east';
  readonly #log: StoredBatch<SizedBatch>[] = [];

  append(data: SizedBatch): void {
    this.#log.push({ position: { ledgerId: 0n, entryId: BigInt(this.#log.length) }, data, isCopy: false });
  }

  async layout(): Promise<Layout> {
    return LAYOUT;
  }

  async read(_: Segment, after: SourcePosition | undefined, maxBatches: number): Promise<StoredBatch<SizedBatch>[]> {
    const start = after === undefined ? 0 : Number(after.entryId) + 1;
    return this.#log.slice(start, start + maxBatches);
  }

  async loadProgress(): Promise<undefined> {}

  async saveProgress(): Promise<void> {}
}

export class LoopDestination implements ReplicationDestination<SizedBatch> {
  #snapshot: DedupSnapshot | undefined;

  constructor(private readonly onStored: (batch: SizedBatch) => void) {}

  describe(request: DescribeRequest): Promise<DescribedSegment[]> {
    return describeSegments(request, 'west', LAYOUT, () => this.#snapshot);
  }

  async store(request: CopyRequest<SizedBatch>): Promise<SegmentResponse[]> {
    return copiesBySegment(request).map((copies) => {
      const { batches, snapshot, response } = admitCopies(copies, { createdAtMs: 1, isSealed: false }, this.#snapshot);
      this.#snapshot = snapshot ?? this.#snapshot;
      for (const batch of batches) this.onStored(batch);
      return response;
    });
  }
}
