/** Copies topics with one segment, without isthmus. It has no dedup window, no retry and no stored progress. */
import type { ClusterStore, Receive, SourcePosition } from 'isthmus/replication';

const READ_LIMIT = { maxBatches: 4_096, maxBytes: 2 ** 20 };
const REQUESTS_IN_FLIGHT = 16;

/** Returns a function like `wake`. The header of a request is the name of its topic. */
export function bareSender(
  store: ClusterStore<Uint8Array>,
  from: string,
  send: Receive<Uint8Array>,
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
        responses.push(send({ from, header: topic, batches: batches.map(({ data }) => data) }));
        if (responses.length >= REQUESTS_IN_FLIGHT) await responses.shift();
      }
    }
    return () => {
      lastTurn = lastTurn.then(sendAll);
    };
  }
}

export function bareReceiver(store: ClusterStore<Uint8Array>): Receive<Uint8Array> {
  return async ({ from, header, batches }) => {
    await store.transaction(header, (topic) => topic.append(0, batches, from));
    return 'stored';
  };
}
