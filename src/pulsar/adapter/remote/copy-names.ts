/**
 * A broker that loads a segment rebuilds its deduplication from the producer names and sequence ids of the stored entries, also of
 * the copies. A local producer with the same name would then get receipts for messages that the broker drops. So in a topic with
 * deduplication, a copy has the producer name `NAME@SOURCE`. isthmus recognises a copy by its source position, never by this name.
 */
import { type EntryBuffers, type EntryMetadata, withProducerName } from '../../../modules/entry/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';

/** The added bytes come out of the reserve below the broker's size limit, so only the start of a long cluster name is used. */
const MAX_CLUSTER_LENGTH = 64;
/** While copies are sent, the setting is read again after this time, because an operator can enable deduplication. */
const KNOWN_MS = 30_000;

export function renamedCopy(copy: EntryBuffers): EntryBuffers {
  try {
    return withProducerName(copy, nameOfCopy);
  } catch {
    // A broker finds no producer name in damaged metadata either.
    return copy;
  }
}

function nameOfCopy({ producerName, replicatedFrom = '' }: EntryMetadata): string {
  return `${producerName}@${replicatedFrom.slice(0, MAX_CLUSTER_LENGTH)}`;
}

/** Renames the copies of one topic, unless the topic is known not to deduplicate. */
export class CopyNames {
  private deduplicates = true;
  private askedAtMs = Number.NEGATIVE_INFINITY;
  private firstAnswer: Promise<void> | undefined;

  constructor(
    private readonly clock: Clock,
    /** Resolves to false if the broker of a segment is known not to deduplicate. */
    private readonly ask: (segmentId: number) => Promise<boolean>,
  ) {}

  /** Resolves when the first request has ended. Never rejects. */
  prepare(segmentId: number): Promise<void> {
    this.firstAnswer ??= this.refresh(segmentId);
    return this.firstAnswer;
  }

  /** Returns the copy as a segment is to store it. */
  apply(segmentId: number, copy: EntryBuffers): EntryBuffers {
    if (this.clock.now() - this.askedAtMs >= KNOWN_MS) void this.refresh(segmentId);
    return this.deduplicates ? renamedCopy(copy) : copy;
  }

  private async refresh(segmentId: number): Promise<void> {
    this.askedAtMs = this.clock.now();
    this.deduplicates = await this.ask(segmentId).catch(() => this.deduplicates);
  }
}
