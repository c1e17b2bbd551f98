/** The status of `createHttpsSender` names what keeps it from sending, and its checks do not lock the user out. */
import { startFakeTarget } from 'isthmus/https-sender/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../src/platform/index.js';
import { eventually } from '../wait.js';
import { program } from './program.js';

it('after a wrong password, the first check waits 30 s before the next login', async () => {
  const sleep = vi.spyOn(systemClock, 'sleep');
  onTestFinished(() => sleep.mockRestore());
  const { target, start } = await program();
  const { url, caPem, credential } = target;
  const sender = start({ remote: { url, caPem, topic: 'orders', ...credential, password: 'wrong' } });
  await eventually(() => sender.status().state === 'auth_failed');
  expect(sleep.mock.calls.map(([ms]) => ms)).toContain(30_000);
  expect(target.requests.filter(({ user }) => user !== undefined)).toHaveLength(1);
});

it('a changed user is checked before anything is sent, also after another restart', async () => {
  const { target, start, stored } = await program({ users: { replicator: {}, root: { isAdmin: true } } });
  const first = start();
  await first.send({ payload: '1' });
  await first.flush();
  await first.stop();
  const { url, caPem, credential } = target;
  for (const payload of ['2', '3']) {
    const asRoot = start({ remote: { url, caPem, topic: 'orders', ...credential, username: 'root' } });
    await asRoot.send({ key: 'anna', payload });
    await eventually(() => asRoot.status().state === 'admin_credential' || stored().length > 1);
    await asRoot.stop();
  }
  expect(stored()).toEqual(['1']);
  const last = start();
  await last.flush();
  expect([stored(), last.status()]).toEqual([['1', '2', '3'], { state: 'running', unsent: 0 }]);
});

it('a changed URL is checked, and a topic with another ID there gets records only after `acceptTarget`', async () => {
  const { start } = await program();
  const first = start();
  await first.send({ payload: '1' });
  await first.flush();
  await first.stop();
  const other = await startFakeTarget({ topics: { orders: { id: '00000000000000bb' } } });
  onTestFinished(() => other.down());
  const next = start({ remote: { url: other.url, caPem: other.caPem, topic: 'orders', ...other.credential } });
  await next.send({ payload: '2' });
  await eventually(() => next.status().state === 'target_replaced');
  expect([other.requests.some(({ kind }) => kind === 'users'), other.stored()]).toEqual([true, []]);
  await next.acceptTarget();
  await next.flush();
  expect(other.stored()).toHaveLength(1);
});

it('after the first check has passed, its earlier failure is not shown', async () => {
  const { target, start } = await program();
  await target.down();
  const sender = start();
  await sender.send({ payload: '1' });
  await eventually(() => sender.status().state === 'unavailable');
  await target.up();
  await sender.flush();
  expect(sender.status()).toEqual({ state: 'running', unsent: 0 });
});
