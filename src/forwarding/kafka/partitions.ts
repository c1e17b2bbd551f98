/** The partitions of this process, with their shards and their status. */

import { orAborted, systemClock, withTimeLimit } from '../../platform/index.js';
import type { ShardStatus, TopicShard } from '../core/index.js';
import type { BatchCodecs } from './decide/batches.js';
import type { TopicLayout } from './decide/layout.js';
import { OpenTransaction, openTransactionText } from './decide/open-transaction.js';
import type { Settings } from './decide/options.js';
import type { LogEnd, PartitionLog } from './decide/partition-log.js';
import { skippedText, statusOf } from './decide/reports.js';
import type { LastRecord } from './decide/restore-check.js';
import { shardOf } from './decide/shard.js';
import type { Observed } from './decide/stalls.js';
import { startOf } from './decide/start.js';
import type { Gap } from './decide/tombstones.js';
import type { Reporter } from './reporter.js';
import type { KafkaRecord, KafkaReport } from './types.js';
import type { Leaders } from './wire/leaders.js';
import { RemoteLog } from './wire/remote-log.js';

/** A list waits so long for the starts of new partitions. A partition whose leader hangs is in a later list. */
const START_WAIT_MS = 1_000;

interface Partition {
  readonly log: RemoteLog;
  readonly transaction: OpenTransaction;
  /** It is `wanted` before the search for its start, and after a failed search. */
  shard: TopicShard<KafkaRecord> | 'wanted' | 'searching';
}

/** The parts of a partition's copy that depend on earlier runs. */
export interface CopyHistory {
  /** As in `FirstTimes`. */
  fromTimeMs(): number | undefined;
  checkGap(log: PartitionLog, gap: Gap): Promise<void>;
  storedRecord(source: string): Promise<LastRecord | undefined>;
}

export class Partitions {
  readonly #firstTopicId: string;
  #topicId: string;
  #own = new Map<number, Partition>();

  constructor(
    private readonly settings: Settings,
    private readonly leaders: Leaders,
    private readonly codecs: BatchCodecs,
    private readonly history: CopyHistory,
    private readonly reporter: Reporter,
    private readonly closed: AbortSignal,
  ) {
    this.#firstTopicId = leaders.layout.topicId;
    this.#topicId = leaders.layout.topicId;
  }

  /** Keeps these partitions, and returns the shards of those whose start is known. */
  async list(
    { topicId, leaders }: TopicLayout,
    assigned: readonly number[] | 'all',
  ): Promise<TopicShard<KafkaRecord>[]> {
    if (topicId !== this.#topicId) this.#own.clear();
    this.#topicId = topicId;
    const numbers =
      assigned === 'all' ? [...leaders.keys()] : assigned.filter((partition) => partition < leaders.length);
    const create = (partition: number): Partition => ({
      log: new RemoteLog({ topicId, partition }, this.leaders, this.closed),
      transaction: new OpenTransaction(),
      shard: 'wanted',
    });
    const isSame = numbers.length === this.#own.size && numbers.every((partition) => this.#own.has(partition));
    if (!isSame)
      this.#own = new Map(numbers.map((partition) => [partition, this.#own.get(partition) ?? create(partition)]));

    const own = [...this.#own.values()];
    const searches = own.filter(({ shard }) => shard === 'wanted').map((partition) => this.#start(partition));
    if (searches.length > 0)
      await withTimeLimit(systemClock, START_WAIT_MS, (signal) => orAborted(Promise.all(searches), signal)).catch(
        () => undefined,
      );
    return own.map(({ shard }) => shard).filter((shard) => typeof shard !== 'string');
  }

  observe(shards: readonly ShardStatus[]): Observed[] {
    const bySource = new Map(shards.map((status) => [status.source, status]));
    return Array.from(this.#own.values(), ({ log, transaction, shard: listed }) => {
      const shard = typeof listed === 'string' ? undefined : bySource.get(listed.source);
      const status = statusOf(this.settings.topic, log.id.partition, shard, log.isReadable);
      const { nextOffset } = status;
      return { status, shard, waitsForTransaction: nextOffset !== undefined && transaction.blocks(nextOffset) };
    });
  }

  /** True for a stall of the loop that an open transaction explains. That wait has a report of its own. */
  isWaitForTransaction({ code, partition, firstOffset }: KafkaReport): boolean {
    if (code !== 'stalled' || partition === undefined || firstOffset === undefined) return false;
    return this.#own.get(partition)?.transaction.blocks(firstOffset) ?? false;
  }

  async #start(own: Partition): Promise<void> {
    const { settings, codecs, history, reporter } = this;
    const { topicId, partition } = own.log.id;
    const onSkipped = (firstOffset: bigint, lastOffset: bigint): void => {
      const facts = { code: 'skipped', partition, firstOffset, lastOffset } as const;
      reporter.report(skippedText(facts), facts);
    };
    const onEnd = (end: LogEnd, firstOffset: bigint): void => {
      if (!own.transaction.check(end, firstOffset, performance.now())) return;
      reporter.report(openTransactionText(end), {
        code: 'stalled',
        partition,
        firstOffset,
        lastOffset: end.offset - 1n,
      });
    };
    const onGap = (gap: Gap): Promise<void> => history.checkGap(own.log, gap);
    own.shard = 'searching';
    try {
      // The offsets of a deleted topic mean nothing in its successor.
      const fromOffsets = topicId === this.#firstTopicId ? settings.fromOffsets : new Map<number, bigint>();
      const start = await startOf(own.log, { ...settings, fromOffsets, fromTimeMs: history.fromTimeMs() });
      const storedRecord = () => history.storedRecord(start.source);
      const { acceptLoss } = settings;
      own.shard = shardOf(own.log, start, { codecs, acceptLoss, onSkipped, onEnd, onGap, storedRecord });
    } catch (error) {
      own.shard = 'wanted';
      reporter.failure(error, partition);
    }
  }
}
