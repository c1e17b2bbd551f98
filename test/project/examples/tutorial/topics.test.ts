/** The topics of the tutorial's broker: their creation, their deletion, and their cleaning. */
import { formatSourcePosition, type SourcePosition } from 'isthmus/replication';
import { describe, expect, it, vi } from 'vitest';
import { startBroker } from '../../../../examples/tutorial/broker.js';
import { acknowledge, consume, createTopic, deleteTopic, produce } from '../../../../examples/tutorial/clients.js';
import type { Cluster } from '../../../../examples/tutorial/cluster.js';
import { clusterStoreOf } from '../../../../examples/tutorial/cluster-store.js';
import { encodeBatch, withHashes } from '../../../../examples/tutorial/message.js';
import type { LoggedBatch } from '../../../../examples/tutorial/page.js';
import { formatRequest, parseRequest } from '../../../../examples/tutorial/request-body.js';
import { deleteOldBatches } from '../../../../examples/tutorial/retention.js';
import { messagesFor } from '../../../../examples/tutorial/steps/helpers.js';
import { deletedUpTo } from '../../../../examples/tutorial/topic.js';
import { encode } from '../../../../examples/tutorial/utf8.js';
import { inMemory, newNetwork, produceRound, roundsOn, upTo } from './network.js';
import { restore } from './stage.js';

async function withOrders(name: string, rows?: Map<string, string>) {
  const cluster = await inMemory(name, rows);
  await createTopic(cluster, 'orders');
  return cluster;
}

async function batchAt(cluster: Cluster, index: number): Promise<LoggedBatch> {
  const [logged] = await cluster.topic('orders').slice(0, index, index + 1);
  if (logged === undefined) throw new Error(`there is no batch ${index}`);
  return logged;
}

describe('deleteTopic', () => {
  it('leaves only the generation, and no row of a topic with a longer name goes', async () => {
    const { start, time } = newNetwork('topicWaits');
    const rows = new Map<string, string>();
    const [east, west] = [await withOrders('east', rows), await withOrders('west')];
    await createTopic(east, 'orders/old');
    await produceRound(east, 'orders/old', 0);
    for (const cluster of [east, west]) await produceRound(cluster, 'orders', 0);
    const onEast = start(east, ['west']);
    start(west, ['east']);
    await time.pass(5_000);
    expect([...rows.keys()].filter((key) => key.startsWith('topic/orders/record/'))).not.toEqual([]);

    await deleteTopic(east, 'orders');
    await deleteTopic(east, 'orders');
    onEast.wake('orders');
    await produceRound(west, 'orders', 1);
    await time.pass(60_000);
    expect([...rows.keys()].filter((key) => key.startsWith('topic/orders/'))).toEqual([]);
    expect(await east.topic('orders').facts()).toEqual({ exists: false, generation: 1 });
    expect(await east.listTopics()).toEqual(['orders/old']);
    expect(await roundsOn(east, 'orders/old')).toEqual({ east: [0] });
    await expect(produceRound(east, 'orders', 1)).rejects.toThrow('east has no topic orders');
  });

  it('keeps a late acknowledgement from skipping a batch of the next topic', async () => {
    const east = await withOrders('east');
    await produceRound(east, 'orders', 0);
    const late = await consume(east, 'orders');
    await deleteTopic(east, 'orders');
    await createTopic(east, 'orders');
    await produceRound(east, 'orders', 1);
    await acknowledge(east, 'orders', late);
    expect(await roundsOn(east, 'orders')).toEqual({ east: [1] });
  });
});

it('createTopic keeps an existing topic, and refuses what is no name', async () => {
  const east = await withOrders('east');
  await produceRound(east, 'orders', 0);
  await createTopic(east, 'orders');
  for (const name of ['', undefined, 7])
    await expect(createTopic(east, name as string)).rejects.toThrow(/must be (a|the) name/);
  expect([await east.listTopics(), await roundsOn(east, 'orders')]).toEqual([['orders'], { east: [0] }]);
});

it('a read stops at its limit of bytes, but returns at least one batch', async () => {
  const east = await withOrders('east');
  for (const _ of upTo(3)) await produce(east, 'orders', messagesFor(['anna'], 'x'.repeat(1_000)));
  const topic = clusterStoreOf(east).topic('orders');
  const count = async (maxBytes: number) =>
    (await topic.read(0, undefined, { maxBatches: 9, maxBytes })).batches.length;
  expect([await count(1), await count(2_500), await count(9_000)]).toEqual([1, 2, 3]);
});

describe('retention', () => {
  it('deletes a consumed batch of each topic after seven days, and no other batch', async () => {
    const { hostOf, time, clock } = newNetwork();
    const east = await inMemory('east');
    const broker = startBroker(hostOf('east'), east, {});
    const topics = ['orders', 'invoices'];
    for (const topic of topics) {
      await broker.createTopic(topic);
      await broker.produce(topic, messagesFor(['anna'], 'consumed'));
      await broker.acknowledge(topic, await broker.consume(topic));
      await broker.produce(topic, messagesFor(['anna'], 'not consumed'));
    }
    const deleted = () => Promise.all(topics.map((topic) => east.topic(topic).firstIndex(0)));
    clock.offsetMs += 7 * 86_400_000 - 20_000;
    await time.pass(19_000);
    expect(await deleted()).toEqual([0, 0]);
    await time.pass(3_000);
    expect(await deleted()).toEqual([1, 1]);
  });

  it('loses nothing if a replica that lags by 55 s takes over after 4 minutes, and deletes all at last', async () => {
    const { start, stop, time } = newNetwork('unreachable', 'restored');
    const [eastRows, westRows] = [new Map<string, string>(), new Map<string, string>()];
    const [east, west] = [await withOrders('east', eastRows), await withOrders('west', westRows)];
    const onEast = start(east, ['west'], { maxReplicaLagMs: undefined });
    start(west, []);
    let round = 0;
    async function pass(seconds: number, isProducing = true): Promise<void> {
      for (let i = 0; i < seconds; i++) {
        if (isProducing) await produceRound(east, 'orders', round++);
        onEast.wake('orders');
        await time.pass(1_000);
        await acknowledge(east, 'orders', await consume(east, 'orders'));
        await deleteOldBatches(east, onEast, 'orders', Number.POSITIVE_INFINITY);
      }
    }

    await pass(145);
    const replica = new Map(westRows);
    await pass(55);
    expect(await east.topic('orders').firstIndex(0)).toBeGreaterThan(100);
    stop('west');
    restore(westRows, replica);
    await pass(240, false);
    start(west, []);
    await pass(10);
    await pass(150, false);
    expect(await roundsOn(west, 'orders')).toEqual({ east: upTo(210) });
    expect([...eastRows.keys()].filter((key) => key.includes('/batch/'))).toEqual([]);
  });

  it('reports exactly the batches that deleteBefore has deleted before their copy', async () => {
    const { start, stop, time, reports } = newNetwork('trimmed');
    const [east, west] = [await withOrders('east'), await withOrders('west')];
    start(west, []);
    const onEast = start(east, ['west']);
    for (const round of upTo(6)) {
      if (round === 2) stop('east');
      await produceRound(east, 'orders', round);
      onEast.wake('orders');
      await time.pass(5_000);
    }
    const positionOf = async (index: number) => formatSourcePosition((await batchAt(east, index)).position);
    const lost = { after: await positionOf(1), upTo: await positionOf(3) };
    await east.transaction('orders', (topic) => topic.deleteBefore(0, 4));

    start(east, ['west']);
    await time.pass(30_000);
    expect(await roundsOn(west, 'orders')).toEqual({ east: [0, 1, 4, 5] });
    expect(reports).toMatchObject([{ code: 'trimmed', topic: 'orders', peer: 'west', segmentId: 0, ...lost }]);
  });

  it('leaves copies out of deletedUpTo, and keeps positions rising when no batch is left', async () => {
    const { clock } = newNetwork();
    const east = await withOrders('east');
    const orders = east.topic('orders');
    await produceRound(east, 'orders', 0);
    const own = await batchAt(east, 0);
    clock.offsetMs += 10;
    await east.transaction('orders', (topic) => topic.append(0, [own.batch], 'west'));
    const copy = await batchAt(east, 1);
    for (const end of [1, 2]) await east.transaction('orders', (topic) => topic.deleteBefore(0, end));
    expect(deletedUpTo(await orders.segment(0))).toEqual(own.position);

    clock.offsetMs -= 5_000;
    await produceRound(east, 'orders', 1);
    expect((await batchAt(east, 2)).position.ledgerId).toBe(copy.position.ledgerId);
  });
});

describe('pages', () => {
  const SIZES = { small: 10, mixed: 3_000, large: 9_000 };
  const pagesIn = (keys: Iterable<string>) => [...keys].filter((key) => key.includes('/batch/'));

  async function withBatches(count: number, size: number) {
    const rows = new Map<string, string>();
    const east = await withOrders('east', rows);
    const values = upTo(count).map((index) => `${index}\n"ä😀`.padEnd(size, 'x'));
    for (const value of values) await produce(east, 'orders', messagesFor(['anna'], value));
    const get = vi.spyOn(rows, 'get');
    return { rows, east, values, get, reads: clusterStoreOf(east).topic('orders') };
  }

  it.each(Object.entries(SIZES))('a read finds the batch after each position among %s batches', async (_, size) => {
    const { east, get, reads } = await withBatches(40, size);
    const positions = (await east.topic('orders').slice(0, 0, 40)).map(({ position }) => position);
    await east.transaction('orders', (topic) => topic.deleteBefore(0, 5));

    const loadedRows: number[] = [];
    for (const [index, after] of positions.entries()) {
      get.mockClear();
      const { batches } = await reads.read(0, after, { maxBatches: 1, maxBytes: 1 });
      expect(batches[0]?.position).toEqual(positions[Math.max(5, index + 1)]);
      loadedRows.push(get.mock.calls.length);
    }
    // Near the end of a segment, it loads few rows.
    expect(loadedRows.at(-2)).toBeLessThanOrEqual(5);
    expect(loadedRows.at(-1)).toBe(1);
  });

  it('the reads of a backlog need no search', async () => {
    const { get, reads } = await withBatches(400, SIZES.large);
    let after: SourcePosition | undefined;
    for (const _ of upTo(10))
      after = (await reads.read(0, after, { maxBatches: 20, maxBytes: 1e9 })).batches.at(-1)?.position;
    expect(pagesIn(get.mock.calls.flat()).length).toBeLessThanOrEqual(10 * (20 + 2));
  });

  it('small batches share a row, which stays until its last batch is deleted', async () => {
    const { rows, east, values } = await withBatches(300, SIZES.small);
    expect(pagesIn(rows.keys()).length).toBeLessThan(5);
    for (const end of [1, 150, 151, 299, 300]) {
      await east.transaction('orders', (topic) => topic.deleteBefore(0, end));
      const left = (await consume(east, 'orders')).flatMap(({ messages }) => messages.map(({ value }) => value));
      expect(left).toEqual(values.slice(end));
    }
    expect(pagesIn(rows.keys())).toEqual([]);
    await produceRound(east, 'orders', 0);
    expect(await roundsOn(east, 'orders')).toEqual({ east: [0] });
  });

  it('a segment with one JSON object for each batch takes more batches, and deletes both kinds', async () => {
    const { rows, east } = await withBatches(0, 0);
    const prefix = 'topic/orders/segment/0';
    for (const index of [1, 2]) {
      const batch = encodeBatch(messagesFor(['anna'], `old ${index}`).map(withHashes));
      rows.set(`${prefix}/batch/${index}`, JSON.stringify({ ...batch, origin: 'east', position: `7:${index}` }));
    }
    rows.set(`${prefix}/state`, JSON.stringify({ length: 3, last: '7:2', deleted: { count: 1, last: '7:0' } }));
    for (const value of ['new 3', 'new 4']) await produce(east, 'orders', messagesFor(['anna'], value));
    const values = async () =>
      (await consume(east, 'orders')).map(({ index, messages }) => [index, messages[0]?.value]);
    expect(await values()).toEqual([
      [1, 'old 1'],
      [2, 'old 2'],
      [3, 'new 3'],
      [4, 'new 4'],
    ]);
    await east.transaction('orders', (topic) => topic.deleteBefore(0, 4));
    expect([await values(), pagesIn(rows.keys())]).toEqual([[[4, 'new 4']], [`${prefix}/batch/3`]]);
  });
});

it('the body of a request carries each payload unchanged in pieces of any length, and is refused if its length is wrong', () => {
  const batches = ['', 'a\n"b"', 'ä€😀', '€'.repeat(10_000)].map((payload, i) => ({
    stamp: { min: i, max: 9 },
    payload,
  }));
  const request = { from: 'east', header: '{"topic":"ä\n"}', batches };
  const body = formatRequest(request).join('');
  for (const length of [1, 7, 100, body.length]) {
    const pieces = Array.from({ length: Math.ceil(body.length / length) }, (_, i) =>
      body.slice(i * length, (i + 1) * length),
    );
    expect(parseRequest(pieces)).toEqual(request);
  }
  expect(() => parseRequest([body.slice(0, -1)])).toThrow('shorter than its first line announces');
  expect(() => parseRequest([body, 'x'])).toThrow('longer than its first line announces');
});

it('the bytes of an encoded text stay unchanged until they are released', () => {
  encode(['x'.repeat(100)]).release();
  const first = encode(['ä€', '😀']);
  encode(['other']).release();
  encode(['text']);
  expect(first.bytes.toString()).toBe('ä€😀');
});
