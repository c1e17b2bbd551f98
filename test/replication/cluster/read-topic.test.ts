import { describe, expect, it } from 'vitest';
import { splitSegment } from '../../../src/modules/layout/index.js';
import { createLayout, joinTokens, MemoryBroker, readTopic, tokenAt } from '../../../src/replication/index.js';
import { byKey, Consumer, layoutWith, messagesOn, newRegions, readOn, TOPIC, write, written } from './region-stage.js';
import { FORMAT, type StageCluster } from './stage.js';

/** Without `saveLayout`, the layouts stay different, so each copy is re-batched. */
async function started({ segments = [1, 1, 1], isFixed = false } = {}) {
  const stage = newRegions(isFixed ? { without: ['saveLayout'] } : {});
  const clusters = [stage.east, stage.west, stage.north];
  for (const [i, cluster] of clusters.entries())
    cluster.create(TOPIC, layoutWith(segments[i] as number, isFixed && i === 1 ? 4 : 1));
  for (const cluster of clusters) cluster.start({ maxReplicaLagMs: 0 });
  await stage.pass(2_000);
  return stage;
}

function trimAll(cluster: StageCluster): void {
  for (const segmentId of cluster.store.factsOf(TOPIC)?.layout?.segments.keys() ?? [])
    cluster.store.trim(TOPIC, undefined, segmentId);
}

async function split(stage: Awaited<ReturnType<typeof started>>, cluster: StageCluster): Promise<void> {
  const segmentId = cluster.store.factsOf(TOPIC)?.layout?.active[0]?.segmentId as number;
  await stage.settle(cluster.replication.changeLayout(TOPIC, { type: 'split', segmentId }));
}

describe('a consumer that moves with its token', () => {
  it.each([
    ['equal layouts', { segments: [2, 2, 2] }],
    ['layouts that differ, so that copies are re-batched', { segments: [1, 3, 2], isFixed: true }],
  ])('gets each message once and each key in order, with %s and a link that was cut', async (_, layouts) => {
    const stage = await started(layouts);
    const { east, west, north } = stage;
    const consumer = new Consumer();
    for (let round = 0; round < 10; round++) {
      west.to('east').isDown = round >= 7;
      for (const cluster of [east, west]) write(cluster, round * 40, round * 40 + 40);
      await stage.pass(300);
    }
    await consumer.readPage(east, { maxBatches: 33 });
    await consumer.readPage(west, { maxBatches: 21 });
    await consumer.readPage(north, { maxBatches: 5 });
    await consumer.readAll(east);
    await consumer.readAll(west);

    expect(byKey(consumer.messages)).toEqual(written(['east', 0, 400], ['west', 0, 400]));
    expect([consumer.gaps, consumer.mayHaveRepeats]).toEqual([[], false]);
  });

  it('passes the messages that reach a lagging standby after the move, and returns through splits on both clusters', async () => {
    const stage = await started();
    const { east, west } = stage;
    const consumer = new Consumer();
    east.to('west').isDown = true;
    write(east, 0, 100);
    await split(stage, east);
    write(east, 100, 200);
    await consumer.readAll(east);
    write(west, 0, 50);
    await consumer.readAll(west);
    east.to('west').isDown = false;
    write(east, 200, 250);
    await stage.pass(40_000);
    await split(stage, west);
    write(west, 50, 100);
    await consumer.readPage(west, { maxBatches: 9 });
    await stage.pass(5_000);
    await consumer.readAll(east);

    expect(byKey(consumer.messages)).toEqual(written(['east', 0, 250], ['west', 0, 100]));
    expect(consumer.gaps).toEqual([]);
  });

  it.each(['east', 'west', 'north'] as const)(
    'gets on %s the writes of a life that has begun behind its token',
    async (name) => {
      const stage = await started();
      const { east, north } = stage;
      const consumer = new Consumer();
      write(east, 0, 16);
      await stage.pass(10_000);
      const replica = east.store.snapshot();
      east.to('north').isDown = true;
      write(east, 16, 32);
      await stage.pass(1_000);
      await consumer.readAll(east);
      east.store.restore(replica);
      east.store.skewMs = -8_000;
      east.to('north').isDown = false;
      write(east, 32, 48);
      await stage.pass(40_000);
      await consumer.readAll(stage[name]);

      expect(byKey(messagesOn(north))).toEqual(written(['east', 0, 16], ['east', 32, 48]));
      expect(byKey(consumer.messages)).toEqual(written(['east', 0, 48]));
    },
  );

  it('repeats nothing after a failover of its cluster, whose peer sends the lost copies again', async () => {
    const stage = await started({ segments: [2, 2, 2] });
    const { east, west } = stage;
    const consumer = new Consumer();
    write(east, 0, 40);
    await stage.pass(1_000);
    const replica = west.store.snapshot();
    write(east, 40, 80);
    await stage.pass(1_000);
    await consumer.readAll(west);
    west.store.restore(replica);
    write(east, 80, 120);
    await stage.pass(30_000);
    await consumer.readAll(west);

    expect(byKey(consumer.messages)).toEqual(written(['east', 0, 120]));
    expect([consumer.gaps, consumer.mayHaveRepeats]).toEqual([[], false]);
  });
});

describe('the gaps of a page', () => {
  it.each([
    ['a later copy follows', 8],
    ['no copy follows', 0],
  ])('name unread copies that the standby has deleted once, if %s', async (_, following) => {
    const stage = await started();
    const { east, west } = stage;
    const consumer = new Consumer();
    write(east, 0, 16);
    await consumer.readAll(east);
    write(east, 16, 32);
    const last = east.store.batches(TOPIC).at(-1)?.position;
    await stage.pass(1_000);
    trimAll(west);
    write(east, 32, 32 + following);
    await stage.pass(1_000);
    await consumer.readAll(west);
    await consumer.readAll(west);

    expect(consumer.gaps).toEqual([
      { origin: 'east', range: { start: 0, end: 0xffff }, upTo: `${last?.ledgerId}:${last?.entryId}` },
    ]);
    expect(byKey(consumer.messages)).toEqual(written(['east', 0, 16], ['east', 32, 32 + following]));
  });

  it('name unread own batches that are deleted, or have gone with their segment', async () => {
    const stage = await started();
    const { east } = stage;
    const [deleted, pruned] = [new Consumer(), new Consumer()];
    write(east, 0, 16);
    await pruned.readPage(east, { maxBatches: 1 });
    await split(stage, east);
    write(east, 16, 32);
    await stage.pass(30_000);
    east.store.trim(TOPIC);
    await deleted.readAll(east);
    expect(await stage.settle(east.replication.pruneSegments(TOPIC, () => true))).toEqual([0]);
    await pruned.readAll(east);

    expect([deleted.gaps.length, pruned.gaps]).toEqual([1, deleted.gaps]);
    expect(byKey(pruned.messages)).toEqual(written(['east', 0, 4], ['east', 16, 32]));
  });

  it('name the history that a cluster never got, because it has joined at the latest message, but only after a move', async () => {
    const stage = newRegions();
    const { east, west } = stage;
    const [moving, staying] = [new Consumer(), new Consumer()];
    east.create(TOPIC);
    write(east, 0, 16);
    await moving.readPage(east, { maxBatches: 1 });
    east.start({}, { west: east.peer('west', { startAt: 'latest' }) });
    await stage.pass(120_000);
    east.start({}, { west: east.peer('west') });
    write(east, 16, 32);
    await stage.pass(2_000);
    for (const consumer of [moving, staying]) await consumer.readAll(west);

    expect([moving.gaps.map(({ origin }) => origin), staying.gaps]).toEqual([['east'], []]);
  });

  it('name that history also for keys whose first copy comes after a merge with other keys', async () => {
    const stage = newRegions();
    const { east, west } = stage;
    const [moving, staying] = [new Consumer(), new Consumer()];
    east.create(TOPIC, splitSegment(layoutWith(1), 0, { nowMs: 1 }));
    east.produce(TOPIC, 'anna=before', 1);
    await moving.readAll(east);
    east.produce(TOPIC, 'dan=missed', 2);
    east.start({}, { west: east.peer('west', { startAt: 'latest' }) });
    west.start({ receivesOnlyFrom: ['east'] }, {});
    await stage.pass(2_000);
    east.produce(TOPIC, 'anna=first', 1);
    await stage.pass(2_000);
    await moving.readAll(west);
    moving.gaps.length = 0;
    for (const { replication } of [east, west])
      await stage.settle(replication.changeLayout(TOPIC, { type: 'merge', boundary: 0x8000 }));
    await stage.pass(120_000);
    east.produce(TOPIC, 'dan=first', east.store.factsOf(TOPIC)?.layout?.active.at(-1)?.segmentId);
    await stage.pass(2_000);
    for (const consumer of [moving, staying]) await consumer.readAll(west);

    expect(west.store.factsOf(TOPIC)?.layout?.active).toHaveLength(1);
    expect([moving.gaps, staying.gaps]).toMatchObject([[{ range: { start: 0x8000, end: 0xffff } }], []]);
  });

  it('name the messages that a rebuilt cluster has not got again, because their origin has deleted them', async () => {
    const stage = await started();
    const { east, west } = stage;
    const consumer = new Consumer();
    write(east, 0, 16);
    await stage.pass(20_000);
    await consumer.readPage(west, { maxBatches: 1 });
    trimAll(east);
    west.store.restore({ topics: new Map(), state: undefined });
    write(east, 16, 32);
    await stage.pass(40_000);
    await consumer.readAll(west);

    expect([byKey(consumer.messages), consumer.gaps.length]).toEqual([written(['east', 0, 4], ['east', 16, 32]), 1]);
  });

  it('stay empty for a consumer that reads all before the retention, through a new life and a pruning', async () => {
    const stage = await started({ segments: [1, 1, 1] });
    const { east, west } = stage;
    const consumer = new Consumer();
    for (let round = 0; round < 6; round++) {
      for (const cluster of [east, west]) write(cluster, round * 8, round * 8 + 8);
      if (round === 2) await split(stage, east);
      await stage.pass(30_000);
      await consumer.readAll(west);
      trimAll(west);
      await stage.settle(west.replication.pruneSegments(TOPIC, () => true));
      for (const cluster of [east, west]) cluster.store.beginLife();
    }

    expect(west.store.factsOf(TOPIC)?.layout?.segments.size).toBe(2);
    expect(byKey(consumer.messages)).toEqual(written(['east', 0, 48], ['west', 0, 48]));
    expect([consumer.gaps, consumer.mayHaveRepeats]).toEqual([[], false]);
  });
});

describe('a follower on a standby', () => {
  it('frees only the batches that the consumer has had, so the consumer meets no gap there', async () => {
    const stage = await started({ segments: [3, 1, 1], isFixed: true });
    const { east, north } = stage;
    const consumer = new Consumer();
    write(north, 0, 200);
    await stage.pass(2_000);
    await consumer.readPage(east, { maxBatches: 60 });
    const token = consumer.token as string;

    const page = await readOn(north, { token, maxBatches: 0 });
    north.store.trim(TOPIC, page.positions.get(0));
    const left = messagesOn(north).length;
    consumer.token = joinTokens(page.token, token);
    await consumer.readAll(north);

    expect(page.batches).toEqual([]);
    expect(left).toBeLessThan(200);
    expect([byKey(consumer.messages), consumer.gaps]).toEqual([written(['north', 0, 200]), []]);
  });

  it('keeps a gap for its consumer', async () => {
    const stage = await started();
    const { east, west } = stage;
    write(west, 0, 16);
    await stage.pass(1_000);
    const { token } = await readOn(east, { maxBatches: 1 });
    trimAll(west);

    const followed = await readOn(west, { token, maxBatches: 0 });

    expect(followed.gaps).toEqual([]);
    expect((await readOn(west, { token: followed.token })).gaps).toHaveLength(1);
  });
});

describe('copies without a tag', () => {
  /** East sends its first 16 messages as release 0.13.0 does. */
  async function upgraded() {
    const stage = await started();
    const { east, west } = stage;
    const withoutTagging = (header: string) =>
      JSON.stringify(JSON.parse(header), (key, value) => (key === 'audience' ? undefined : value));
    east.to('west').before = (request) => void Object.assign(request, { header: withoutTagging(request.header) });
    write(east, 0, 16);
    await stage.pass(1_000);
    east.to('west').before = undefined;
    write(east, 16, 32);
    await stage.pass(1_000);
    expect(west.store.batches(TOPIC).filter(({ tag }) => tag === '')).toHaveLength(4);
    return stage;
  }

  it('come once and without a notice to a consumer that stays, also after restarts of the store', async () => {
    const { west } = await upgraded();
    const consumer = new Consumer();
    while (!(await consumer.readPage(west, { maxBatches: 1 })).isAtEnd) west.store.beginLife();

    expect([byKey(consumer.messages), consumer.gaps, consumer.mayHaveRepeats]).toEqual([
      written(['east', 0, 32]),
      [],
      false,
    ]);
  });

  it('come again to a consumer that moves, which is told so, unless it skips them', async () => {
    const { east, west } = await upgraded();
    const { token } = await readOn(east);

    expect(await readOn(west, { token })).toMatchObject({ batches: { length: 4 }, mayRepeat: true, gaps: [] });
    expect(await readOn(west, { token, skipUntagged: true })).toMatchObject({ batches: [], mayRepeat: false });
  });

  it('make the origin announce repeats to a consumer that has read them', async () => {
    const { east, west } = await upgraded();
    const { token } = await readOn(west, { maxBatches: 2 });

    expect(await readOn(east, { token })).toMatchObject({ batches: { length: 8 }, mayRepeat: true });
  });

  it('are a gap for a consumer that moves after their deletion', async () => {
    const { east, west } = await upgraded();
    const { token } = await readOn(east, { maxBatches: 1 });
    west.store.trim(TOPIC, west.store.batches(TOPIC)[3]?.position);

    expect((await readOn(west, { token })).gaps).toHaveLength(1);
  });
});

describe('a store whose new segment begins before the end of its parent', () => {
  it('hides no message from a consumer on that cluster or on a peer', async () => {
    const stage = await started();
    const { east, west } = stage;
    write(east, 0, 16);
    await split(stage, east);
    Object.assign(east.store, { keepsTags: false, skewMs: -2_000 });
    write(east, 16, 32);
    Object.assign(east.store, { keepsTags: true });
    await stage.pass(5_000);

    for (const cluster of [east, west]) {
      const consumer = new Consumer();
      await consumer.readAll(cluster, { maxBatches: 1 });
      expect(byKey(consumer.messages)).toEqual(written(['east', 0, 32]));
    }
  });
});

describe('tokenAt', () => {
  it('continues after the positions of an existing consumer, on any cluster, and takes deleted copies for handled', async () => {
    const stage = await started();
    const { east, west, north } = stage;
    write(north, 0, 16);
    await stage.pass(1_000);
    write(east, 0, 16);
    write(east, 16, 32);
    await stage.pass(1_000);
    write(north, 16, 32);
    await stage.pass(1_000);
    const batches = west.store.batches(TOPIC);
    west.store.trim(TOPIC, batches[5]?.position);

    const token = await tokenAt(west.store, TOPIC, {
      cluster: 'west',
      format: FORMAT,
      positions: new Map([[0, batches[7]?.position as never]]),
    });

    for (const cluster of [west, east, north]) {
      const consumer = Object.assign(new Consumer(), { token });
      await consumer.readAll(cluster);
      expect([byKey(consumer.messages), consumer.gaps]).toEqual([written(['east', 16, 32], ['north', 16, 32]), []]);
    }
  });

  it('takes a parent without a position for handled, and refuses a child before the end of its parent', async () => {
    const stage = await started();
    const { east } = stage;
    write(east, 0, 16);
    await split(stage, east);
    write(east, 16, 48);
    const at = (...ids: number[]) => {
      const positions = new Map(ids.map((id) => [id, east.store.batches(TOPIC, id)[0]?.position as never]));
      return tokenAt(east.store, TOPIC, { cluster: 'east', format: FORMAT, positions });
    };

    const { batches } = await readOn(east, { token: await at(1) });

    expect(batches.toSorted()).toEqual(
      [...east.store.data(TOPIC, 1).slice(1), ...east.store.data(TOPIC, 2)].toSorted(),
    );
    await expect(at(0, 1)).rejects.toThrow('has begun the segments [1] before the ends of their parents');
  });
});

it('a reader refuses the name of another cluster, on the first read and after a move', async () => {
  const stage = await started();
  const { east, west } = stage;
  write(east, 0, 8);
  await stage.pass(2_000);
  const { token } = await readOn(east);

  const typo = 'the store belongs to the cluster "east", and options.cluster is "East"';
  await expect(readOn(east, { cluster: 'East' })).rejects.toThrow(typo);
  await expect(tokenAt(east.store, TOPIC, { cluster: 'East', format: FORMAT, positions: new Map() })).rejects.toThrow(
    typo,
  );
  await expect(readOn(west, { cluster: 'east', token })).rejects.toThrow('belongs to the cluster "west"');
  expect((await readOn(west, { token })).batches).toEqual([]);
});

describe('a token', () => {
  it('is refused if it is damaged, or of another topic or generation', async () => {
    const { east } = newRegions();
    east.create(TOPIC);
    east.create('other');
    write(east, 0, 8);
    const { token } = await readOn(east);

    for (const damaged of ['', token.slice(0, -1), token.slice(1), token.replace('east', 'west'), `${token}\n`]) {
      await expect(readOn(east, { token: damaged })).rejects.toThrow('is damaged');
    }
    await expect(readOn(east, { token }, 'other')).rejects.toThrow('the token is of another topic than "other"');
    expect(() => joinTokens(token, '1')).toThrow('the second token is "1", which is damaged');
    const ofOther = (await readOn(east, {}, 'other')).token;
    expect(() => joinTokens(token, ofOther)).toThrow('the tokens are of two topics');
    east.delete(TOPIC);
    east.create(TOPIC);
    await expect(readOn(east, { token })).rejects.toThrow(
      'is of generation 0 of the topic "orders", and this cluster is at generation 1',
    );
    const ofNext = (await readOn(east)).token;
    expect(() => joinTokens(token, ofNext)).toThrow('the generations 0 and 1');
  });

  it('stays valid on a cluster that does not have the topic yet', async () => {
    const { east, west } = newRegions();
    east.create(TOPIC);
    write(east, 0, 8);
    const { token } = await readOn(east);

    expect(await readOn(west, { token })).toMatchObject({ batches: [], token, isAtEnd: true });
  });

  it('costs an idle topic without splits three calls of the store, and still notices the first split', async () => {
    const stage = await started();
    const { east } = stage;
    const consumer = new Consumer();
    write(east, 0, 8);
    await consumer.readAll(east);
    east.store.calls.clear();
    await consumer.readPage(east);
    expect(Object.fromEntries(east.store.calls)).toEqual({ read: 1, get: 1, facts: 1 });

    await split(stage, east);
    write(east, 8, 16);

    expect((await consumer.readPage(east)).isAtEnd).toBe(true);
    expect(byKey(consumer.messages)).toEqual(written(['east', 0, 16]));
  });

  it('stays the same in idle polls, which read the batches and the stock together, and find copies that were deleted unread', async () => {
    const stage = await started();
    const { east, west } = stage;
    const consumer = new Consumer();
    write(east, 0, 8);
    await stage.pass(1_000);
    await consumer.readAll(west);
    const { token } = consumer;
    west.store.calls.clear();
    const poll = consumer.readPage(west);
    expect(Object.fromEntries(west.store.calls)).toEqual({ read: 1, get: 1 });
    expect(await poll).toMatchObject({ token, gaps: [] });

    write(east, 8, 16);
    await stage.pass(1_000);
    trimAll(west);

    expect((await consumer.readPage(west)).gaps).toHaveLength(1);
  });

  it('needs a store with keepsTags', async () => {
    await expect(readOn(newRegions({ keepsTags: false }).east)).rejects.toThrow(
      'store.keepsTags is false: must be true',
    );
  });

  it('lets no segment starve while another has a backlog', async () => {
    const { east } = newRegions();
    east.create(TOPIC, createLayout({ segments: 2, buckets: 1, nowMs: 1 }));
    for (let i = 0; i < 100; i++) east.produce(TOPIC, 'busy', 0);
    east.produce(TOPIC, 'quiet', 1);
    const consumer = new Consumer();
    for (let i = 0; i < 2; i++) await consumer.readPage(east, { maxBatches: 1 });

    expect(consumer.messages).toEqual(['busy', 'quiet']);
  });

  it('of a MemoryBroker continues after a split within one millisecond', async () => {
    const broker = new MemoryBroker({ now: () => 5 });
    await broker.createTopic(TOPIC);
    await broker.produce(TOPIC, [{ key: 'a', value: '1' }]);
    await broker.produce(TOPIC, [{ key: 'a', value: '2' }]);
    const options = { cluster: 'east', format: MemoryBroker.format };
    const { token } = await readTopic(broker.store, TOPIC, options);
    await broker.store.transaction(TOPIC, async (topic) =>
      topic.saveLayout?.(splitSegment((await topic.facts())?.layout as never, 0, { nowMs: 5 })),
    );
    await broker.produce(TOPIC, [{ key: 'a', value: '3' }]);
    const ofOtherCluster = (
      await readTopic(new MemoryBroker({ now: () => 5 }).store, TOPIC, { ...options, cluster: 'west' })
    ).token;

    const page = await readTopic(broker.store, TOPIC, { ...options, token: joinTokens(ofOtherCluster, token) });

    expect(page.batches).toEqual([[{ key: 'a', value: '3' }]]);
  });
});
