/**
 * `replicateTopic` on a healthy link in virtual time: 100 Mbit/s, a round trip of 40 ms, and batches of 10 to 190 kB. On the shared
 * link, the requests in flight divide the bandwidth, as in gRPC, so a small request overtakes a large request.
 */
import { setImmediate as turn } from 'node:timers/promises';
import { replicateTopic } from 'isthmus/send-queue';
import { seededRandom, VirtualClock } from 'isthmus/testing';
import { FORMAT, LoopDestination, LoopSource, type SizedBatch } from './loop-host.js';

const BYTES_PER_MS = 12_500;
const ONE_WAY_MS = 20;
const END_MS = 60_000;
const MEAN_BATCH_BYTES = 100_000;

export interface LinkCase {
  /** The rate of the producers, as a share of the link. Above 1, there is always a backlog. */
  readonly load: number;
  readonly isOrdered: boolean;
  readonly maxRequestsInFlight?: number;
}

export interface LinkResult {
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

export async function runOnLink({ load, isOrdered, maxRequestsInFlight }: LinkCase): Promise<LinkResult> {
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
    await wait(ONE_WAY_MS);
    const response = await handle();
    await wait(ONE_WAY_MS);
    return response;
  }

  function transferForOneMs(): void {
    let bytesLeft = BYTES_PER_MS;
    while (bytesLeft >= 1 && transfers.length > 0) {
      const active = isOrdered ? transfers.slice(0, 1) : transfers;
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
        result.sentBytes += bytes;
        result.largestRequestBytes = Math.max(result.largestRequestBytes, bytes);
        return carry(bytes, () => receiver.store(request));
      },
    },
    {
      destinationCluster: 'west',
      format: FORMAT,
      wait,
      signal: stop.signal,
      onError: console.error,
      maxRequestsInFlight,
    },
  );

  while (clock.nowMs < END_MS) {
    if (random() < (load * BYTES_PER_MS) / MEAN_BATCH_BYTES) {
      source.append({ bytes: Math.round(10_000 + random() * 180_000), writtenAtMs: clock.nowMs });
    }
    transferForOneMs();
    await turn();
    clock.advance(1);
    await turn();
  }
  stop.abort();
  clock.advance(100);
  await done;
  return { ...result, capacityBytes: END_MS * BYTES_PER_MS };
}
