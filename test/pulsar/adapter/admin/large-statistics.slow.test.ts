/** The statistics of a topic grow with its partitions times its subscriptions. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PulsarAdmin } from 'isthmus/adapters/pulsar';
import { expect, it, onTestFinished } from 'vitest';

it('statistics that exceed the limit of one answer are read for each partition from then on', async () => {
  let wholes = 0;
  const server = createServer(({ url = '' }, response) => {
    const partition = /-partition-(\d)\/stats/.exec(url)?.[1];
    if (partition !== undefined) return response.end(`{"subscriptions":{"app":{"msgBacklog":${partition}}}}`);
    if (url.endsWith('/partitions')) return response.end('{"partitions":2}');
    wholes++;
    return response.end(Buffer.alloc(65 * 2 ** 20));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const admin = new PulsarAdmin({ urls: [`http://127.0.0.1:${(server.address() as AddressInfo).port}`] });
  for (let i = 0; i < 2; i++) {
    const read = await admin.subscriptions('persistent://t/n/wide');
    expect(read.type === 'ok' ? [...(read.value.get('app')?.backlogs.values() ?? [])] : read).toEqual([0, 1]);
  }
  expect(wholes).toBe(1);
});
