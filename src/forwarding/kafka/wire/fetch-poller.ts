/** The reads that wait for one broker. They share one fetch at a time. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isSamePlace, NO_SESSION, type PartitionRequest, sessionAfter } from '../decide/fetch-session.js';
import { CODES } from './codes.js';
import type { Fetch, PartitionResponse } from './fetch.js';

/** A new read waits for the fetch under way. So fetches are short while records come, and grow while the partitions are idle. */
const WAIT_MS = { least: 10, most: 500 };
/**
 * Before Kafka 3.8, the wait is also the deadline of a read from tiered storage. A broker responds as soon as it has
 * records, so a long wait costs nothing while a partition has a backlog.
 */
const BACKLOG_WAIT_MS = 2_000;
/** Idle reads end so often, because the loop cannot cancel a read. Only a response ends them, so a hung broker never looks idle. */
const RELEASE_EVERY_MS = 5_000;

interface Read {
  readonly request: PartitionRequest;
  resolve(response: PartitionResponse | undefined): void;
  reject(error: unknown): void;
}

export class FetchPoller {
  readonly #reads = new Map<number, Read>();
  readonly #stableOffsets = new Map<number, bigint>();
  readonly #backlogWaitMs: number;
  #session = NO_SESSION;
  #isPolling = false;

  constructor(
    private readonly fetch: Fetch,
    requestTimeoutMs = Number.POSITIVE_INFINITY,
  ) {
    this.#backlogWaitMs = Math.min(BACKLOG_WAIT_MS, Math.floor(requestTimeoutMs / 2));
  }

  /** Resolves with records, an error code or a divergence, or with undefined after a few seconds. */
  read(request: PartitionRequest): Promise<PartitionResponse | undefined> {
    return new Promise((resolve, reject) => {
      this.#reads.get(request.partition)?.resolve(undefined);
      this.#reads.set(request.partition, { request, resolve, reject });
      if (!this.#isPolling) void this.#poll();
    });
  }

  async #poll(): Promise<void> {
    this.#isPolling = true;
    let releasedAtMs = performance.now();
    let waitMs = WAIT_MS.least;
    // The turn lets the partitions of the last response ask again, so they stay in the session.
    for (await nextTurn(); this.#reads.size > 0; await nextTurn()) {
      try {
        const hasNews = await this.#fetchOnce(this.#hasBacklog() ? this.#backlogWaitMs : waitMs);
        waitMs = hasNews ? WAIT_MS.least : Math.min(2 * waitMs, WAIT_MS.most);
        if (performance.now() - releasedAtMs < RELEASE_EVERY_MS) continue;
        releasedAtMs = performance.now();
        this.#endReads((read) => read.resolve(undefined));
      } catch (error) {
        this.#session = NO_SESSION;
        this.#endReads((read) => read.reject(error));
      }
    }
    this.#isPolling = false;
  }

  #hasBacklog(): boolean {
    for (const { request } of this.#reads.values())
      if (request.fetchOffset < (this.#stableOffsets.get(request.partition) ?? 0n)) return true;
    return false;
  }

  /** Returns true if a read has ended. */
  async #fetchOnce(waitMs: number): Promise<boolean> {
    const session = this.#session;
    const requests = new Map<number, PartitionRequest>();
    for (const { request } of this.#reads.values()) requests.set(request.partition, request);
    const { errorCode, sessionId, partitions } = await this.fetch(session, requests, waitMs);
    if (errorCode !== CODES.none) {
      if (session === NO_SESSION) throw new Error(`Kafka has refused a fetch with error code ${errorCode}`);
      // A broker can evict a session at any time.
      this.#session = NO_SESSION;
      return false;
    }
    this.#session = sessionAfter(session, requests, sessionId);
    for (const { partition, stableOffset } of partitions) this.#stableOffsets.set(partition, stableOffset);
    const news = partitions.filter(
      (one) => one.log.length > 0 || one.errorCode !== CODES.none || one.divergesAt !== undefined,
    );
    for (const response of news) {
      const read = this.#reads.get(response.partition);
      // A read that has begun during this fetch can name another offset.
      if (read === undefined || !isSamePlace(read.request, requests.get(response.partition))) continue;
      this.#reads.delete(response.partition);
      read.resolve(response);
    }
    return news.length > 0;
  }

  #endReads(end: (read: Read) => void): void {
    for (const read of this.#reads.values()) end(read);
    this.#reads.clear();
  }
}
