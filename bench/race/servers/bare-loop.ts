/** Copies topics with one segment, without isthmus. It has no dedup window, no retry and no stored progress. */
import type { ClusterStore, Receive, SourcePosition } from 'isthmus/replication';
import type { Batch } from './batch.js';
import { format, type Message } from './format.js';

const READ_LIMIT = { maxBatches: 4_096, maxBytes: 2 ** 20 };
const REQUESTS_IN_FLIGHT = 16;
const HASHES = 2 ** 16;

/** The topic, and the number of batches for each segment of the destination. */
type Header = readonly [topic: string, counts: readonly number[]];

/** Returns a function like `wake`. `segmentsOf` gives the number of equal segments that a topic has on the destination. */
export function bareSender(
  store: ClusterStore<Batch>,
  from: string,
  send: Receive<Batch>,
  segmentsOf: (topic: string) => number,
): (topic: string) => void {
  const loops = new Map<string, () => void>();
  return (topic) => {
    const wake = loops.get(topic) ?? topicLoop(topic);
    loops.set(topic, wake);
    wake();
  };

  function topicLoop(topic: string): () => void {
    const responses: Promise<string>[] = [];
    let after: SourcePosition | undefined;
    let lastTurn = Promise.resolve();
    async function sendAll(): Promise<void> {
      for (;;) {
        const { batches } = await store.topic(topic).read(0, after, READ_LIMIT);
        if (batches.length === 0) return;
        after = batches.at(-1)?.position;
        const bySegment = divide(
          batches.map(({ data }) => data),
          segmentsOf(topic),
        );
        const header: Header = [topic, bySegment.map(({ length }) => length)];
        responses.push(
          send({ from, header: JSON.stringify(header), batches: bySegment.reduce((all, one) => all.concat(one)) }),
        );
        if (responses.length >= REQUESTS_IN_FLIGHT) await responses.shift();
      }
    }
    return () => {
      lastTurn = lastTurn.then(sendAll);
    };
  }
}

/** Returns the batches for each segment. */
function divide(batches: Batch[], segments: number): Batch[][] {
  if (segments === 1) return [batches];
  const bySegment = Array.from({ length: segments }, (): Batch[] => []);
  for (const batch of batches) {
    const parts = bySegment.map((): Message[] => []);
    for (const message of format.decode(batch))
      parts[Math.floor(((message.segmentHash ?? 0) * segments) / HASHES)]?.push(message);
    for (const [i, part] of parts.entries()) if (part.length > 0) bySegment[i]?.push(format.encode(part));
  }
  return bySegment;
}

export function bareReceiver(store: ClusterStore<Batch>): Receive<Batch> {
  return async ({ from, header, batches }) => {
    const [name, counts]: Header = JSON.parse(header);
    await store.transaction(name, async (topic) => {
      let start = 0;
      for (const [segmentId, count] of counts.entries()) {
        if (count > 0) await topic.append(segmentId, batches.slice(start, start + count), from);
        start += count;
      }
    });
    return 'stored';
  };
}
