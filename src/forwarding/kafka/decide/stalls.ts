/** Times the partitions that do not move although they should, and keeps the failure that blocks each of them. */
import type { KafkaPartitionStatus, KafkaReport } from '../types.js';

/** A partition at one moment, with the facts that its published status lacks. */
export interface Observed {
  readonly status: KafkaPartitionStatus;
  /** It is undefined until the loop has the partition. */
  readonly shard?:
    | { readonly source: string; readonly confirmed: bigint | undefined; readonly stillMs: number }
    | undefined;
  /** True if the destination has all records before a producer's open transaction. */
  readonly waitsForTransaction?: boolean;
}

interface Stall {
  /** The loop's time without a move. It does not serve alone, because it also grows while a partition is idle. */
  readonly stillMs: number | undefined;
  /** It is undefined while the partition moves, or has no lag. */
  readonly sinceMs: number | undefined;
  failure: KafkaReport | undefined;
}

const FAILURES: readonly KafkaReport['code'][] = ['callFailed', 'callOverdue', 'sealed'];

export class Stalls {
  #byPartition = new Map<number, Stall>();

  /** Takes each report, also a repeated one. A failure without a partition, such as a hung write, counts for all partitions. */
  take(report: KafkaReport): void {
    const { code, partition } = report;
    if (!FAILURES.includes(code)) return;
    for (const stall of partition === undefined ? this.#byPartition.values() : [this.#byPartition.get(partition)])
      if (stall !== undefined) stall.failure = report;
  }

  /** Takes all partitions of the process, and forgets the others. */
  statusOf(all: readonly Observed[], nowMs: number): KafkaPartitionStatus[] {
    const before = this.#byPartition;
    this.#byPartition = new Map();
    return all.map((observed) => {
      const { status } = observed;
      const stall = stallAfter(before.get(status.partition), observed, nowMs);
      this.#byPartition.set(status.partition, stall);
      if (stall.sinceMs === undefined) return status;
      return { ...status, stalledMs: Math.round(nowMs - stall.sinceMs), failure: status.stop ?? stall.failure };
    });
  }
}

function stallAfter(last: Stall | undefined, { status, shard, waitsForTransaction }: Observed, nowMs: number): Stall {
  const stillMs = shard?.stillMs;
  // `nextOffset` cannot show a move: it falls and rises again with each retry if the destination has several segments.
  const hasMoved = stillMs !== undefined && last?.stillMs !== undefined && stillMs <= last.stillMs;
  if (status.state !== 'stopped' && (hasMoved || status.lag === 0))
    return { stillMs, sinceMs: undefined, failure: undefined };
  const isExplained = waitsForTransaction === true && status.lag !== undefined;
  return { stillMs, sinceMs: last?.sinceMs ?? nowMs, failure: isExplained ? undefined : last?.failure };
}
