import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { freePort, reserve } from '../../scripts/free-ports.js';

const MODULE = new URL('../../scripts/free-ports.ts', import.meta.url);

it('gives ports that the system never chooses itself, and none twice', async () => {
  const ports = await Promise.all(Array.from({ length: 200 }, freePort));
  expect(new Set(ports).size).toBe(200);
  expect(Math.max(...ports)).toBeLessThan(32_768);
});

it('keeps a port from other processes while no server listens on it', async () => {
  const port = await freePort();
  const program = `console.log(await (await import('${MODULE}')).reserve(${port}))`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program]);
  expect(stdout).toContain('false');
  const server = createServer();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  server.close();
});

it('gives no port on which another program listens', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  expect(await reserve((server.address() as AddressInfo).port)).toBe(false);
  server.close();
});
