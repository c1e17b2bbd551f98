/** `isthmus switch` with Pulsar's own consumers. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ReadSettings } from '../../../../scripts/real-brokers/java-client.js';
import { backlogsOf, FORTH, untilCopied, write } from '../scenario.js';
import { CHECK, expectOk, type Side, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true });
});
afterAll(() => stage?.close());

it('consumers skip no message, and repeat only those of a partly acknowledged batch, although the destination splits and isthmus is killed', async () => {
  const { a, b } = stage;
  const topic = await stage.topic('switched', [1, 2]);
  for (const { admin } of [a, b]) {
    expectOk(await admin.putSubscription(topic, 'stream', 'STREAM'));
    expectOk(await admin.putSubscription(topic, 'queue', 'QUEUE'));
  }
  const consume = async ({ java }: Side, name: string, ...reads: readonly ReadSettings[]) => {
    const consumer = await java[name === 'queue' ? 'queueConsumer' : 'streamConsumer'](`topic://${topic}`, name);
    const hashes = [];
    for (const settings of reads) hashes.push(...(await consumer.read(settings)).messages.map(({ hash }) => hash));
    await consumer.close();
    return hashes;
  };
  const entriesOf = async (name: string) => (await backlogsOf(a, topic, name)).get(0) ?? Number.NaN;
  const names = ['stream', 'queue'];
  const replicator = await stage.replicate(topic, {
    defaults: { ...FORTH.defaults, subscriptions: names, convergeLayouts: false },
  });
  const load = { count: 300, ratePerSecond: 100, batchDelayMs: 300, keys: 6 };
  await write(a, topic, { ...load, count: 70, seed: 0 });
  const firstEntries = await entriesOf(CHECK);
  await write(a, topic, { ...load, count: 230, seed: 1 });
  const laterEntries = (await entriesOf(CHECK)) - firstEntries;
  await untilCopied(replicator, 1);
  const before = await Promise.all(names.map((name) => consume(a, name, { count: 77 })));
  for (const name of names) {
    const message = `a has the acknowledgements of ${name} for the first 70 messages`;
    await expect.poll(() => entriesOf(name), { message }).toBeLessThanOrEqual(laterEntries);
  }
  await replicator.kill();
  expectOk(await b.admin.split(topic, 0));
  await write(a, topic, { ...load, seed: 2 });
  await replicator.restart();

  const all = await consume(a, CHECK, { count: 600 }, { quietMs: 2_000 });
  expect(new Set(all).size).toBe(600);
  for (const [i, name] of names.entries()) {
    const { code, output } = await replicator.call('switch', topic, name, '--from', 'a', '--to', 'b');
    expect(code, output).toBe(0);
    const count = Number(/continue with (\d+) messages/.exec(output)?.[1]);
    const after = await consume(b, name, { count }, { quietMs: 2_000 });
    expect([after.length, new Set(after).size]).toEqual([count, count]);
    expect(new Set([...(before[i] ?? []), ...after])).toEqual(new Set(all));
    // These brokers have transactions, so the switch cannot trust acknowledgements within a batch.
    const repeated = after.filter((hash) => all.slice(0, 70).includes(hash));
    expect(repeated.length, `${output}${replicator.log}`).toBe(0);
  }
});
