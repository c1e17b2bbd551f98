/** The switch programs of `deploy`. The one for HAProxy runs against a real HAProxy. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { startHaproxy } from '../../support/haproxy.js';

/** Starts a server that sends its name to each client, and returns its port. */
async function serve(name: string): Promise<number> {
  const server = createServer((socket) => void socket.on('error', () => undefined).write(name));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

async function reach(port: number) {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  const ended = new Promise<string>((resolve) => socket.once('close', () => resolve('closed')));
  const name = await Promise.race([
    ended,
    new Promise<string>((resolve) => socket.once('data', (text) => resolve(`${text}`))),
  ]);
  return { name, ended };
}

const start = async () => startHaproxy(await serve('source'), await serve('destination'));

it('the program for HAProxy leads new connections to each end, ends the earlier ones, and is safe to repeat', async () => {
  const { port, switchTo } = await start();
  let client = await reach(port);
  expect(client.name).toBe('source');
  for (const to of ['closed', 'destination', 'source', 'closed', 'source']) {
    await switchTo(to);
    await switchTo(to);
    await client.ended;
    client = await reach(port);
    expect(client.name).toBe(to);
  }
});

it('a restart of HAProxy keeps each switch', async () => {
  const { port, switchTo, restart } = await start();
  for (const to of ['closed', 'destination', 'source']) {
    await switchTo(to);
    await restart();
    await restart();
    expect((await reach(port)).name).toBe(to);
  }
});

it.each([
  [
    'a state file in a missing folder',
    'closed',
    { HAPROXY_STATE_FILES: '/missing/state' },
    'cannot write the state file',
  ],
  ['an unknown argument', 'open', {}, 'must be closed, source or destination'],
  ['an unknown backend', 'closed', { HAPROXY_BACKEND: 'other' }, 'found no server in other'],
])('the program for HAProxy fails with %s, and changes nothing', async (_, to, env, text) => {
  const { port, switchTo } = await start();
  await expect(switchTo(to, env)).rejects.toThrow(text);
  expect((await reach(port)).name).toBe('source');
});

it('the program for Kubernetes has the syntax of a shell script', () => {
  expect(() => execFileSync('sh', ['-n', 'deploy/switch-kubernetes.sh'])).not.toThrow();
});
