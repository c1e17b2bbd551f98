import { describe, expect, it, vi } from 'vitest';
import { digestOf } from '../../../src/replication/cluster/generations/index.js';
import { formatRequest, type Listed, parseResponse } from '../../../src/replication/cluster/wire/index.js';
import { createReceiver, deleteTopic, type Receive } from '../../../src/replication/index.js';
import { MemoryStore } from './memory-store.js';
import { newStage, type StageCluster } from './stage.js';

const OPTIONS = { savesGenerations: true };
const ROUND_MS = 600_000;

function addDeleted(store: MemoryStore<string>, count: number, prefix = 'job'): void {
  for (let i = 0; i < count; i++) store.delete(store.create(`${prefix}-${i}`).name);
}

/** Starts a cluster that learns from its peers, and counts the names that reach it. */
function learn(cluster: StageCluster, peers: readonly string[], through = (send: Receive<string>) => send) {
  const link = { names: 0 };
  const counting = (peer: string): Receive<string> => {
    return async (request) => {
      const response = await through(cluster.to(peer).send)(request);
      link.names += response.split('"name":').length - 1;
      return response;
    };
  };
  cluster.start({}, Object.fromEntries(peers.map((peer) => [peer, { send: counting(peer) }])));
  return link;
}

const listsOf = ({ store }: { store: MemoryStore<string> }) => store.calls.get('listGenerations');

describe('the costs of deleted names', () => {
  it('a round of three pages lists each store once, and moves each name once', async () => {
    const { east, west, pass } = newStage(['east', 'west'], OPTIONS);
    addDeleted(east.store, 12_000);
    addDeleted(west.store, 11_999);
    const link = learn(west, ['east']);
    await pass(5_000);
    expect(west.store.factsOf('job-11999')?.generation).toBe(1);
    expect({ east: listsOf(east), west: listsOf(west), names: link.names }).toEqual({
      east: 1,
      west: 1,
      names: 12_000,
    });
  });

  it('equal lists move no name, even in the first round of a process', async () => {
    const { east, west, pass } = newStage(['east', 'west'], OPTIONS);
    for (const { store } of [east, west]) addDeleted(store, 100);
    const link = learn(west, ['east']);
    await pass(5_000);
    expect({ lists: listsOf(east), names: link.names }).toEqual({ lists: 1, names: 0 });
  });

  it('a round without a change moves and sorts no name, and lists each store once, although the lists differ', async () => {
    const { east, west, north, pass } = newStage(['east', 'west', 'north'], OPTIONS);
    addDeleted(east.store, 100);
    addDeleted(north.store, 100);
    addDeleted(west.store, 100, 'own');
    west.to('north').delayMs = 700;
    const link = learn(west, ['east', 'north']);
    await pass(ROUND_MS - 10_000);
    expect(link.names).toBe(200);

    for (const { store } of [east, west, north]) store.calls.clear();
    const sorts = vi.spyOn(Array.prototype, 'toSorted');
    await pass(20_000);
    const sorted = sorts.mock.contexts.filter((list) => Array.isArray(list) && list.length >= 100);
    sorts.mockRestore();
    expect(sorted).toEqual([]);
    expect(link.names).toBe(200);
    expect([east, west, north].map(listsOf)).toEqual([1, 1, 1]);
    expect(west.store.calls.get('transaction')).toBeUndefined();
  });
});

describe('the next round of the generations', () => {
  async function afterFirstRound(through?: (send: Receive<string>) => Receive<string>) {
    const stage = newStage(['east', 'west'], OPTIONS);
    addDeleted(stage.east.store, 3);
    const empty = stage.west.store.snapshot();
    stage.west.store.create('job-2');
    learn(stage.west, ['east'], through);
    await stage.pass(5_000);
    const failOver = () => stage.west.store.restore({ ...empty, state: stage.west.store.state });
    const generations = () => [0, 1, 2].map((i) => stage.west.store.factsOf(`job-${i}`)?.generation);
    expect(generations()).toEqual([1, 1, 0]);
    return { ...stage, failOver, generations };
  }

  const withoutDigest = (send: Receive<string>): Receive<string> => {
    return async (request) => {
      const response = await send({ ...request, header: request.header.replace(/,"unless":"[^"]*"/, '') });
      return response.replace(/,"digest":"[^"]*"/, '');
    };
  };

  describe.each([
    ['with digests', undefined],
    ['without digests', withoutDigest],
  ])('of a peer %s', (_, through) => {
    it('a deletion in another process of the peer is learned', async () => {
      const { east, pass, generations } = await afterFirstRound(through);
      await deleteTopic(east.store, 'job-1', { generation: 1 });
      await pass(ROUND_MS);
      expect(generations()).toEqual([1, 2, 0]);
    });

    it('the generations that a failover has undone are learned again', async () => {
      const { pass, failOver, generations } = await afterFirstRound(through);
      failOver();
      await pass(ROUND_MS);
      expect(generations()).toEqual([1, 1, 1]);
    });

    it('a name is learned once a failover has removed its topic, although neither list has changed', async () => {
      const { west, pass, failOver, generations } = await afterFirstRound(through);
      failOver();
      addDeleted(west.store, 2);
      await pass(ROUND_MS);
      expect(generations()).toEqual([1, 1, 1]);
    });
  });
});

describe('the pages of the generations', () => {
  function receiverOf(store: MemoryStore<string>) {
    const time = { nowMs: 0 };
    const receive = createReceiver(store, { cluster: 'west', now: () => time.nowMs });
    async function page(after?: string): Promise<Listed> {
      const jobs = [{ job: { kind: 'listGenerations', after }, batches: [] } as const];
      return parseResponse(await receive(formatRequest<string>('east', 'west', jobs)), jobs)[0] as Listed;
    }
    return { time, page };
  }

  it('a sender without digests gets each name once, from one list of the store', async () => {
    const store = new MemoryStore<string>(OPTIONS);
    addDeleted(store, 10_001);
    const { page } = receiverOf(store);
    const pages = [await page()];
    while (pages.at(-1)?.hasMore) pages.push(await page(pages.at(-1)?.topics.at(-1)?.name));
    expect(pages.map(({ topics }) => topics.length)).toEqual([5_000, 5_000, 1]);
    expect(new Set(pages.flatMap(({ topics }) => topics.map(({ name }) => name))).size).toBe(10_001);
    expect(listsOf({ store })).toBe(1);
  });

  it('a list whose last page has gone to another process does not serve the next round', async () => {
    const store = new MemoryStore<string>(OPTIONS);
    addDeleted(store, 5_001);
    const { time, page } = receiverOf(store);
    const first = await page();
    time.nowMs += ROUND_MS;
    addDeleted(store, 1, 'later');
    const second = await page(first.topics.at(-1)?.name);
    expect(second.topics.at(-1)?.name).toBe('later-0');
  });

  it('a page of long names ends after about two million characters', async () => {
    const store = new MemoryStore<string>(OPTIONS);
    addDeleted(store, 300, 'x'.repeat(10_000));
    const { topics, hasMore } = await receiverOf(store).page();
    expect({ names: topics.length, hasMore }).toEqual({ names: 210, hasMore: true });
  });
});

describe('the digest of a list of generations', () => {
  const listOf = (...generations: number[]) => generations.map((generation, i) => ({ name: `job-${i}`, generation }));

  it('the order of the names does not change the digest', () => {
    expect(digestOf(listOf(1, 2, 3).reverse())).toBe(digestOf(listOf(1, 2, 3)));
  });

  it('all ways to give ten generations to four names have different digests', () => {
    const lists = Array.from({ length: 10_000 }, (_, n) => listOf(...[...`${n}`.padStart(4, '0')].map(Number)));
    expect(new Set(lists.map(digestOf)).size).toBe(lists.length);
  });
});
