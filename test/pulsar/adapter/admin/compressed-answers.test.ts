import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { PulsarAdmin } from 'isthmus/adapters/pulsar';
import { expect, it, onTestFinished } from 'vitest';

/** Reads from a server that sends this body, and only to a client that accepts gzip. */
async function read(body: Buffer, status = 200) {
  const server = createServer(({ headers }, response) =>
    headers['accept-encoding'] === 'gzip'
      ? response.writeHead(status, { 'content-encoding': 'gzip' }).end(body)
      : response.writeHead(406).end(),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const admin = new PulsarAdmin({ urls: [`http://127.0.0.1:${(server.address() as AddressInfo).port}`] });
  return admin.read('clusters', (value) => value);
}

it('an answer comes compressed, and so can the reason of a refusal', async () => {
  expect(await read(gzipSync('["east"]'))).toEqual({ type: 'ok', value: ['east'] });
  expect(await read(gzipSync('{"reason":"no topic"}'), 404)).toEqual({ type: 'notFound', reason: 'no topic' });
  expect(await read(Buffer.alloc(0), 204)).toEqual({ type: 'ok', value: undefined });
});

it.each([
  ['is cut off', gzipSync('["east"]').subarray(0, 15), 'unexpected end'],
  [
    'unpacks to more than 64 MiB',
    Buffer.concat(Array(65).fill(gzipSync(Buffer.alloc(2 ** 20)))),
    'an answer of more than',
  ],
])('a compressed answer that %s is a failure', async (_, body, reason) => {
  expect(await read(body)).toEqual({ type: 'unavailable', reason: expect.stringContaining(reason) });
});
