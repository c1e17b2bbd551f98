import { describe, expect, it } from 'vitest';
import { newStage } from './stage.js';

const FIRST = 'orders-\ud800';

describe.each(['orders-\udc00', 'orders-\ufffd'])('the topic %j beside a name with a lone surrogate', (second) => {
  async function copyBoth(isMerging: boolean) {
    const stage = newStage(['east', 'west']);
    const { east, west } = stage;
    if (isMerging) {
      const { store } = west;
      const [topic, transaction] = [store.topic.bind(store), store.transaction.bind(store)];
      const inUtf8 = (name: string) => Buffer.from(name).toString();
      store.topic = (name) => topic(inUtf8(name));
      store.transaction = (name, work) => transaction(inUtf8(name), work);
    }
    east.start();
    for (const name of [FIRST, second]) {
      east.create(name);
      east.produce(name, name === FIRST ? 'first' : 'second');
      await stage.pass(10_000);
    }
    return stage;
  }

  it('a peer whose store merges the names refuses the second topic, and the sender reports that', async () => {
    const { east, west } = await copyBoth(true);
    expect(west.store.data('orders-\ufffd')).toEqual(['first']);
    expect(east.reports).toMatchObject([{ topic: second, message: expect.stringContaining('for one topic') }]);
    expect(east.statusOf(second, 'west')?.state).not.toBe('caughtUp');
    expect(east.replication.status().health).toBe('unhealthy');
  });

  it('a peer whose store keeps the names apart gets both topics', async () => {
    const { east, west } = await copyBoth(false);
    expect([west.store.data(FIRST), west.store.data(second)]).toEqual([['first'], ['second']]);
    expect(east.reports).toEqual([]);
  });
});
