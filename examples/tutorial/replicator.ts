/** A replicator with many copies in flight. The send queue decides; this file reads, sends and stores the cursor. */
import { formatOffer } from 'isthmus/dedup-keys';
import { type CopyToSend, SendQueue, type SourcePosition } from 'isthmus/send-queue';
import { overlaps } from './layout.js';
import { type Hashes, hashesOf } from './produce.js';
import type { CopyJson, Post, Request } from './protocol.js';
import { type Message, type Segment, type Store, saveCursor, segmentOf } from './store.js';

/** The most unconfirmed batches of one source segment. It limits the memory. */
const MAX_BATCHES = 64;
/** The destination must accept a request with so many of your largest batches. */
const BATCHES_PER_REQUEST = 16;
const POLL_MS = 10;
const RETRY_MS = 1_000;

interface HashedMessage extends Hashes {
  readonly message: Message;
}
type Queue = SendQueue<readonly Message[], HashedMessage>;
type Copy = CopyToSend<readonly Message[], HashedMessage>;

export interface Host {
  readonly source: Store;
  readonly post: Post;
  readonly wait: (ms: number) => Promise<unknown>;
  /** Gets each failure. The replicator then retries. */
  readonly onError: (error: unknown) => void;
  readonly signal: AbortSignal;
}

/** Copies all segments of the source, also those that are created later, until the signal is aborted. */
export async function runReplicator(host: Host): Promise<void> {
  const running: { segment: Segment; queue: Queue; loop: Promise<void> }[] = [];
  await repeat(host, async () => {
    for (const segment of host.source.read().slice(running.length)) {
      // Each earlier segment with some of the same keys is an ancestor.
      const ancestors = running.filter((earlier) => overlaps(earlier.segment.range, segment.range));
      const queue: Queue = new SendQueue({
        sourceCluster: host.source.cluster,
        segment,
        parents: ancestors.map((ancestor) => ancestor.queue),
        cursor: segment.cursor === 0 ? undefined : positionOf(segment, segment.cursor - 1),
        decode: (messages) => messages.map((message) => ({ ...hashesOf(message.key), message })),
      });
      running.push({ segment, queue, loop: repeat(host, () => pass(host, segment.segmentId, queue)) });
    }
    return 'again';
  });
  await Promise.all(running.map(({ loop }) => loop));
}

async function pass(host: Host, segmentId: number, queue: Queue): Promise<'again' | 'done'> {
  // 1. Add the next batches. One read gives both the batches and the seal, so no batch can come after `end`.
  const segment = segmentOf(host.source.read(), segmentId);
  const first = countUpTo(queue.readAfter);
  const room = MAX_BATCHES - queue.size;
  for (const [i, data] of segment.batches.slice(first, first + room).entries()) {
    queue.add({ position: positionOf(segment, first + i), data });
  }
  if (segment.isSealed && countUpTo(queue.readAfter) === segment.batches.length) queue.end();

  // 2. Store the cursor. An old cursor does no harm, so you can also do this less often.
  const confirmed = countUpTo(queue.cursor);
  if (confirmed > segment.cursor) saveCursor(host.source, segmentId, confirmed);
  if (queue.isDrained) return 'done';

  // 3. At first, and after each failure, the queue needs the segments of the destination.
  if (queue.needsDestination) queue.start(await ask(host, { type: 'segments' }));

  // 4. Send the new copies, and do not wait for the response.
  const copies = queue.take(BATCHES_PER_REQUEST);
  if (copies.length > 0) void send(host, queue, copies);
  return 'again';
}

async function send(host: Host, queue: Queue, copies: readonly Copy[]): Promise<void> {
  try {
    const responses = await ask<unknown[]>(host, { type: 'store', copies: copies.map(toJson) });
    for (const [i, copy] of copies.entries()) queue.settle(copy, responses[i]);
  } catch (error) {
    host.onError(error);
    await host.wait(RETRY_MS);
    for (const copy of copies) queue.settle(copy, error);
  }
}

function toJson(copy: Copy): CopyJson {
  const messages = copy.kind === 'verbatim' ? copy.data : copy.messages.map(({ message }) => message);
  return { segmentId: copy.segmentId, producer: copy.producer, offer: formatOffer(copy.offer), messages };
}

async function ask<Response>(host: Host, request: Request): Promise<Response> {
  return JSON.parse(await host.post(JSON.stringify(request)));
}

async function repeat(host: Host, work: () => Promise<'again' | 'done'>): Promise<void> {
  while (!host.signal.aborted) {
    try {
      if ((await work()) === 'done') return;
      await host.wait(POLL_MS);
    } catch (error) {
      host.onError(error);
      await host.wait(RETRY_MS);
    }
  }
}

function positionOf(segment: Segment, index: number): SourcePosition {
  return { ledgerId: BigInt(segment.segmentId), entryId: BigInt(index) };
}

/** The number of batches up to and including a position. */
function countUpTo(position: SourcePosition | undefined): number {
  return position === undefined ? 0 : Number(position.entryId) + 1;
}
