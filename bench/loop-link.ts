/**
 * `replicateTopic` with its defaults on a healthy link in virtual time, with batches of 10 to 190 kB. On a `shared` link, the requests
 * in flight divide the bandwidth, as in gRPC, so a small request overtakes a large request. A link with `jitter` sends one request after
 * the other, and delays each by up to 10 ms more.
 */
import { setImmediate as turn } from 'node:timers/promises';
import { replicateTopic } from 'isthmus/send-queue';
import { seededRandom, VirtualClock } from 'isthmus/testing';
import { FORMAT, LoopDestination, LoopSource, type SizedBatch } from './loop-host.js';

const JITTER_MS = 10;
const MEAN_BATCH_BYTES = 100_000;

export const NEAR = { name: '100 Mbit/s and 40 ms', bytesPerMs: 12_500, oneWayMs: 20, endMs: 60_000 };
export const FAR = { name: '1 Gbit/s and 100 ms', bytesPerMs: 125_000, oneWayMs: 50, endMs: 20_000 };

export interface LinkCase {
  readonly link: typeof NEAR;
  /** The rate of the producers, as a share of the link. Above 1, there is always a backlog. */
  readonly load: number;
  readonly order: 'ordered' | 'shared' | 'jitter';
  /** The sizes of the batches lie between 10 % and 190 % of this. */
  readonly meanBatchBytes?: number;
}

export interface LinkResult {
  /** The bytes that have arrived, whether or not they were stored. */
  readonly sentBytes: number;
  readonly storedBytes: number;
  /** The bytes that the link could have carried. */
  readonly capacityBytes: number;
  readonly largestRequestBytes: number;
  /** From the write of a batch to its copy. */
  readonly longestWaitMs: number;
}

interface Transfer {
  bytesLeft: number;
  readonly onArrival: () => void;
}

export async function runOnLink({
  link,
  load,
  order,
  meanBatchBytes = MEAN_BATCH_BYTES,
}: LinkCase): Promise<LinkResult> {
  const { bytesPerMs, oneWayMs, endMs } = link;
  const clock = new VirtualClock(0);
  const wait = (ms: number): Promise<void> => new Promise((resolve) => clock.schedule(ms, resolve));
  const random = seededRandom(1);
  const result = { sentBytes: 0, storedBytes: 0, largestRequestBytes: 0, longestWaitMs: 0 };
  const source = new LoopSource();
  const receiver = new LoopDestination((batch: SizedBatch) => {
    result.storedBytes += batch.bytes;
    result.longestWaitMs = Math.max(result.longestWaitMs, clock.nowMs - batch.writtenAtMs);
  });
  let transfers: Transfer[] = [];

  async function carry<Response>(bytes: number, handle: () => Promise<Response>): Promise<Response> {
    await new Promise<void>((onArrival) => transfers.push({ bytesLeft: bytes, onArrival }));
    await wait(oneWayMs + (order === 'jitter' ? Math.round(random() * JITTER_MS) : 0));
    const response = await handle();
    await wait(oneWayMs);
    return response;
  }

  function transferForOneMs(): void {
    let bytesLeft = bytesPerMs;
    while (bytesLeft >= 1 && transfers.length > 0) {
      const active = order === 'shared' ? transfers : transfers.slice(0, 1);
      const each = Math.min(bytesLeft / active.length, ...active.map((transfer) => transfer.bytesLeft));
      for (const transfer of active) transfer.bytesLeft -= each;
      bytesLeft -= each * active.length;
      for (const transfer of transfers) if (transfer.bytesLeft < 1) transfer.onArrival();
      transfers = transfers.filter((transfer) => transfer.bytesLeft >= 1);
    }
  }

  const stop = new AbortController();
  const { done } = replicateTopic(
    source,
    {
      describe: (request) => carry(100, () => receiver.describe(request)),
      store(request) {
        const bytes = request.copies.reduce((sum, { data }) => sum + data.bytes, 0);
        result.largestRequestBytes = Math.max(result.largestRequestBytes, bytes);
        return carry(bytes, () => {
          result.sentBytes += bytes;
          return receiver.store(request);
        });
      },
    },
    {
      destinationCluster: 'west',
      format: FORMAT,
      wait,
      signal: stop.signal,
      onError: console.error,
    },
  );

  while (clock.nowMs < endMs) {
    for (let due = (load * bytesPerMs) / meanBatchBytes; due > 0 && random() < due; due--) {
      source.append({ bytes: Math.round(meanBatchBytes * (0.1 + random() * 1.8)), writtenAtMs: clock.nowMs });
    }
    transferForOneMs();
    await turn();
    clock.advance(1);
    await turn();
  }
  stop.abort();
  clock.advance(100);
  await done;
  return { ...result, capacityBytes: endMs * bytesPerMs };
}
