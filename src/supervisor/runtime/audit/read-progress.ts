/** Estimates how far a long read is, and how long the rest takes, from the sizes of the topics. */
import type { AuditedTopic, Clock, StoredEntry } from '../../ports/index.js';

const REPORT_MS = 5_000;

export class ReadProgress {
  private readonly begun: { readonly atMs: number; readonly bytes: number };
  private reportedAtMs: number;
  private totalBytes: Promise<number> | undefined;

  constructor(
    private readonly topics: readonly AuditedTopic[],
    private readonly clock: Clock,
    private readonly report: ((text: string) => void) | undefined,
    /** Includes what an earlier run has read. */
    public readBytes = 0,
  ) {
    this.reportedAtMs = clock.now();
    this.begun = { atMs: this.reportedAtMs, bytes: readBytes };
  }

  /** Counts a page, and reports if that is due. A short read never asks for the sizes. */
  readonly add = async (page: readonly StoredEntry[]): Promise<void> => {
    for (const { bytes } of page) this.readBytes += bytes.length;
    if (this.report === undefined || this.clock.now() < this.reportedAtMs + REPORT_MS) return;
    this.reportedAtMs = this.clock.now();
    this.totalBytes ??= this.size();
    this.report(this.describe(await this.totalBytes));
  };

  /** NaN if a topic does not report it. */
  private async size(): Promise<number> {
    const sizes = await Promise.all(this.topics.map((topic) => topic.storedBytes?.().catch(() => undefined)));
    return sizes.reduce((sum: number, size) => sum + (size ?? Number.NaN), 0);
  }

  private describe(totalBytes: number): string {
    const { readBytes, begun, clock } = this;
    const seconds = (((totalBytes - readBytes) / (readBytes - begun.bytes)) * (clock.now() - begun.atMs)) / 1_000;
    if (!(Number.isFinite(seconds) && seconds > 0)) return `${(readBytes / 2 ** 20).toFixed(1)} MiB read`;
    const left = seconds < 120 ? `${Math.ceil(seconds)} s` : `${Math.round(seconds / 60)} min`;
    return `${Math.floor((100 * readBytes) / totalBytes)}%, about ${left} left`;
  }
}
