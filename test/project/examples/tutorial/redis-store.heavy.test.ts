/** The tutorial's store on a real Redis. Each call of `redisStore` stands for one process, and has its own connection. */
import { setTimeout as wait } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { connect, startServer } from '../../../../examples/forwarding/redis/server.js';
import { consume, createTopic, produce } from '../../../../examples/replication/5-tutorial/clients.js';
import { type Cluster, openCluster } from '../../../../examples/replication/5-tutorial/cluster.js';
import { redisStore } from '../../../../examples/replication/5-tutorial/redis-store.js';
import { connectPair, messagesFor, newHost, until } from '../../../../examples/replication/5-tutorial/steps/helpers.js';
import { memoryStore, type Store, type Transaction } from '../../../../examples/replication/5-tutorial/store.js';
import { numbers } from '../../../replication/send-queue/loop/stage.js';

const LOCK = '{orders}:lock';

async function startRedis() {
  const { call, port, kill } = await startServer();
  onTestFinished(kill);
  async function newProcess(delayMs = 0): Promise<Store> {
    const send = await connect(port);
    return redisStore(async (command) => {
      if (delayMs > 0) await wait(delayMs);
      return send(command);
    }, 'orders');
  }
  return { call, newProcess };
}

async function valuesOf(cluster: Cluster, key: string): Promise<string[]> {
  const messages = (await consume(cluster, 'orders')).flatMap((delivery) => delivery.messages);
  return messages.filter((message) => message.key === key).map(({ value }) => value);
}

async function increment(rows: Transaction): Promise<void> {
  await rows.put('count', `${Number((await rows.get('count')) ?? 0) + 1}`);
}

it.each([
  ['the process of the replication', false],
  ['two other processes', true],
])('a backlog of 1,000 batches arrives while producers write in %s', async (_, areApart) => {
  const { newProcess } = await startRedis();
  const filling = await openCluster('east', await newProcess());
  await createTopic(filling, 'orders');
  for (const value of numbers(1_000)) await produce(filling, 'orders', messagesFor(['backlog'], value));

  const east = await openCluster('east', await newProcess(1));
  const west = await openCluster('west', memoryStore());
  await createTopic(west, 'orders');
  const errors: unknown[] = [];
  const { host, stop } = newHost((error) => errors.push(error));
  let isProducing = true;
  const producers = ['anna', 'dan'].map(async (key) => {
    const cluster = areApart ? await openCluster('east', await newProcess(1)) : east;
    let count = 0;
    for (; isProducing; await wait(20)) await produce(cluster, 'orders', messagesFor([key], `${count++}`));
    return { key, count };
  });
  const { onEast, onWest } = connectPair(host, east, west);
  try {
    // The producers must not starve either.
    const hasArrived = async (key: string, count: number) => (await valuesOf(west, key)).length >= count;
    await until(
      async () => (await hasArrived('backlog', 1_000)) && (await hasArrived('anna', 20)) && hasArrived('dan', 20),
    );
    isProducing = false;
    const written = await Promise.all(producers);
    await onEast.untilAllCopied();
    expect(await valuesOf(west, 'backlog')).toEqual(numbers(1_000));
    for (const { key, count } of written) expect(await valuesOf(west, key)).toEqual(numbers(count));
    expect(errors).toEqual([]);
  } finally {
    isProducing = false;
    stop();
    await Promise.all([onEast.done, onWest.done, ...producers]);
  }
});

it('a transaction whose lock has expired runs again, and overwrites no other commit', async () => {
  const { call, newProcess } = await startRedis();
  const [slow, other] = [await newProcess(), await newProcess()];
  let runs = 0;
  await slow.transaction(async (rows) => {
    await increment(rows);
    if (++runs > 1) return;
    await call(['DEL', LOCK]);
    await other.transaction(increment);
  });
  expect([runs, await slow.get('count')]).toEqual([2, '2']);
});

it('a transaction that throws stores nothing, and releases the lock', async () => {
  const { call, newProcess } = await startRedis();
  const failing = (await newProcess()).transaction(async (rows) => {
    await increment(rows);
    expect(await call<number>(['PTTL', LOCK])).toBeGreaterThan(0);
    throw new Error('the work has failed');
  });
  await expect(failing).rejects.toThrow('the work has failed');
  expect(await call(['KEYS', '*'])).toEqual([]);
});

it('a transaction waits for the lock of a process that has died, and then commits', async () => {
  const { call, newProcess } = await startRedis();
  const store = await newProcess();
  await new Promise<void>((locked) => {
    void newProcess().then((dead) => dead.transaction(() => new Promise(() => locked())));
  });
  await store.transaction(increment);
  expect([await store.get('count'), await call(['EXISTS', LOCK])]).toEqual(['1', 0]);
});
