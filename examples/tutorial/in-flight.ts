/** The last step of the tutorial: the replicator runs over HTTP, while both clusters split. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { postTo, serverFor } from './http.js';
import { applyShape, shapeFrom } from './layout.js';
import { produce } from './produce.js';
import { runReplicator } from './replicator.js';
import { isReplicated, type Store } from './store.js';

export async function replicateThroughSplits(east: Store, west: Store): Promise<void> {
  const server = serverFor(west).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;

  // A delay stands for the distance between the clusters. It keeps several requests in flight.
  const postToWest = postTo('west', `http://127.0.0.1:${port}`);
  const post = (body: string) => wait(30).then(() => postToWest(body));

  const stop = new AbortController();
  const replicator = runReplicator({ source: east, post, wait, onError: console.error, signal: stop.signal });

  for (let number = 1; number <= 20; number++) {
    const messages = ['dan', 'eve', 'lena'].map((key) => ({ key, value: `${number}` }));
    produce(east, messages);
    if (number === 8) applyShape(west, shapeFrom([0, 0x8000, 0xa000, 0xc000]));
    if (number === 14) applyShape(east, shapeFrom([0, 0x8000, 0xc000, 0xe000]));
    await wait(10);
  }

  while (!isReplicated(east)) await wait(10);
  stop.abort();
  await replicator;
  // Late requests still get their responses, and the server does not keep the process alive.
  server.unref();
}
