import { describe, expect, it } from 'vitest';
import { createTopic, deleteTopic } from '../../../src/replication/index.js';
import { MemoryStore } from './memory-store.js';
import { newStage } from './stage.js';

const OPTIONS = { savesGenerations: true };

describe('deleteTopic with a generation', () => {
  it('a repeated deletion leaves a topic alone that has been created since', async () => {
    const store = new MemoryStore<string>(OPTIONS);
    const { generation } = await createTopic(store, 'orders');
    await deleteTopic(store, 'orders', { generation });
    await deleteTopic(store, 'orders', { generation });
    expect(store.factsOf('orders')).toMatchObject({ exists: false, generation: 1 });

    await createTopic(store, 'orders');
    store.produce('orders', 'new');
    await deleteTopic(store, 'orders', { generation });
    expect(store.factsOf('orders')).toMatchObject({ exists: true, generation: 1 });
    expect(store.data('orders')).toEqual(['new']);
  });

  it.each([0, 3])('a deletion of generation %i ends that generation of a name without a topic', async (generation) => {
    const store = new MemoryStore<string>(OPTIONS);
    await deleteTopic(store, 'orders', { generation });
    expect(store.factsOf('orders')).toMatchObject({ exists: false, generation: generation + 1 });
    expect(store.calls.get('deleteTopic')).toBeUndefined();
  });

  it('a topic of an earlier generation keeps its messages, and the remedy of the error lets copies flow again', async () => {
    const { east, west, pass } = newStage(['east', 'west'], OPTIONS);
    for (const cluster of [east, west]) cluster.start();
    await createTopic(east.store, 'orders');
    await pass(5_000);
    await deleteTopic(east.store, 'orders', { generation: 0 });
    const second = await createTopic(east.store, 'orders');
    west.produce('orders', 'only on west');
    await deleteTopic(east.store, 'orders', second);

    await expect(deleteTopic(west.store, 'orders', second)).rejects.toMatchObject({
      code: 'invalidOperation',
      message: expect.stringContaining('call deleteTopic with generation 0, and then repeat this call'),
    });
    expect(west.store.data('orders')).toEqual(['only on west']);

    await deleteTopic(west.store, 'orders', { generation: 0 });
    await deleteTopic(west.store, 'orders', second);
    await createTopic(west.store, 'orders');
    west.produce('orders', 'new');
    await pass(15_000);
    expect(east.store.data('orders')).toEqual(['new']);
  });

  it.each([null, 0, {}, { generation: undefined }, { generation: -1 }, { generation: '0' }])(
    'the options %j are refused, and delete nothing',
    async (options) => {
      const store = new MemoryStore<string>(OPTIONS);
      store.create('orders');
      await expect(deleteTopic(store, 'orders', options as never)).rejects.toMatchObject({ code: 'invalidArgument' });
      expect(store.factsOf('orders')?.exists).toBe(true);
    },
  );

  it('a topic that each cluster deletes while its creation is under way stays on no cluster', async () => {
    const { east, west, north, pass } = newStage(['east', 'west', 'north'], OPTIONS);
    const all = [east, west, north];
    for (const from of all) for (const to of all) if (to !== from) from.to(to.name).delayMs = 20;
    for (const cluster of all) cluster.start();
    await pass(1_000);
    const names = Array.from({ length: 25 }, (_, i) => `job-${i}`);
    for (const [i, name] of names.entries()) {
      const topic = east.create(name);
      east.produce(name, 'a');
      await pass(i * 8);
      for (const cluster of all) {
        await deleteTopic(cluster.store, name, topic);
        cluster.replication.wake(name);
        await pass(5);
      }
      await pass(1_000);
    }
    await pass(30_000);
    for (const { store, replication } of all) {
      expect(names.filter((name) => store.factsOf(name)?.exists)).toEqual([]);
      expect(replication.status().health).toBe('healthy');
    }
  });
});
