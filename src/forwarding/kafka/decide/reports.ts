/** The reports and the status of the loop, in partitions and offsets. */
import { messageOf } from '../../../modules/errors.js';
import type { ForwardingReport, ShardStatus } from '../../core/index.js';
import type { KafkaPartitionStatus, KafkaReport } from '../types.js';
import { offsetOf, parseSource, sourceOf } from './positions.js';

export type Facts = Pick<KafkaReport, 'code' | 'partition' | 'segmentId' | 'firstOffset' | 'lastOffset' | 'cause'>;

export function reportOf(topic: string, problem: string, facts: Facts): KafkaReport {
  const partition = facts.partition === undefined ? '' : `, partition ${facts.partition}`;
  const segment = facts.segmentId === undefined ? '' : `, to segment ${facts.segmentId}`;
  return Object.assign(new Error(`topic ${topic}${partition}${segment}: ${problem}`), facts);
}

export function skippedText({ firstOffset, lastOffset }: Facts): string {
  return `offsets ${firstOffset} to ${lastOffset} are skipped, because Kafka has deleted them`;
}

/** A partition that loses its entry returns to an outdated window, so the new entries must not replace the option. */
export function restartText(entries: string): string {
  return `restart all processes with these entries added to restartAt: ${entries}`;
}

/** Returns undefined for a report that does not hold in offsets. */
export function inOffsets(topic: string, report: ForwardingReport): KafkaReport | undefined {
  const { code, segmentId, after, upTo, cause } = report;
  const id = parseSource(report.source ?? '');
  const firstOffset = after === undefined ? undefined : offsetOf(after) + 1n;
  const lastOffset = upTo === undefined ? undefined : offsetOf(upTo);
  if (code === 'stalled' && isOnlyElection(report)) return undefined;
  const facts = { code, partition: id?.partition, segmentId, firstOffset, lastOffset, cause };
  const problem = problemOf(facts, id && sourceOf(id)) ?? report.message.replace(/^forwarding .*?: /, '');
  return reportOf(topic, problem, facts);
}

/** After an election, the last position has a new epoch, although no record may have come. */
function isOnlyElection({ after, upTo }: ForwardingReport): boolean {
  return after !== undefined && upTo !== undefined && upTo > after && offsetOf(upTo) <= offsetOf(after);
}

/** Returns undefined if the loop's own text has no position. */
function problemOf(facts: Facts, key: string | undefined): string | undefined {
  const { code, firstOffset = 0n, lastOffset, cause } = facts;
  const restart = (offset: bigint | string): string => restartText(`{ "${key}": ${offset} }`);
  switch (code) {
    case 'callFailed':
      return cause === undefined ? undefined : `retrying after a failure: ${messageOf(cause)}`;
    case 'restored':
      return `the destination has lost offsets ${firstOffset} to ${lastOffset}, so they are read again`;
    case 'stalled':
      return `nothing was stored for a minute${lastOffset === undefined ? '' : `, although the last offset is ${lastOffset}`}`;
    case 'skipped':
      return skippedText(facts);
    case 'trimmed':
      return `stopped, because the destination needs offset ${firstOffset}, which Kafka has deleted. To go on without the deleted records, restart with acceptLoss, and remove that option afterwards`;
    case 'ahead':
      return `stopped, because the copy continues after offset ${lastOffset}, and Kafka has lost that record or never had it. If \`from\` is beyond the end, correct it. If Kafka was restored, find the first offset that was written after the restore, and ${restart('FIRST_NEW_OFFSET')}`;
    case 'repartitioned':
      return `stopped, because the destination has another number of partitions, so keys move. To go on, ${restart(firstOffset)}`;
    default:
      return undefined;
  }
}

/** `shard` is undefined until the loop has the partition. While a partition cannot be read, its end is unknown. */
export function statusOf(
  topic: string,
  partition: number,
  shard: ShardStatus | undefined,
  isReadable: boolean,
): KafkaPartitionStatus {
  const { state = 'starting', confirmed, last, stop } = shard ?? {};
  const nextOffset = confirmed === undefined ? undefined : offsetOf(confirmed) + 1n;
  const isKnown = isReadable && last !== undefined && nextOffset !== undefined && stop?.code !== 'ahead';
  const lag = isKnown ? Math.max(0, Number(offsetOf(last) + 1n - nextOffset)) : undefined;
  return { partition, state, nextOffset, lag, stop: stop && inOffsets(topic, stop) };
}

const REPEAT_MS = 60_000;

/** One failure of a broker or a database fails the calls of many partitions, again and again. This class reports it once a minute. */
export class Repetitions {
  /** By the message of the cause, oldest first. */
  readonly #reportedAtMs = new Map<string, number>();

  admit({ code, cause }: Facts, nowMs: number): boolean {
    if (code !== 'callFailed' || cause === undefined) return true;
    for (const [message, atMs] of this.#reportedAtMs) {
      if (nowMs - atMs < REPEAT_MS) break;
      this.#reportedAtMs.delete(message);
    }
    if (this.#reportedAtMs.has(messageOf(cause))) return false;
    this.#reportedAtMs.set(messageOf(cause), nowMs);
    return true;
  }
}
