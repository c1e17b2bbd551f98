import { describe, expect, it } from 'vitest';
import { formatRequest, type LoadedJob, parseResponse } from '../../../src/replication/cluster/wire/index.js';
import { type ClusterStore, createReceiver } from '../../../src/replication/index.js';
import { copiesOf, storeJob } from './jobs.js';
import { topicsOn } from './loads.js';
import { MemoryStore } from './memory-store.js';
import { hang } from './operator-stage.js';
import { newStage } from './stage.js';

const now = () => 5_000;

async function send(store: ClusterStore<string>, job: LoadedJob<string>) {
  const receive = createReceiver(store, { cluster: 'west', now });
  return parseResponse(await receive(formatRequest('east', 'west', [job])), [job])[0];
}

/** Its transactions return each batch as the write of a local producer. */
function withoutMarks(store: MemoryStore<string>): ClusterStore<string> {
  const transaction = store.transaction.bind(store);
  store.transaction = (name, work) =>
    transaction(name, (topic) =>
      work({
        ...topic,
        async read(...args) {
          const result = await topic.read(...args);
          return { ...result, batches: result.batches.map((batch) => ({ ...batch, isCopy: false })) };
        },
      }),
    );
  return store;
}

describe('the first copies of a source segment', () => {
  it.each([
    { where: 'after local batches', local: ['own'], without: [] },
    { where: 'in an empty segment without lastPosition', local: [], without: ['lastPosition'] as const },
    { where: 'after local batches without lastPosition', local: ['own'], without: ['lastPosition'] as const },
  ])('are not stored $where if the store does not mark them', async ({ local, without }) => {
    const store = new MemoryStore<string>({ without, now });
    store.create('t');
    for (const data of local) store.produce('t', data);
    const answer = await send(withoutMarks(store), storeJob('t', copiesOf(['a', 'b'])));
    expect(answer).toEqual({ type: 'failed', reason: expect.stringContaining('isCopy: false') });
    expect(store.data('t')).toEqual(local);
  });

  it.each([{ without: [] }, { without: ['lastPosition'] as const }])(
    'are stored after local batches by a correct store without $without, and later copies cost no read',
    async ({ without }) => {
      const store = new MemoryStore<string>({ without, now });
      store.create('t');
      store.produce('t', 'own');
      await send(store, storeJob('t', copiesOf(['a'])));
      store.calls.clear();
      await send(store, storeJob('t', copiesOf(['b'], 1)));
      expect(store.data('t')).toEqual(['own', 'a', 'b']);
      expect(store.calls.has('read')).toBe(false);
    },
  );
});

describe('the first copies of many topics', () => {
  /** West has the topics already, so its only transactions are those for the copies. */
  async function startWith(before: (call: string, topic: string | undefined) => unknown) {
    const { east, west, time, pass } = newStage(['east', 'west']);
    const names = topicsOn(east, 8);
    topicsOn(west, 8);
    east.start();
    west.start();
    await pass(5_000);
    west.store.before = async (call, topic) => void (await Promise.all([time.wait(5), before(call, topic)]));
    west.store.calls.clear();
    for (const name of names) east.produce(name, 'first');
    await pass(700);
    return { west, copied: names.filter((name) => west.store.data(name).length > 0) };
  }

  it('are checked once', async () => {
    const { west, copied } = await startWith(() => undefined);
    expect([copied.length, west.store.calls.get('lastPosition')]).toEqual([8, 1]);
  });

  it('do not wait for a first topic that hangs', async () => {
    const { copied } = await startWith((call, topic) => call === 'transaction' && topic === 'topic 0' && hang());
    expect(copied).toHaveLength(7);
  });
});
