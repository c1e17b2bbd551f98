/** Reports once for each partition that compaction may have removed tombstones which the copy has not read. */
import type { PartitionLog } from './decide/partition-log.js';
import { type Gap, mayLackTombstones, tombstonesText } from './decide/tombstones.js';
import type { Reporter } from './reporter.js';

/** Kafka's default. It stands in if the setting cannot be read, because READ does not include the privilege DESCRIBE_CONFIGS. */
const DEFAULT_RETENTION_MS = 86_400_000;
/** Nearly each read of a compacted backlog has a gap. */
const ASK_EVERY_MS = 60_000;

export class TombstoneWatch {
  readonly #reported = new WeakSet<PartitionLog>();
  #setting: { readonly retentionMs: Promise<number>; readonly untilMs: number } | undefined;

  constructor(
    private readonly askRetentionMs: () => Promise<number>,
    private readonly reporter: Reporter,
  ) {}

  async checkGap(log: PartitionLog, gap: Gap, beganMs: number): Promise<void> {
    if (this.#reported.has(log)) return;
    const facts = { ...gap, beganMs, deleteRetentionMs: await this.#retentionMs(), nowMs: Date.now() };
    if (!(await mayLackTombstones(log, facts))) return;
    this.#reported.add(log);
    const { partition } = log.id;
    this.reporter.report(tombstonesText(facts), { code: 'compacted', partition, firstOffset: gap.offset });
  }

  #retentionMs(): Promise<number> {
    if (this.#setting === undefined || performance.now() >= this.#setting.untilMs) {
      const retentionMs = this.askRetentionMs().catch(() => DEFAULT_RETENTION_MS);
      this.#setting = { retentionMs, untilMs: performance.now() + ASK_EVERY_MS };
    }
    return this.#setting.retentionMs;
  }
}
