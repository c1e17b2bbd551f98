/** How many records `write` may get, from the experience of earlier calls for one database. */

/** Each timeout takes long, so lists shrink by more than half. */
const SHRINK = 8;

export class ListSizes {
  #limit = Number.POSITIVE_INFINITY;
  /** For each blocked shard, the number of calls in a row that have failed. */
  readonly #blocked = new Map<string, number>();

  constructor(private readonly timeoutMs: number) {}

  /** The most records that `write` is expected to store within the timeout. */
  get limit(): number {
    return this.#limit;
  }

  takeTimeout(count: number): void {
    this.#limit = Math.min(this.#limit, Math.ceil(count / SHRINK));
  }

  /** Lists grow back until they take half of the timeout, or of the server's timeout if that is shorter. */
  takeSuccess(count: number, elapsedMs: number, serverTimeoutMs = Number.POSITIVE_INFINITY): void {
    const growth = Math.min(2, Math.min(this.timeoutMs, serverTimeoutMs) / 2 / elapsedMs);
    this.#limit = Math.max(this.#limit, Math.floor(count * growth));
  }

  /**
   * A blocked record is retried alone, because a failed list still costs WAL and values of sequences. After 1, 2, 4, 8
   * and so on failures, the whole list is tried, because a deferred constraint may need a later record.
   */
  firstSize(shards: readonly string[]): number {
    const isAlone = shards.some((shard) => !Number.isInteger(Math.log2(this.#blocked.get(shard) ?? 1)));
    return isAlone ? 1 : Number.POSITIVE_INFINITY;
  }

  block(shard: string): void {
    this.#blocked.set(shard, (this.#blocked.get(shard) ?? 0) + 1);
  }

  unblock(shard: string): void {
    this.#blocked.delete(shard);
  }
}
