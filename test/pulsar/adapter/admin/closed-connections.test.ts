import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { PulsarAdmin } from 'isthmus/adapters/pulsar';
import { expect, it, onTestFinished, vi } from 'vitest';

it('a request passes many connections that the broker has closed, without a warning of Node', async () => {
  const server = createServer((_, response) => response.end('{}'));
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const warn = vi.spyOn(process, 'emitWarning');
  onTestFinished(() => {
    warn.mockRestore();
    server.close().closeAllConnections();
  });
  const admin = new PulsarAdmin({ urls: [`http://127.0.0.1:${(server.address() as AddressInfo).port}`] });
  const read = (i: number) => admin.read(`clusters/c${i}`, (value) => value);
  await Promise.all(Array.from({ length: 30 }, (_, i) => read(i)));
  await new Promise(setImmediate);
  const resets = Array.from(sockets, (socket) => socket.resetAndDestroy());
  expect(resets.length).toBeGreaterThan(10);
  expect(await read(0)).toEqual({ type: 'ok', value: {} });
  expect(warn).not.toHaveBeenCalled();
});
