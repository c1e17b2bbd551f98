/** Tests `createHttpsSender` with a target server that refuses records. */
import { openSenderStore, type RefusedRecord } from 'isthmus/https-sender';
import type { SentMessage } from 'isthmus/https-sender/testing';
import { expect, it } from 'vitest';
import { cases } from '../../support/cases.js';
import { eventually } from '../wait.js';
import { program } from './program.js';

const SCHEMA = {
  refuses: ({ payload }: SentMessage) => `${payload}`.includes('bad'),
  explains: ({ payload }: SentMessage) => `validation failed\n- at '/id': got ${payload}, want integer`,
};
const withSchema = () => program({ topics: { orders: SCHEMA } });

it('only blockedRecord has a refused record and its reason, and neither the status nor the log quotes them', async () => {
  const { start, lines } = await withSchema();
  const sender = start();
  expect(sender.blockedRecord()).toBeUndefined();
  await sender.send({ key: 'anna', payload: '"bad"' });
  await eventually(() => sender.status().blockedAt !== undefined);
  const reason = `invalid argument: schema: validation failed - at '/id': got "bad", want integer`;
  const state = 'rejected_record';
  expect(sender.status()).toEqual({
    state,
    status: 400,
    reason: 'the target does not accept a record: blockedRecord() has its explanation',
    unsent: 1,
    blockedAt: { offset: 0, state },
  });
  const [key, payload] = [Buffer.from('anna'), Buffer.from('"bad"')];
  expect(sender.blockedRecord()).toEqual({ offset: 0, key, payload, state, status: 400, reason });
  expect(lines.join()).toMatch(/blocked at a record/);
  expect(lines.join()).not.toMatch(/bad|validation/);
});

const REFUSED = cases(100) * 100;

it(`${REFUSED} refused records with a policy for them do not stop the good ones`, async () => {
  const { start, stored } = await withSchema();
  const refused: number[] = [];
  const sender = start({
    onRefused: ({ offset }) => {
      refused.push(offset);
      return 'skip';
    },
  });
  // The refused records come in runs of 100. Each run is followed by 20 good records with the same keys.
  const offsets = Array.from({ length: (REFUSED / 100) * 120 }, (_, n) => n);
  const isGood = (n: number) => n % 120 >= 100;
  const payloadOf = (n: number) => (isGood(n) ? `${n}` : n % 50 === 0 ? `"bad ${n}"` : `bad ${n}`);
  await Promise.all(offsets.map((n) => sender.send({ key: `k${n % 7}`, payload: payloadOf(n) })));
  await sender.flush();
  const byKey = (a: number, b: number) => (a % 7) - (b % 7);
  expect(stored().map(Number).sort(byKey)).toEqual(offsets.filter(isGood).sort(byKey));
  expect(refused.sort((a, b) => a - b)).toEqual(offsets.filter((n) => !isGood(n)));
  expect(sender.status()).toEqual({ state: 'running', unsent: 0, skipped: REFUSED });
}, 300_000);

it('with the policy "skip", each dropped record is logged with its offset', async () => {
  const { start, stored, lines } = await withSchema();
  const sender = start({ onRefused: 'skip', queues: 1 });
  for (const payload of ['1', 'bad', '3']) await sender.send({ payload });
  await sender.flush();
  await sender.stop();
  expect([stored(), sender.status()]).toEqual([['1', '3'], { state: 'stopped', unsent: 0, skipped: 1 }]);
  expect(lines.filter((line) => line.includes('record'))).toEqual([expect.stringMatching(/skipped.*"offset":1/)]);
});

it.each<[string, (record: RefusedRecord) => unknown, RegExp]>([
  ['rejects', () => Promise.reject(new Error('the disk is full')), /onRefused failed.*the disk is full/],
  ['returns nothing', () => undefined, /onRefused failed.*expected skip or wait/],
  ['returns a dead letter', ({ payload }) => ({ text: `${payload}` }), /onRefused failed.*expected skip or wait/],
])('if onRefused %s, the record waits, and the log says why', async (_, onRefused, line) => {
  const { start, lines } = await withSchema();
  const sender = start({ onRefused: onRefused as never });
  await sender.send({ payload: 'bad' });
  await eventually(() => sender.status().blockedAt !== undefined);
  expect([sender.status().unsent, lines.join('\n')]).toEqual([1, expect.stringMatching(line)]);
  expect(lines.join()).not.toContain('bad');
});

it('a record stays in the folder until onRefused has answered, and an answer that never comes does not delay a stop', async () => {
  const { start } = await withSchema();
  const asked: RefusedRecord[] = [];
  const first = start({ onRefused: (record) => new Promise(() => asked.push(record)) });
  await first.send({ payload: 'bad' });
  await eventually(() => asked.length === 1);
  await first.stop();
  const second = start({ onRefused: (record) => (asked.push(record) > 0 ? 'skip' : 'wait') });
  await second.flush();
  expect(asked.map(({ payload }) => `${payload}`)).toEqual(['bad', 'bad']);
});

it('more than 60 records can be skipped by hand in a minute, and the folder forgets skips that the cursor has passed', async () => {
  const { start, folder } = await withSchema();
  const sender = start({ queues: 1 });
  for (const count of [70, 1]) {
    const offsets = await Promise.all(Array.from({ length: count }, () => sender.send({ payload: 'bad' })));
    for (const offset of offsets) {
      await eventually(() => sender.status().blockedAt?.offset === offset);
      await sender.skip(offset);
    }
    await sender.flush();
  }
  await sender.stop();
  const store = await openSenderStore(folder);
  expect((await store.registry.read()).links[0]?.skips).toEqual([{ partition: 0, offset: 70 }]);
  await store.close();
});

it('if the target topic stops taking records, no record is blamed, and neither a skip nor a policy drops one', async () => {
  const { target, start } = await program();
  const sender = start({ onRefused: 'skip' });
  await sender.send({ payload: '1' });
  await sender.flush();
  Object.assign(target.broker.topics.get('orders') ?? {}, { fanoutDelayMs: 5_000 });
  await sender.send({ payload: '2' });
  await eventually(() => sender.status().state !== 'running');
  expect(sender.status()).toEqual({ state: 'target_read_only', status: 409, unsent: 1 });
  await expect(sender.skip(1)).rejects.toThrow(/not reported as blocked/);
});
