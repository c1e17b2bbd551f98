import { expect, it } from 'vitest';
import { Loop } from '../machine/loop.js';
import { Broker } from './broker.js';
import { readEntry, writeEntry } from './entries.js';
import { ACCESS, type Producer } from './producers.js';

const NAME = 'persistent://shop/eu/orders';
const SETTINGS = { entriesPerLedger: 100, checkMs: 60_000, workMs: 2, hasSuperUser: true, sealMs: 1_000 };
const ALL_STEPS = ['end of topic', 'receipt 1', 'error 15 for 2', 'producer closed', 'sealed'];

/** One write is in flight when the seal begins, and a second one comes during it. */
async function duringSeal() {
  const broker = new Broker(new Loop(1), 'a', SETTINGS);
  const topic = broker.createTopic(NAME);
  const events: string[] = [];
  const ignore = () => undefined;
  const producer: Producer = {
    ...{ name: 'shop', access: ACCESS.shared, epoch: undefined, onReady: ignore, onWaiting: ignore },
    onReceipt: (id) => events.push(`receipt ${id}`),
    onSendError: (id, { code }) => events.push(`error ${code} for ${id}`),
    onClosed: () => events.push('producer closed'),
  };
  const send = (sequenceId: number) => {
    const outer = { producerName: 'shop', sequenceId, publishedAtMs: broker.loop.nowMs };
    const bytes = writeEntry(outer, [{ key: 'k', payload: `m${sequenceId}` }], false);
    topic.producers.send(producer, BigInt(sequenceId), readEntry(bytes));
  };
  const reader = { clientVersion: '', address: '', permits: 0, onEntry: ignore, onClosed: ignore };
  topic.subscribe('billing', 'earliest');
  topic.addReader('reader', 0, false).add({ ...reader, onEndOfTopic: () => events.push('end of topic') }, 'Exclusive');
  topic.producers.add(producer);
  send(1);
  topic.seal(() => events.push('sealed'));
  send(2);
  await broker.loop.run(5);
  return { broker, events, stored: () => broker.topic(NAME)?.ledgers.entries.flatMap(({ payloads }) => payloads) };
}

it('a seal reports the end, later stores the write in flight, and refuses the one after it', async () => {
  const { broker, events, stored } = await duringSeal();
  expect([events, stored()]).toEqual([['end of topic'], []]);
  await broker.loop.run(SETTINGS.sealMs);
  expect([events, stored()]).toEqual([ALL_STEPS, ['m1']]);
});

it('an unload completes a seal', async () => {
  const { broker, events } = await duringSeal();
  broker.unload(NAME);
  await broker.loop.run(SETTINGS.sealMs);
  expect([events, broker.topic(NAME)?.isTerminated]).toEqual([ALL_STEPS, true]);
});

it('a kill during a seal leaves the topic open', async () => {
  const { broker, events, stored } = await duringSeal();
  broker.end('killed');
  broker.start();
  await broker.loop.run(SETTINGS.sealMs);
  expect(broker.topic(NAME)?.isTerminated).toBe(false);
  expect(events).not.toContain('sealed');
  expect(stored()).not.toContain('m2');
});
