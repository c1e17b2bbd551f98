import { describe, expect, it } from 'vitest';
import { byKey, Consumer, layoutWith, messagesOn, newRegions, TOPIC, write, written } from './region-stage.js';
import type { StageCluster } from './stage.js';

const COMPLETE = { isComplete: true, topicsWithGaps: 0, withheldTopics: 0, problems: [] };

/** Without `saveLayout`, the layouts stay different, so each copy is re-batched. */
async function started({ segments = [2, 2, 2], isFixed = false } = {}) {
  const stage = newRegions(isFixed ? { without: ['saveLayout'] } : {});
  const clusters = [stage.east, stage.west, stage.north];
  for (const [i, cluster] of clusters.entries())
    cluster.create(TOPIC, layoutWith(segments[i] as number, isFixed && i === 2 ? 4 : 1));
  for (const cluster of clusters) cluster.start();
  await stage.pass(2_000);
  return stage;
}

type Stage = Awaited<ReturnType<typeof started>>;

function stop(cluster: StageCluster): void {
  cluster.stop();
  cluster.isDown = true;
}

/** North has 60 of the 100 messages of east, and west has all. */
async function loseEast(stage: Stage): Promise<Stage> {
  const { east } = stage;
  write(east, 0, 60);
  await stage.pass(2_000);
  east.to('north').isDown = true;
  write(east, 60, 100);
  await stage.pass(2_000);
  stop(east);
  return stage;
}

async function removeEast(stage: Stage): Promise<void> {
  for (const { replication } of [stage.west, stage.north]) await stage.settle(replication.removePeer('east'));
}

async function send(stage: Stage, from: StageCluster, peer: string, options = {}) {
  const [result] = await stage.settle(from.replication.sendCopiesOf('east', { peer, ...options }));
  return result;
}

function rebuildEast({ east }: Stage): void {
  east.store.restore({ topics: new Map(), state: undefined });
  east.isDown = false;
  east.to('north').isDown = false;
  east.start();
}

describe('the survivors of a lost cluster', () => {
  it('are compared again once the one that has more begins to send, as when the spokes of a lost hub add each other', async () => {
    const stage = newRegions();
    const { east, west, north } = stage;
    east.create(TOPIC);
    east.start();
    for (const spoke of [west, north]) spoke.start({}, { east: spoke.peer('east') });
    await removeEast(await loseEast(stage));
    await stage.settle(north.replication.addPeer('west', north.peer('west')));
    await stage.pass(10_000);
    await stage.settle(west.replication.addPeer('north', west.peer('north')));
    await stage.pass(10_000);

    const problem = expect.stringContaining('The cluster "north" lacks messages of "east" that "west" has had');
    expect(north.replication.status()).toMatchObject({ health: 'unhealthy', problems: [problem] });
  });

  it('are compared again if it reaches one of them after its removal, and then falls silent', async () => {
    const stage = await started();
    const { east, west } = stage;
    write(east, 0, 60);
    await stage.pass(2_000);
    east.to('north').isDown = true;
    await removeEast(stage);
    await stage.pass(10_000);
    write(east, 60, 100);
    await stage.pass(2_000);
    expect(west.replication.status().health).toBe('healthy');

    stop(east);
    await stage.pass(20_000);

    const problem = expect.stringContaining('The cluster "north" lacks messages of "east" that "west" has had');
    expect(west.replication.status()).toMatchObject({ health: 'unhealthy', problems: [problem] });
  });

  it.each([
    ['equal layouts', {}],
    ['layouts that differ', { segments: [1, 2, 3], isFixed: true }],
  ])(
    'are not healthy while they differ, and equal after the call that the problem names, with %s',
    async (_, layouts) => {
      const stage = await loseEast(await started(layouts));
      const { west, north } = stage;
      await removeEast(stage);
      expect(west.replication.status().health).toBe('unknown');
      await stage.pass(10_000);
      const problem =
        'The cluster "north" lacks messages of "east" that "west" has had, in the topic "orders". Call sendCopiesOf("east") on "west".';
      for (const { replication } of [west, north])
        expect(replication.status()).toMatchObject({ health: 'unhealthy', problems: [problem] });

      expect(await stage.settle(west.replication.sendCopiesOf('east'))).toMatchObject([{ peer: 'north', ...COMPLETE }]);
      await stage.pass(2_000);

      expect(byKey(messagesOn(north))).toEqual(written(['east', 0, 100]));
      for (const { replication } of [west, north]) expect(replication.status()).toMatchObject({ health: 'healthy' });
      for (const [from, peer] of [
        [west, 'north'],
        [north, 'west'],
      ] as const)
        expect(await send(stage, from, peer)).toMatchObject({ copies: 0, ...COMPLETE });
    },
  );

  it('show their difference before removePeer, and again after a restart', async () => {
    const stage = await loseEast(await started());
    const differs = () =>
      stage.west.replication.status().problems.some((problem) => problem.includes('Call sendCopiesOf("east")'));
    await stage.pass(60_000);
    expect(differs()).toBe(true);

    await removeEast(stage);
    stage.west.start({}, { north: stage.west.peer('north') });
    await stage.pass(10_000);

    expect(differs()).toBe(true);
  });

  it('give a consumer on the lagging survivor each message once', async () => {
    const stage = await loseEast(await started({ segments: [1, 2, 3], isFixed: true }));
    const consumer = new Consumer();
    await consumer.readPage(stage.east, { maxBatches: 20 });
    await consumer.readAll(stage.north);
    await send(stage, stage.west, 'north');
    await consumer.readAll(stage.north);

    expect([byKey(consumer.messages), consumer.gaps]).toEqual([written(['east', 0, 100]), []]);
  });

  it.each([{}, { segments: [1, 2, 3], isFixed: true }])(
    'store nothing twice if the origin was only cut off (%j)',
    async (layouts) => {
      const stage = await loseEast(await started(layouts));
      const { east, west, north } = stage;
      await send(stage, west, 'north');
      east.isDown = false;
      east.to('north').isDown = false;
      east.start();
      write(east, 100, 120);
      await stage.pass(40_000);

      expect(byKey(messagesOn(north))).toEqual(written(['east', 0, 120]));
      for (const { replication } of [east, west, north]) expect(replication.status().problems).toEqual([]);
    },
  );

  it('keep a message that its origin has lost and written past from coming after the newer ones', async () => {
    const stage = await started({ segments: [1, 1, 1] });
    const { east, west, north } = stage;
    const replica = east.store.snapshot();
    east.to('north').isDown = true;
    write(east, 0, 16);
    await stage.pass(2_000);
    east.store.restore(replica);
    east.to('north').isDown = false;
    write(east, 16, 32);
    await stage.pass(40_000);
    east.to('north').isDown = true;
    write(east, 32, 48);
    await stage.pass(2_000);

    expect(await send(stage, west, 'north')).toMatchObject(COMPLETE);
    expect(byKey(messagesOn(north))).toEqual(written(['east', 16, 48]));
  });
});

describe('a gap in sendCopiesOf', () => {
  it.each([
    ['before copies that are left', 3],
    ['at the end', 0],
  ])('%s stops the call, until acceptGaps gives it up and consumers are told', async (_, left) => {
    const stage = await loseEast(await started({ segments: [1, 1, 1] }));
    const { west, north } = stage;
    const consumer = new Consumer();
    await consumer.readPage(north, { maxBatches: 1 });
    west.store.trim(TOPIC, west.store.batches(TOPIC).at(-1 - left)?.position);
    await removeEast(stage);

    const stopped = await send(stage, west, 'north');
    expect(stopped).toMatchObject({
      isComplete: false,
      copies: 0,
      topicsWithGaps: 1,
      problems: [expect.stringContaining('pass acceptGaps')],
    });
    expect(await send(stage, west, 'north', { acceptGaps: true })).toMatchObject({
      isComplete: true,
      copies: left,
      topicsWithGaps: 1,
    });
    await consumer.readAll(north, {});
    await stage.pass(10_000);

    expect(byKey(consumer.messages)).toEqual(written(['east', 0, 60], ['east', 100 - 4 * left, 100]));
    expect(consumer.gaps).toHaveLength(1);
    expect(west.replication.status().problems).toEqual([]);
  });

  it('keeps a cluster that has joined at the latest message from hiding the history from a lagging peer', async () => {
    const stage = newRegions();
    const { east, west, north } = stage;
    east.create(TOPIC);
    write(east, 0, 16);
    east.to('north').isDown = true;
    east.start({}, { west: east.peer('west', { startAt: 'latest' }), north: east.peer('north') });
    west.start();
    await stage.pass(2_000);
    write(east, 16, 32);
    await stage.pass(2_000);

    expect(await send(stage, west, 'north')).toMatchObject({ isComplete: false, copies: 0 });
    east.to('north').isDown = false;
    await stage.pass(40_000);
    expect(byKey(messagesOn(north))).toEqual(written(['east', 0, 32]));
  });
});

describe('a cluster that is rebuilt or restored', () => {
  it('gets its own messages back once, and a consumer returns to it', async () => {
    const stage = await loseEast(await started());
    const { east, west, north } = stage;
    const consumer = new Consumer();
    await consumer.readPage(east, { maxBatches: 10 });
    await consumer.readPage(west, { maxBatches: 10 });
    await send(stage, west, 'north');
    rebuildEast(stage);

    await Promise.all([send(stage, west, 'east'), send(stage, north, 'east')]);
    write(east, 100, 120);
    await stage.pass(40_000);
    await consumer.readAll(east);

    for (const cluster of [east, west, north]) expect(byKey(messagesOn(cluster))).toEqual(written(['east', 0, 120]));
    expect([byKey(consumer.messages), consumer.gaps]).toEqual([written(['east', 0, 120]), []]);
    for (const { replication } of [east, west, north]) expect(replication.status().problems).toEqual([]);
  });

  it('is named in the report restored, and reports no lost life once its messages are back', async () => {
    const stage = newRegions({ hasLayouts: false });
    const { east, west, north } = stage;
    east.create(TOPIC);
    for (const cluster of [east, west, north]) cluster.start();
    await stage.pass(2_000);
    for (const cluster of [east, west]) write(cluster, 0, 16);
    await stage.pass(2_000);
    rebuildEast(stage);
    await stage.pass(20_000);
    expect(west.reports.map(String)).toEqual([expect.stringContaining('call sendCopiesOf("east") here')]);

    await send(stage, west, 'east');
    write(east, 16, 32);
    await stage.pass(20_000);

    expect(byKey(messagesOn(east))).toEqual(written(['east', 0, 32], ['west', 0, 16]));
    expect([east.codes(), east.replication.status().problems]).toEqual([[], []]);
  });

  it('gets the deleted messages of one peer from another peer, as the report trimmed advises', async () => {
    const stage = await started({ segments: [1, 1, 1] });
    const { east, west, north } = stage;
    write(east, 0, 16);
    await stage.pass(80_000);
    east.store.trim(TOPIC);
    north.store.restore({ topics: new Map(), state: undefined });
    north.start();
    await stage.pass(80_000);
    expect(east.reports.map(String)).toContainEqual(
      expect.stringContaining('call sendCopiesOf("east") on your other peers'),
    );

    expect(await send(stage, west, 'north')).toMatchObject(COMPLETE);
    expect(byKey(messagesOn(north))).toEqual(written(['east', 0, 16]));
  });

  it('is told of no gap by a survivor that has got a batch without a message for one of its segments', async () => {
    const stage = await started({ segments: [1, 2, 1], isFixed: true });
    const { east, west, north } = stage;
    east.to('west').isDown = true;
    write(east, 0, 1);
    await stage.pass(2_000);
    stop(east);
    await send(stage, north, 'west');
    rebuildEast(stage);

    expect(await send(stage, west, 'east')).toMatchObject({ copies: 1, ...COMPLETE });
  });

  it('gets only the messages after its backup, and is advised to make that call', async () => {
    const stage = await started();
    const { east, west } = stage;
    write(east, 0, 40);
    await stage.pass(2_000);
    const backup = east.store.snapshot();
    write(east, 40, 80);
    await stage.pass(2_000);
    east.store.restore(backup);
    east.start();
    await stage.pass(10_000);
    expect(east.replication.status().problems).toEqual([
      expect.stringContaining('Call sendCopiesOf with the name of this cluster'),
    ]);

    expect(await send(stage, west, 'east')).toMatchObject(COMPLETE);
    expect(byKey(messagesOn(east))).toEqual(written(['east', 0, 80]));
    await stage.pass(90_000);
    expect(east.replication.status().problems).toEqual([]);
  });

  it('gets no message after a newer one of its producers', async () => {
    const stage = await loseEast(await started({ segments: [1, 1, 1] }));
    const { east, west } = stage;
    rebuildEast(stage);
    await stage.pass(20_000);
    write(east, 100, 116);

    const result = await send(stage, west, 'east');

    expect(result).toMatchObject({
      isComplete: false,
      problems: [expect.stringContaining('cannot return, because it has newer ones')],
    });
    expect(byKey(messagesOn(east))).toEqual(written(['east', 100, 116]));
    expect(await send(stage, west, 'east', { acceptGaps: true })).toMatchObject({ isComplete: true, copies: 0 });
  });

  it('gets the writes of a life that had begun behind the life before it', async () => {
    const stage = await started({ segments: [1, 1, 1] });
    const { east, west } = stage;
    await stage.pass(10_000);
    const replica = east.store.snapshot();
    write(east, 0, 16);
    await stage.pass(1_000);
    east.store.restore(replica);
    east.store.skewMs = -8_000;
    write(east, 16, 32);
    await stage.pass(10_000);
    stop(east);
    rebuildEast(stage);

    expect(await send(stage, west, 'east')).toMatchObject(COMPLETE);
    expect(byKey(messagesOn(east))).toEqual(written(['east', 0, 32]));
  });

  it('gets no gap if it fails over during the call', async () => {
    const stage = await loseEast(await started({ segments: [1, 1, 1] }));
    const { west, north } = stage;
    west.start({ maxRequestBytes: 1_024 });
    const replica = north.store.snapshot();
    let requests = 0;
    west.to('north').before = ({ batches }) => {
      if (batches.length > 0 && ++requests === 3) north.store.restore(replica);
    };

    expect(await send(stage, west, 'north')).toMatchObject(COMPLETE);
    expect(requests).toBeGreaterThan(3);
    expect(byKey(messagesOn(north))).toEqual(written(['east', 0, 100]));
  });
});

describe('the messages that a cluster has got back', () => {
  /** East has lost the messages from `kept` to 40 with its store, and has got them back. */
  async function returned(kept: number, layouts = {}) {
    const stage = await started(layouts);
    const { east, west } = stage;
    write(east, 0, kept);
    await stage.pass(2_000);
    const backup = east.store.snapshot();
    write(east, kept, 40);
    await stage.pass(2_000);
    east.store.restore(backup);
    east.start();
    expect(await send(stage, west, 'east')).toMatchObject(COMPLETE);
    return stage;
  }

  async function rebuildWest(stage: Stage): Promise<void> {
    const { west } = stage;
    stop(west);
    await stage.pass(60_000);
    west.store.restore({ topics: new Map(), state: undefined });
    west.isDown = false;
    west.start();
    await stage.pass(90_000);
  }

  it.each([
    { kept: 0, upTo: 60 },
    { kept: 20, upTo: 60 },
    { kept: 0, upTo: 40 },
    { kept: 20, upTo: 40 },
    { kept: 20, upTo: 60, layouts: { segments: [3, 1, 2], isFixed: true } },
  ])('reach a peer that is rebuilt later, in their order (%j)', async ({ kept, upTo, layouts }) => {
    const stage = await returned(kept, layouts);
    write(stage.east, 40, upTo);
    await rebuildWest(stage);

    expect(byKey(messagesOn(stage.west))).toEqual(written(['east', 0, upTo]));
  });

  it('reach a peer whose rule comes to admit their topic, without a further write', async () => {
    const stage = await returned(0);
    const { east, west } = stage;
    const admitted = new Set<string>();
    await stage.settle(east.replication.addPeer('west', east.peer('west', { topics: (name) => admitted.has(name) })));
    await rebuildWest(stage);
    expect(messagesOn(west)).toEqual([]);

    admitted.add(TOPIC);
    await stage.pass(20_000);

    expect(byKey(messagesOn(west))).toEqual(written(['east', 0, 40]));
  });

  it('are a gap for the consumers of that peer, and draw a report, if they are deleted', async () => {
    const stage = await returned(0, { segments: [1, 1, 1] });
    const { east, west } = stage;
    const consumer = new Consumer();
    await consumer.readPage(east, { maxBatches: 1 });
    east.store.trim(TOPIC);
    write(east, 40, 60);
    await rebuildWest(stage);
    await consumer.readAll(west);

    expect([byKey(consumer.messages), consumer.gaps.length]).toEqual([written(['east', 0, 4], ['east', 40, 60]), 1]);
    expect(east.reports.map(String)).toContainEqual(expect.stringContaining('had got back, and has deleted'));
  });
});

describe('a peer that the origin did not have', () => {
  it('gets its messages only with toNewPeer, and the call is not complete before', async () => {
    const stage = newRegions();
    const { east, west, north } = stage;
    east.create(TOPIC);
    east.start({}, { west: east.peer('west') });
    west.start();
    write(east, 0, 16);
    await stage.pass(2_000);

    expect(await send(stage, west, 'north')).toMatchObject({
      isComplete: false,
      copies: 0,
      withheldTopics: 1,
      problems: [expect.stringContaining('pass toNewPeer')],
    });
    expect(await send(stage, west, 'north', { toNewPeer: true })).toMatchObject(COMPLETE);
    expect(byKey(messagesOn(north))).toEqual(written(['east', 0, 16]));
  });
});

describe('a removed cluster', () => {
  it('costs no further comparison after an outage of a survivor, or over time', async () => {
    const stage = await loseEast(await started());
    const { west, north } = stage;
    await send(stage, west, 'north');
    await removeEast(stage);
    await stage.pass(10_000);
    const headers: string[] = [];
    west.to('north').before = ({ header }) => headers.push(header);
    north.isDown = true;
    await stage.pass(60_000);
    north.isDown = false;
    await stage.pass(11 * 60_000);

    expect(headers.filter((header) => header.includes('"refill"'))).toEqual([]);
    expect(west.replication.status().health).toBe('healthy');
  });
});

describe('the rules for topics in sendCopiesOf', () => {
  it.each(['origin', 'sender'] as const)(
    'keep the messages from a peer that the rule of the %s excludes, and the survivors are healthy',
    async (owner) => {
      const stage = newRegions();
      const { east, west, north } = stage;
      const peersOf = (cluster: StageCluster, other: string, isOwner: boolean) => ({
        [other]: cluster.peer(other),
        north: cluster.peer('north', { topics: () => !isOwner }),
      });
      east.create(TOPIC);
      east.to('north').isDown = true;
      east.start({}, peersOf(east, 'west', owner === 'origin'));
      west.start({}, peersOf(west, 'east', owner === 'sender'));
      north.start();
      write(east, 0, 16);
      await stage.pass(2_000);
      stop(east);
      await removeEast(stage);

      expect(await send(stage, west, 'north')).toMatchObject({
        isComplete: true,
        copies: 0,
        withheldTopics: 1,
      });
      await stage.pass(10_000);
      expect(messagesOn(north)).toEqual([]);
      expect(west.replication.status().problems).toEqual([]);
    },
  );

  it('keep the backlog from a peer that the origin has excluded after its last write, also with toNewPeer', async () => {
    const stage = await started();
    const { east, west, north } = stage;
    east.to('north').isDown = true;
    write(east, 0, 16);
    await stage.pass(2_000);
    await stage.settle(east.replication.addPeer('north', east.peer('north', { topics: () => false })));
    await stage.pass(1_000);
    stop(east);
    await removeEast(stage);
    await stage.pass(10_000);

    expect(west.replication.status().problems).toEqual([]);
    expect(await send(stage, west, 'north', { toNewPeer: true })).toMatchObject({
      isComplete: true,
      withheldTopics: 1,
    });
    expect(messagesOn(north)).toEqual([]);
  });

  it('let the backlog go to a peer that the origin has admitted after its last write, and has not reached', async () => {
    const stage = await started();
    const { east, west, north } = stage;
    await stage.settle(east.replication.addPeer('north', east.peer('north', { topics: () => false })));
    write(east, 0, 16);
    await stage.pass(2_000);
    east.to('north').isDown = true;
    await stage.settle(east.replication.addPeer('north', east.peer('north', { topics: () => true })));
    await stage.pass(1_000);
    stop(east);
    await removeEast(stage);
    await stage.pass(10_000);

    expect(west.replication.status().problems).toEqual([expect.stringContaining('sendCopiesOf')]);
    expect(await send(stage, west, 'north')).toMatchObject(COMPLETE);
    expect(byKey(messagesOn(north))).toEqual(written(['east', 0, 16]));
  });

  it('make the call incomplete if they keep a topic from its own origin', async () => {
    const stage = await loseEast(await started());
    const { west } = stage;
    rebuildEast(stage);
    await stage.settle(west.replication.addPeer('east', west.peer('east', { topics: () => false })));

    expect(await send(stage, west, 'east')).toMatchObject({ isComplete: false, withheldTopics: 1 });
  });

  it.each([0, -60_000])('follow the newest list of the origin, whose clock has moved by %i ms', async (jumpMs) => {
    const stage = await started({ segments: [1, 1, 1] });
    const { east, west, north } = stage;
    await stage.pass(70_000);
    write(east, 0, 16);
    await stage.pass(2_000);
    east.start(
      { now: () => stage.time.nowMs + jumpMs },
      { west: east.peer('west'), north: east.peer('north', { topics: () => false }) },
    );
    write(east, 16, 32);
    await stage.pass(2_000);

    expect(await send(stage, west, 'north')).toMatchObject({ copies: 0, withheldTopics: 1 });
    expect(byKey(messagesOn(north))).toEqual(written(['east', 0, 16]));
  });
});

describe('sendCopiesOf', () => {
  it('names a peer that is unreachable or paused, and sends it nothing', async () => {
    const stage = await loseEast(await started());
    await stage.settle(stage.west.replication.pause('north'));
    await stage.pass(20_000);

    const results = await stage.settle(stage.west.replication.sendCopiesOf('east'));

    expect(results).toMatchObject(['east', 'north'].map((peer) => ({ peer, isComplete: false, copies: 0 })));
    expect(messagesOn(stage.north)).toHaveLength(60);
  });

  it('names a batch that the peer rejects, and brings the batches before it', async () => {
    const stage = await loseEast(await started());
    stage.north.store.reasonToReject = (batch) => (batch.includes('east.90') ? 'too ugly' : undefined);

    expect(await send(stage, stage.west, 'north')).toMatchObject({
      isComplete: false,
      problems: [expect.stringMatching(/rejects the batch \d+:\d+ of "east": too ugly/)],
    });
    expect(messagesOn(stage.north)).toContain('k4=east.84');
  });

  it.each([
    ['before other batches', 88, { segments: [1, 1, 1] }],
    ['at the end', 96, { segments: [1, 1, 1] }],
    ['after re-batching', 88, { segments: [1, 1, 3], isFixed: true }],
  ])('gives up a rejected batch %s with skipRejected, and consumers are told', async (_, first, layouts) => {
    const stage = await loseEast(await started(layouts));
    const { west, north } = stage;
    const consumer = new Consumer();
    const rejected = [0, 1, 2, 3].map((i) => `east.${first + i}`);
    north.store.reasonToReject = (batch) => (rejected.some((one) => batch.includes(one)) ? 'too ugly' : undefined);
    await removeEast(stage);
    expect(await send(stage, west, 'north', { acceptGaps: true })).toMatchObject({
      isComplete: false,
      problems: [expect.stringContaining('pass skipRejected')],
    });

    expect(await send(stage, west, 'north', { skipRejected: true })).toMatchObject({
      isComplete: true,
      problems: [expect.stringMatching(/has given up 1 rejected batch.*too ugly/)],
    });
    await stage.pass(10_000);
    await consumer.readAll(north);

    expect(byKey(consumer.messages)).toEqual(written(['east', 0, first], ['east', first + 4, 100]));
    expect(consumer.gaps).not.toEqual([]);
    expect(await send(stage, west, 'north')).toMatchObject({ copies: 0, ...COMPLETE });
    for (const { replication } of [west, north]) expect(replication.status().problems).toEqual([]);
  });

  it('refuses its own name, an unknown origin, topic or peer, a misspelled option and an aborted signal', async () => {
    const stage = await loseEast(await started());
    const call = (origin: string, options = {}) => stage.settle(stage.west.replication.sendCopiesOf(origin, options));

    await expect(call('west')).rejects.toThrow('make this call on the peers');
    await expect(call('East')).rejects.toThrow('the origin is "East"');
    await expect(call('east', { topic: 'order' })).rejects.toThrow('options.topic is "order"');
    await expect(call('east', { peer: 'south' })).rejects.toThrow('options.peer is "south"');
    await expect(call('east', { acceptGap: true })).rejects.toThrow('nearly spells "acceptGaps"');
    await expect(call('east', { signal: { aborted: true } })).rejects.toThrow('has aborted');
  });
});
