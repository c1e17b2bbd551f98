/** The log of one partition, wherever its leader is. */

import type { LogEnd, LogPlace, LogResponse, PartitionLog } from '../decide/partition-log.js';
import type { PartitionId } from '../decide/positions.js';
import { READ_COMMITTED } from './fetch.js';
import type { LeaderRequest, Leaders } from './leaders.js';

/** The timestamps that stand for the ends of a log. */
const LATEST = -1n;
const EARLIEST = -2n;

export class RemoteLog implements PartitionLog {
  readonly #failing = new Set<'fetch' | 'lookup'>();
  #endOffset = 0n;

  constructor(
    readonly id: PartitionId,
    private readonly leaders: Leaders,
    private readonly closed: AbortSignal,
  ) {}

  /** False if the last fetch or the last lookup has failed. */
  get isReadable(): boolean {
    return this.#failing.size === 0;
  }

  async fetch(place: LogPlace): Promise<LogResponse> {
    const { partition } = this.id;
    try {
      return await this.#ask('fetch', (broker, { currentLeaderEpoch }) =>
        broker.fetch({ partition, currentLeaderEpoch, ...place }),
      );
    } catch (error) {
      throw this.closed.aborted ? new Error('the topic is closed') : error;
    }
  }

  startOffset(): Promise<bigint> {
    return this.#ask('lookup', (broker, partition) => broker.offsetAt(partition, EARLIEST));
  }

  async end(): Promise<LogEnd> {
    const ask = (): Promise<LogEnd> =>
      this.#ask('lookup', async (broker, partition) => {
        const [stableOffset, offset] = await Promise.all([
          broker.offsetAt(partition, LATEST, READ_COMMITTED),
          broker.offsetAt(partition, LATEST),
        ]);
        return { epoch: partition.currentLeaderEpoch, offset, stableOffset };
      });
    let end = await ask();
    // A lookup names no topic id. So a log that has shrunk can be that of a recreated topic, which fresh metadata shows.
    if (end.offset < this.#endOffset) end = await this.leaders.refresh().then(ask);
    this.#endOffset = end.offset;
    return end;
  }

  async offsetAt(timeMs: number): Promise<bigint | undefined> {
    const offset = await this.#ask('lookup', (broker, partition) => broker.offsetAt(partition, BigInt(timeMs)));
    return offset < 0n ? undefined : offset;
  }

  endOfEpoch(epoch: number): Promise<bigint> {
    return this.#ask('lookup', (broker, partition) => broker.endOfEpoch(partition, epoch));
  }

  async #ask<Result>(kind: 'fetch' | 'lookup', request: LeaderRequest<Result>): Promise<Result> {
    try {
      const result = await this.leaders.ask(this.id, request);
      this.#failing.delete(kind);
      return result;
    } catch (error) {
      this.#failing.add(kind);
      throw error;
    }
  }
}
