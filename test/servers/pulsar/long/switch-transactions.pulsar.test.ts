/** A planned switch or a cut-over loses no message that a broker hides from consumers without its being acknowledged. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { isCaughtUp, ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { expectOk } from '../../../../scripts/real-brokers/rest.js';
import { Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ transactions: true });
});
afterAll(() => stage?.close());

it('a switch keeps a delayed message, and the part of a batch that an open transaction has acknowledged', async () => {
  const topic = await stage.topic('pending', 1);
  const { a, b } = stage;
  for (const { admin } of [a, b]) expectOk(await admin.putSubscription(topic, 'queue', 'QUEUE'));
  const replicator = await stage.replicate(topic, { defaults: { directions: 'a -> b' } });
  const { serviceUrl, adminUrl } = a.broker;
  const clients = await stage.java.open({ name: 'a-pending', serviceUrl, adminUrl }, { transactionTimeoutMs: 300_000 });
  const producer = await clients.producer(`topic://${topic}`, { batchMessages: 5, batchDelayMs: 5_000 });
  await producer.generate({ count: 15, seed: 1, keys: 1 });
  await producer.send([{ key: 'k', text: 'delayed', deliverAfterMs: 3_600_000 }]);
  const [consumer, transaction] = [await clients.queueConsumer(`topic://${topic}`, 'queue'), await clients.begin()];
  await consumer.read({ count: 5 });
  await consumer.read({ count: 2, transaction });
  await consumer.read({ count: 8, acknowledge: false });
  await consumer.close();

  const switched = await replicator.call('switch', topic, 'queue', '--from', 'a', '--to', 'b');
  await transaction.abort();

  expect(switched).toEqual({ code: 0, output: expect.stringContaining('continue with 11 messages') });
  const moved = await b.java.queueConsumer(`topic://${topic}`, 'queue');
  expect(await moved.read({ count: 10 })).toMatchObject({ count: 10 });
});

it.each(['cutover', 'switch'])(
  'a %s keeps a whole entry that an open transaction has acknowledged, while a producer sends',
  async (command) => {
    const topic = await stage.topic('withheld', 1);
    const { a, b } = stage;
    const as = command === 'switch' ? topic : `${topic}-moved`;
    for (const { admin } of [a, b]) expectOk(await admin.putSubscription(topic, 'queue', 'QUEUE'));
    const more = {
      moves: { [topic]: { from: 'a', to: 'b', as, segments: 1 } },
      stateNamespace: `public/state-${randomUUID()}`,
    };
    const replicator = await (command === 'switch'
      ? stage.replicate(topic, { defaults: { directions: 'a -> b' } })
      : ReplicatorProcess.start({ clusters: [a.broker, b.broker], more }));
    onTestFinished(async () => void (await replicator.stop()));
    const { serviceUrl, adminUrl } = a.broker;
    const clients = await stage.java.open(
      { name: `a-${command}`, serviceUrl, adminUrl },
      { transactionTimeoutMs: 300_000 },
    );
    const producer = await clients.producer(`topic://${topic}`, { batchMessages: 1 });
    let [sent, isSending] = [0, true];
    const send = () => producer.send([{ key: 'k', text: `${sent++}` }]);
    while (sent < 10) await send();
    const [consumer, transaction] = [await clients.queueConsumer(`topic://${topic}`, 'queue'), await clients.begin()];
    await consumer.read({ count: 3 });
    await consumer.read({ count: 1, transaction });
    await consumer.read({ count: 6 });
    // The client sends the acknowledgement of a transaction later, and nothing reports its arrival.
    await sleep(3_000);
    await consumer.close();
    await replicator.until('all is copied', isCaughtUp);
    const sending = async () => {
      while (isSending) await send().then(() => sleep(2));
    };
    // The fence of the cut-over ends it.
    sending().catch(() => undefined);
    onTestFinished(() => {
      isSending = false;
    });

    const words = [command, topic, ...(command === 'switch' ? ['queue', '--from', 'a', '--to', 'b'] : [])];
    const refused = await replicator.call(...words);
    expect(refused).toEqual({ code: 1, output: expect.stringContaining('A transaction may be open') });
    expect(refused.output).not.toContain('stopping the producers');
    await transaction.abort();

    const before = sent;
    expect(await replicator.call(...words)).toMatchObject({ code: 0 });
    expect(sent).toBeGreaterThan(before);
    const { messages } = await (await b.java.queueConsumer(`topic://${as}`, 'queue')).read({ count: 3 });
    expect(messages.map(({ hex = '' }) => Buffer.from(hex, 'hex').toString())).toEqual(['3', '10', '11']);
  },
);
