/** Decides whether a copy has all that its topic had at the start. */
import type { PartitionLog } from './partition-log.js';
import type { Observed } from './stalls.js';
import { positionBefore } from './start.js';

export type EndStep =
  | { readonly type: 'wait' }
  | { readonly type: 'lookUp'; readonly partitions: readonly number[] }
  /** The copy is complete if each segment of the destination has these positions, by source. */
  | { readonly type: 'confirm'; readonly positions: ReadonlyMap<string, bigint> };

/**
 * The position of the last offset of a log. An offset alone would not do, because an unclean election reuses offsets.
 *
 * The end is the high watermark, and not the stable offset. A producer's commit returns before its markers are written, and
 * records of other producers can come after an open transaction. The stable offset would leave both out.
 */
export async function endOf(log: PartitionLog, known: bigint | undefined): Promise<bigint> {
  const position = await positionBefore(log, (await log.end()).offset);
  // An end never rises. Otherwise producers could keep the copy running.
  return known !== undefined && known < position ? known : position;
}

/** `ends` has an entry for each partition that the topic had at the start, which is undefined until it is looked up. */
export function nextEndStep(ends: readonly (bigint | undefined)[], all: readonly Observed[]): EndStep {
  const byPartition = new Map(all.map((observed) => [observed.status.partition, observed]));
  const positions = new Map<string, bigint>();
  const partitions: number[] = [];
  for (const [partition, end] of ends.entries()) {
    const { status, shard } = byPartition.get(partition) ?? {};
    // A partition that is starting can still stop, for example as `ahead`.
    const confirmed = status?.state === 'copying' ? shard?.confirmed : undefined;
    if (end === undefined) partitions.push(partition);
    else if (shard !== undefined && confirmed !== undefined && confirmed >= end) positions.set(shard.source, end);
    // An election or retention may have removed the last record since its lookup.
    else if (status?.lag === 0) partitions.push(partition);
  }
  if (partitions.length > 0) return { type: 'lookUp', partitions };
  return positions.size === ends.length ? { type: 'confirm', positions } : { type: 'wait' };
}

export function recreatedText(topicId: string): string {
  return `the copy cannot reach its end, because the topic with the id ${topicId} was replaced. Its unread records are lost`;
}
