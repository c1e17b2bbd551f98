/** Tests `createHttpsSender`, which stores the records of one program in a folder until they are sent. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { refusal } from '../../support/expect.js';
import { until } from '../../support/until.js';
import { program } from './program.js';

it('records that were stored during an outage are sent by the next process, in order', async () => {
  const { target, start, stored } = await program();
  const first = start();
  await first.send({ key: 'anna', payload: '1' });
  await first.flush();
  expect([stored(), first.status()]).toEqual([['1'], { state: 'running', unsent: 0 }]);
  await target.down();
  await Promise.all(['2', '3', '4'].map((payload) => first.send({ key: 'anna', payload })));
  await until(() => first.status().state === 'unavailable');
  expect(first.status().unsent).toBe(3);
  await first.stop();
  await target.up();
  const second = start();
  await second.send({ key: 'anna', payload: '5' });
  await second.flush();
  expect(stored()).toEqual(['1', '2', '3', '4', '5']);
});

it('the sender status never underreports how many records have yet to reach the target server', async () => {
  const { target, start } = await program();
  const sender = start();
  const all = 5_000;
  await Promise.all(Array.from({ length: all }, (_, n) => sender.send({ key: `k${n % 9}`, payload: `${n}` })));
  let isOver = false;
  const flushed = sender.flush().then(() => {
    isOver = true;
  });
  const lies: string[] = [];
  while (!isOver) {
    const { unsent = 0 } = sender.status();
    const missing = all - target.stored('orders').length;
    if (unsent < missing || unsent > all) lies.push(`${unsent} unsent, ${missing} missing`);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  await flushed;
  expect([lies, sender.status().unsent]).toEqual([[], 0]);
});

it('if the target server does not pass its checks, the status names the reason, and records wait', async () => {
  const { target, lines, start } = await program({ topics: {} });
  const sender = start();
  await sender.send({ payload: 'x' });
  await until(() => sender.status().state === 'target_missing');
  expect([sender.status().unsent, target.stored()]).toEqual([1, []]);
  expect(lines).toContain('the target is not ready, so records wait {"reason":"a check failed: target_missing"}');
});

it('the status names a record that the target server refuses, and later records follow once it is skipped', async () => {
  const { target, start, stored } = await program();
  const orders = target.broker.topics.get('orders');
  if (orders !== undefined) orders.refuses = ({ payload }) => Buffer.from(payload).toString() === '2';
  const sender = start({ queues: 1 });
  for (const payload of ['1', '2', '3']) await sender.send({ payload });
  await until(() => sender.status().blockedAt !== undefined);
  expect(sender.status()).toMatchObject({ state: 'rejected_record', status: 400, unsent: 2, blockedAt: { offset: 1 } });
  await expect(sender.skip(2)).rejects.toThrow(/blocked at offset 2/);
  await sender.skip(1);
  await sender.flush();
  expect(stored()).toEqual(['1', '3']);
});

it('two senders in one process cannot use the same storage folder at the same time', async () => {
  const { start } = await program();
  const first = start();
  await first.send({ payload: '1' });
  await expect(start().send({ payload: '2' })).rejects.toThrow(/another sender of this process uses it/);
  await first.stop();
  await start().send({ payload: '3' });
});

it('a sender refuses invalid options, and records that are empty, too large, or neither text nor bytes', async () => {
  const { target, start } = await program();
  const remote = { url: target.url, topic: 'orders', ...target.credential };
  expect(refusal(() => start({ queues: 9 }))).toBe('invalidArgument');
  expect(refusal(() => start({ onRefused: 'drop' as never }))).toBe('invalidArgument');
  for (const folder of [undefined as never, '']) expect(refusal(() => start({ folder }))).toBe('invalidArgument');
  for (const wrong of [{ topic: undefined }, { password: undefined }, { password: '' }, { password: 'x'.repeat(73) }]) {
    expect(refusal(() => start({ remote: { ...remote, ...(wrong as object) } }))).toBe('invalidArgument');
  }
  const sender = start();
  await expect(sender.send({ payload: '' })).rejects.toMatchObject({ code: 'invalidArgument' });
  await expect(sender.send({ payload: 'x'.repeat(1024 * 1024 + 1) })).rejects.toThrow(/1 to 1048576/);
  await expect(sender.send({ payload: { n: 1 } as never })).rejects.toThrow(/it must be text or a Uint8Array/);
});

it('a logger that throws causes only warnings, and the sender still stops and releases its folder', async () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warnings.mockRestore());
  const { start } = await program({ topics: {} });
  const error = vi.fn(() => {
    throw new Error('the log is full');
  });
  const logger = { error, warn: () => undefined, info: () => undefined };
  const first = start({ logger });
  await until(() => error.mock.calls.length > 0);
  await expect(start({ logger }).flush()).rejects.toThrow(/another sender/);
  await first.stop();
  expect(warnings.mock.calls.filter(([text]) => `${text}`.includes('the log is full'))).toHaveLength(2);
  await start().send({ payload: '1' });
});

it('a sender with another number of queues still sends nothing to a target topic that was replaced', async () => {
  const { target, start, stored } = await program();
  const first = start();
  await first.send({ payload: '1' });
  await first.flush();
  await first.stop();
  Object.assign(target.broker.topics.get('orders') ?? {}, { id: '00000000000000bb' });
  const second = start({ queues: 1 });
  await Promise.all(['2', '3'].map((payload) => second.send({ payload })));
  await until(() => second.status().state === 'target_replaced' || stored().length > 1);
  expect(stored()).toEqual(['1']);
  await second.acceptTarget();
  await second.flush();
  // With one queue, both records are in the same request.
  expect([stored(), target.requests.at(-1)?.messages]).toEqual([['1', '2', '3'], 2]);
});

it('the status has no number of unsent records before the folder is open, and keeps the number after a stop', async () => {
  const { start } = await program({ topics: {} });
  const first = start();
  await first.send({ payload: '1' });
  await Promise.all([first.send({ payload: '2' }), first.stop()]);
  expect(first.status()).toEqual({ state: 'stopped', unsent: 2 });
  const second = start();
  expect(second.status()).toEqual({ state: 'unknown', unsent: undefined });
  await until(() => second.status().unsent === 2);
});

it('a stopped sender refuses further calls, and a second stop does not release the folder of the next sender', async () => {
  const { start } = await program();
  const first = start();
  await first.stop();
  for (const call of [() => first.flush(), () => first.skip(0), () => first.acceptTarget()]) {
    await expect(call()).rejects.toThrow('the sender is stopped');
  }
  await start().send({ payload: '1' });
  await first.stop();
  await expect(start().send({ payload: '2' })).rejects.toThrow(/another sender/);
});

it('a flush without unsent records resolves while the target is down, also after a change of queues or topic', async () => {
  const { target, start } = await program();
  const first = start();
  await first.send({ payload: '1' });
  await first.flush();
  await first.stop();
  await target.down();
  for (const change of [{ queues: 2 }, { remote: { url: target.url, topic: 'bills', ...target.credential } }]) {
    const next = start(change);
    await next.flush();
    expect(next.status().unsent).toBe(0);
    await next.stop();
  }
});
