import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import { deleteTopic } from '../../../src/replication/index.js';
import { MemoryStore } from './memory-store.js';

type Store = MemoryStore<string>;

const LAYOUT = createLayout({ buckets: 1, nowMs: 1 });

function storeWithTopics(): Store {
  const store = new MemoryStore<string>({ namesChanges: true, savesGenerations: true });
  store.create('a');
  store.create('quiet');
  return store;
}

const tokenOf = async (store: Store) => (await store.changes?.(undefined))?.token;
const changedIn = async (store: Store, token: string | undefined) => (await store.changes?.(token))?.topics;

describe('the changes of the test store', () => {
  it('a store has no `changes` by default', () => {
    expect(new MemoryStore().changes).toBeUndefined();
  });

  it.each<[string, (store: Store) => unknown, string[]]>([
    ['a write', (store) => store.produce('a', 'x'), ['a']],
    ['a creation', (store) => store.create('b'), ['b']],
    ['a deletion', (store) => store.delete('a'), ['a']],
    ['a layout', (store) => store.setLayout('a', LAYOUT), ['a']],
    ['`createTopic`', (store) => store.transaction('b', async (topic) => topic.createTopic?.(0, undefined)), ['b']],
    ['`deleteTopic`', (store) => deleteTopic(store, 'a'), ['a']],
    ['`saveGeneration`', (store) => store.transaction('a', async (topic) => topic.saveGeneration?.(3)), ['a']],
    ['`saveLayout`', (store) => store.transaction('a', async (topic) => topic.saveLayout?.(LAYOUT)), ['a']],
    ['a copy', (store) => store.transaction('a', (topic) => topic.append(0, ['x'], 'west')), ['a']],
    ['a record', (store) => store.transaction('a', (topic) => topic.put('key', 'text')), []],
  ])('after %s, each call with the same token names just the topics that it must', async (_, change, topics) => {
    const store = storeWithTopics();
    const token = await tokenOf(store);
    await change(store);
    expect([await changedIn(store, token), await changedIn(store, token)]).toEqual([topics, topics]);
    expect(await changedIn(store, await tokenOf(store))).toEqual([]);
    expect(store.calls.get('changes')).toBe(5);
  });

  it('a transaction that commits after a later write is named after its commit', async () => {
    const store = storeWithTopics();
    const commit = Promise.withResolvers<void>();
    const waiting = Promise.withResolvers<void>();
    store.before = (call) => {
      if (call !== 'commit') return undefined;
      waiting.resolve();
      return commit.promise;
    };
    const late = store.transaction('b', async (topic) => topic.createTopic?.(0, undefined));
    await waiting.promise;
    store.produce('a', 'x');
    const token = await tokenOf(store);
    commit.resolve();
    await late;
    expect(await changedIn(store, token)).toEqual(['b']);
  });

  it('the store returns no list without a token, or for a token from before a restore, of another life or of its original', async () => {
    const store = storeWithTopics();
    expect(await changedIn(store, undefined)).toBeUndefined();
    const first = await tokenOf(store);
    const clone = storeWithTopics();
    clone.restore(store.snapshot());
    expect(await changedIn(clone, first)).toBeUndefined();
    store.restore(store.snapshot());
    expect(await changedIn(store, first)).toBeUndefined();
    const second = await tokenOf(store);
    expect(await changedIn(store, second)).toEqual([]);
    store.life = 'new';
    expect(await changedIn(store, second)).toBeUndefined();
  });
});
