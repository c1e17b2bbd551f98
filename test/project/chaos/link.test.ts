/** Tests the links of fault runs between two sockets on loopback. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { promisify } from 'node:util';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Link, type LinkOptions } from '../../../scripts/chaos/link.js';

const until = (check: () => void) => vi.waitFor(check, { timeout: 20_000 });

function watch(socket: Socket) {
  const end = { socket, received: '', isClosed: false };
  socket.on('data', (bytes) => {
    end.received += bytes;
  });
  socket.on('error', () => undefined);
  socket.on('close', () => {
    end.isClosed = true;
  });
  return end;
}

async function connected(options: LinkOptions = {}) {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const link = new Link(1, options);
  onTestFinished(() => {
    link.close();
    server.close();
  });
  const port = await link.relayTo((server.address() as AddressInfo).port);
  const near = watch(connect(port, '127.0.0.1'));
  const far = watch((await once(server, 'connection'))[0] as Socket);
  /** Sends bytes out, and waits until later bytes have come back. A working link would have delivered the first by then. */
  const sendOut = async (text: string) => {
    near.socket.write(text);
    for (const expected of ['1', '12', '123']) {
      far.socket.write(expected.slice(-1));
      await until(() => expect(near.received).toBe(expected));
    }
  };
  return { link, port, near, far, sendOut };
}

it('a link delivers more bytes than its window in order, and then the close', async () => {
  const { near, far } = await connected();
  const text = randomBytes(3_000_000).toString('hex');
  near.socket.end(text);
  await until(() => expect(far.isClosed).toBe(true));
  expect(far.received === text).toBe(true);
});

it('a link like TCP delivers more bytes than its window in order, and counts them', async () => {
  const { link, near, far } = await connected({ isLikeTcp: true });
  const text = randomBytes(3_000_000).toString('hex');
  near.socket.end(text);
  await until(() => expect(far.isClosed).toBe(true));
  expect([far.received === text, link.carriedBytes]).toEqual([true, text.length]);
});

it('a link that holds one way delivers its bytes when it is healed, also after their sender has gone', async () => {
  const { link, near, far, sendOut } = await connected();
  link.fail({ type: 'hold', ways: ['out'] });
  await sendOut('late');
  near.socket.destroy();
  await until(() => expect(near.isClosed).toBe(true));
  expect(far).toMatchObject({ received: '', isClosed: false });
  link.heal();
  await until(() => expect(far).toMatchObject({ received: 'late', isClosed: true }));
});

it('a link that swallows one way keeps the connection open, and ends it without the bytes when it is healed', async () => {
  const { link, near, far, sendOut } = await connected();
  link.fail({ type: 'swallow', ways: ['out'] });
  await sendOut('gone');
  expect([near.isClosed, far.isClosed]).toEqual([false, false]);
  link.heal();
  await until(() => expect([near.isClosed, far.isClosed]).toEqual([true, true]));
  expect(far.received).toBe('');
});

it('a cut link ends open and new connections', async () => {
  const { link, port, near, far } = await connected();
  link.fail({ type: 'cut' });
  const next = watch(connect(port, '127.0.0.1'));
  await until(() => expect([near.isClosed, far.isClosed, next.isClosed]).toEqual([true, true, true]));
});

it('a process with routes connects to the relay in place of the port that it names', async () => {
  const servers = ['named', 'relay'].map((name) => createServer((socket) => socket.end(name)).listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  onTestFinished(() => {
    for (const server of servers) server.close();
  });
  const [named = 0, relay] = servers.map((server) => (server.address() as AddressInfo).port);
  const routes = new URL('../../../scripts/chaos/routes.mjs', import.meta.url).href;
  const script = `require('node:net').connect(${named}, '127.0.0.1').pipe(process.stdout)`;
  const env = { ...process.env, CHAOS_ROUTES: JSON.stringify({ [named]: relay }) };
  const { stdout } = await promisify(execFile)(process.execPath, ['--import', routes, '-e', script], { env });
  expect(stdout).toBe('relay');
});
