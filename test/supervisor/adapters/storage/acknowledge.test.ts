/** A delivery that its consumer has not acknowledged comes again. */
import * as fc from 'fast-check';
import { memoryStorage } from 'isthmus/adapters/memory';
import type { Consumer, Delivery } from 'isthmus/adapters/storage';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { storeIn } from '../../../../src/testing/copy-suite.js';
import { brokerOn, byKey, drain, intercepted, numbered, upTo } from '../../../support/storage.js';

const idsOf = ({ messages }: Delivery) => messages.map(({ payload }) => Number(Buffer.from(payload)));

async function stage(segments = 1) {
  const { storage, intercept } = intercepted(memoryStorage());
  const topic = await (await brokerOn(storage)).createTopic('orders', { segments });
  return {
    topic,
    intercept,
    /** Stores each message in an entry of its own. */
    send: async (first: number, count: number) => {
      for (const message of numbered(first, count)) await topic.producer('app').send([message]);
    },
    /** Prunes, and returns all that the next consumer gets. */
    again: async () => {
      await topic.prune();
      return drain(await topic.subscribe('s'));
    },
  };
}

async function receiveAll(consumer: Consumer): Promise<Delivery[]> {
  const deliveries: Delivery[] = [];
  while ((await consumer.backlog()) > 0) deliveries.push(await consumer.receive());
  return deliveries;
}

it('after a loop has passed a failed delivery, that delivery and the rest of its segment come again', async () => {
  const { topic, send, again } = await stage(4);
  await send(0, 1_000);
  const deliveries = await receiveAll(await topic.subscribe('s'));
  const [failed] = deliveries.splice(2, 1) as [Delivery];
  for (const { acknowledge } of deliveries) await acknowledge();
  const rest = deliveries.filter(({ segmentId }) => segmentId === failed.segmentId);
  expect(await again()).toEqual([failed, ...rest].flatMap(idsOf));
});

it('whichever deliveries parallel workers acknowledge, each key comes again from its first open message on', async () => {
  const steps = fc.array(fc.record({ index: fc.nat(), withEarlier: fc.nat(9).map((n) => n === 5) }), {
    size: 'medium',
  });
  const property = fc.asyncProperty(steps, async (calls) => {
    const { topic, send, again } = await stage(2);
    await send(0, 50);
    // Segment 2 stays empty, so its children depend on their grandparent.
    await topic.split(0);
    await topic.split(2);
    await send(50, 50);
    const deliveries = await receiveAll(await topic.subscribe('s', { maxEntries: 10 }));
    const done = new Set<Delivery>();
    const acknowledge = ({ index, withEarlier }: (typeof calls)[number]) => {
      const at = index % deliveries.length;
      for (const delivery of deliveries.slice(withEarlier ? 0 : at, at + 1)) done.add(delivery);
      return deliveries[at]?.acknowledge({ withEarlier });
    };
    await Promise.all(calls.map(acknowledge));
    const open = deliveries.filter((delivery) => !done.has(delivery)).flatMap(idsOf);
    const needed = upTo(100).filter((id) => open.includes(id) || open.includes(id - 50));
    const repeated = await again();
    expect(repeated).toEqual(expect.arrayContaining(needed));
    if (open.length === 0) expect(repeated).toEqual([]);
  });
  await fc.assert(property, { numRuns: 40 });
});

it('the last acknowledgement of a sealed segment also stores the earlier ones of its children', async () => {
  const { topic, send, again } = await stage();
  await send(0, 1);
  await topic.split(0);
  await send(1, 20);
  for (const { acknowledge } of (await receiveAll(await topic.subscribe('s'))).reverse()) await acknowledge();
  expect(await again()).toEqual([]);
});

it('`withEarlier` acknowledges the earlier deliveries of all segments, and no later one', async () => {
  const { topic, send, again } = await stage(4);
  await send(0, 100);
  const deliveries = await receiveAll(await topic.subscribe('s', { maxEntries: 5 }));
  await deliveries[9]?.acknowledge({ withEarlier: true });
  expect(byKey(await again())).toEqual(byKey(deliveries.slice(10).flatMap(idsOf)));
});

it('the next acknowledgement makes up for one that the storage has failed', async () => {
  const { topic, send, again, intercept } = await stage();
  await send(0, 3);
  const [first, second] = await receiveAll(await topic.subscribe('s', { maxEntries: 1 }));
  intercept(() => Promise.reject(new Error('the database is away')));
  await expect(first?.acknowledge()).rejects.toThrow('away');
  intercept(() => undefined);
  await second?.acknowledge();
  expect(await again()).toEqual([2]);
});

it('an entry that `onUnreadable` has skipped needs no acknowledgement', async () => {
  const { topic, send, again } = await stage();
  await storeIn(topic.copyStore(), 0, [Uint8Array.of(1, 2)], { producers: {} });
  await send(0, 1);
  expect(await drain(await topic.subscribe('s', { maxEntries: 1, onUnreadable: () => undefined }))).toEqual([0]);
  expect(await again()).toEqual([]);
});

describe('the limit on open deliveries', () => {
  const TOO_MANY = { code: 'invalidOperation', message: expect.stringContaining('{ withEarlier: true }') };

  it('stops a consumer at 1,000 open deliveries, until it acknowledges them', async () => {
    const { topic, send } = await stage();
    await send(0, 1_001);
    const consumer = await topic.subscribe('s', { maxEntries: 1 });
    const deliveries = await Promise.all(upTo(1_000).map(() => consumer.receive()));
    await expect(consumer.receive()).rejects.toMatchObject(TOO_MANY);
    await deliveries.at(-1)?.acknowledge({ withEarlier: true });
    expect(await drain(consumer)).toEqual([1_000]);
  });

  it('stops a consumer that keeps passing one open delivery, and a new consumer gets that delivery', async () => {
    const { topic, send, again } = await stage();
    await send(0, 40);
    const consumer = await topic.subscribe('s', { maxEntries: 1, maxOpenDeliveries: 3 });
    await consumer.receive();
    await expect(drain(consumer)).rejects.toMatchObject(TOO_MANY);
    expect(await consumer.backlog()).toBe(10);
    expect(await again()).toEqual(upTo(40));
  });

  it('does not stop a consumer that always has a few recent deliveries open', async () => {
    const { topic, send, again } = await stage();
    await send(0, 100);
    const consumer = await topic.subscribe('s', { maxEntries: 1, maxOpenDeliveries: 3 });
    const open: Delivery[] = [];
    for (const _ of upTo(100)) if (open.push(await consumer.receive()) === 3) await open.shift()?.acknowledge();
    expect(await again()).toEqual([98, 99]);
  });

  it('must be at least 1', async () => {
    const { topic } = await stage();
    await expect(topic.subscribe('s', { maxOpenDeliveries: 0 })).rejects.toThrow('maxOpenDeliveries is 0');
  });
});

it('a delivery that a switch has acknowledged is no longer open', async () => {
  const broker = await brokerOn(memoryStorage());
  const topic = await broker.createTopic('orders');
  for (const message of numbered(0, 4)) await topic.producer('app').send([message]);
  const consumer = await topic.subscribe('s', { maxEntries: 1 });
  await consumer.receive();
  await (await consumer.receive()).acknowledge();
  const lock = await broker.subscriptions('orders').lock('s');
  await lock.acknowledge(0, { upTo: { ledgerId: 0n, entryId: 0n }, entries: [] });
  await lock.close();
  expect(await drain(consumer)).toEqual([2, 3]);
  expect(await drain(await topic.subscribe('s'))).toEqual([]);
});

describe('a job that runs again and again', () => {
  /** Runs the job three times, with 250 new messages each. Returns what each run has printed. */
  async function printedBy(acknowledge: (deliveries: Delivery[], run: number) => Promise<unknown>, segments = 1) {
    const { topic, send } = await stage(segments);
    const print = vi.spyOn(console, 'error').mockImplementation(() => undefined);
    onTestFinished(() => print.mockRestore());
    const printed: unknown[][] = [];
    for (const run of upTo(3)) {
      await send(250 * run, 250);
      await acknowledge(await receiveAll(await topic.subscribe('s', { maxEntries: 20 })), run);
      await topic.prune();
      printed.push(print.mock.calls.splice(0).flat());
    }
    return printed;
  }

  async function inTurn(deliveries: readonly Delivery[]): Promise<void> {
    for (const { acknowledge } of deliveries) await acknowledge();
  }

  it.each([
    ['its last delivery', 1, (all: Delivery[]) => inTurn(all.slice(-1))],
    ['the last delivery of several segments', 4, (all: Delivery[]) => inTurn(all.slice(-1))],
    ['each third delivery', 1, (all: Delivery[]) => inTurn(all.filter((_, i) => i % 3 === 2))],
  ])('is told of withEarlier from its second run on, if it acknowledges only %s', async (_, segments, acknowledge) => {
    const told = [expect.stringMatching(/subscription "s": .*withEarlier/)];
    expect(await printedBy(acknowledge, segments)).toEqual([[], told, told]);
  });

  it.each<[string, Parameters<typeof printedBy>[0]]>([
    ['follows that advice', async (all) => all.at(-1)?.acknowledge({ withEarlier: true })],
    ['acknowledges each delivery', inTurn],
    ['acknowledges each delivery in the opposite order', (all) => inTurn(all.toReversed())],
    ['acknowledges nothing', async () => undefined],
    ['fails once at its first delivery', (all, run) => inTurn(run === 0 ? all.slice(1) : all)],
    [
      'is killed while its parallel workers are out of order',
      (all) => inTurn([1, 0, 3].flatMap((i) => all.slice(i, i + 1))),
    ],
  ])('is told nothing if it %s', async (_, acknowledge) => {
    expect(await printedBy(acknowledge)).toEqual([[], [], []]);
  });
});
