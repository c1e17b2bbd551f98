/** A rolling upgrade of `replicateCluster`: the built release and today's code are peers. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { LAST_RELEASE, VERSIONS } from '../../scripts/releases.js';
import { upTo } from '../project/examples/tutorial/network.js';
import { type Cluster, libraryOf, newNetwork, TODAY } from './mixed-clusters.js';
import { fillStore, sampleOf } from './sample-stores.js';

const RELEASED = await libraryOf(LAST_RELEASE);
const VERSION = VERSIONS[LAST_RELEASE];
const MINUTE_MS = 60_000;
/** The lag of an idle topic is the time since its last poll. */
const POLL_MS = 1_000;
/** A needless report could come from the slowest timer, the question for generations every ten minutes. */
const QUIET_MS = 11 * MINUTE_MS;
/** With `QUIET_MS`, it outlasts the 15 minutes for which `sourceRestored` keeps a cluster unhealthy. */
const AFTER_RESTORE_MS = 5 * MINUTE_MS;

/** `old` runs the release, and `next` runs today's code. */
function newPair(hasLives: boolean) {
  const network = newNetwork({ old: RELEASED, next: TODAY });
  const { old, next, all, pass, settle } = network;
  let lives = 0;
  let round = 0;
  onTestFinished(() => {
    for (const cluster of all) cluster.stop();
  });

  function beginLife(): void {
    if (hasLives) next.store.life = `life${++lives}`;
  }
  beginLife();

  return {
    ...network,
    beginLife,

    async start(): Promise<void> {
      for (const cluster of all) await cluster.create('orders');
      for (const cluster of all) cluster.start();
    },

    /** The next rounds. They follow each other so closely that several requests are in flight. */
    async traffic(rounds: number, producers: readonly Cluster[] = all): Promise<void> {
      for (const end = round + rounds; round < end; round++) {
        for (const cluster of producers) cluster.produce('orders', round);
        await pass(4);
      }
    },

    /** Both clusters confirm their waits, stay healthy, and allow the deletion of all their batches. */
    async expectCopied(): Promise<void> {
      for (const cluster of all) await settle(cluster.replication.untilAllCopied());
      await pass(QUIET_MS);
      for (const cluster of all) {
        expectCaughtUp(cluster);
        expect(keptBatchesOf(cluster), cluster.name).toEqual([]);
      }
    },

    expectRounds(expected: Record<string, number[]>): void {
      for (const cluster of all) expect(cluster.rounds('orders'), cluster.name).toEqual(expected);
    },

    /** Each code that a cluster has reported, once. */
    codes: () => ({ old: [...new Set(old.codes())], next: [...new Set(next.codes())] }),
  };
}

function expectCaughtUp({ name, replication }: Cluster): void {
  const status = replication.status();
  expect(status.problems, name).toEqual([]);
  expect(status, name).toMatchObject({ health: 'healthy', peers: [{ state: 'connected', topics: { caughtUp: 1 } }] });
  expect(status.peers[0]?.lagMs, name).toBeLessThanOrEqual(POLL_MS);
}

/** The batches of the cluster's own producers that it may not delete yet. */
function keptBatchesOf({ store, replication }: Cluster): string[] {
  const { generation = 0, layout } = store.factsOf('orders') ?? {};
  return [...(layout?.segments.keys() ?? [])].flatMap((segmentId) => {
    const deletable = replication.deletableUpTo({ name: 'orders', generation }, segmentId);
    return store
      .batches('orders', segmentId)
      .filter(({ isCopy, position }) => !isCopy && (!deletable || TODAY.comparePositions(position, deletable) > 0))
      .map(({ data }) => data);
  });
}

const NO_REPORTS = { old: [], next: [] };
const SIDES = [
  { side: 'old', other: 'next' },
  { side: 'next', other: 'old' },
] as const;

describe(`a cluster of ${VERSION} and a new one copy in both directions`, () => {
  describe.each([
    { stores: 'without lives', hasLives: false },
    { stores: 'with lives in the new store', hasLives: true },
  ])('$stores', ({ hasLives }) => {
    it('each message arrives once through restarts, and each wait for a write resolves', async () => {
      const { all, start, traffic, beginLife, settle, expectCopied, expectRounds, codes } = newPair(hasLives);
      await start();
      for (const cluster of all) {
        await traffic(10);
        beginLife();
        await traffic(10);
        cluster.start();
      }
      for (const cluster of all) {
        for (const write of cluster.produce('orders', 40)) await settle(cluster.replication.untilCopied(write));
      }

      expectRounds({ old: upTo(41), next: upTo(41) });
      await expectCopied();
      expectRounds({ old: upTo(41), next: upTo(41) });
      expect(codes()).toEqual(NO_REPORTS);
    });

    it('copies whose confirmation is lost are not stored again', async () => {
      const { all, start, traffic, beginLife, pass, expectCopied, expectRounds } = newPair(hasLives);
      await start();
      await traffic(10);
      await pass(1_000);
      for (const cluster of all) cluster.link = 'losesConfirmations';
      await traffic(10);
      beginLife();
      await traffic(10);
      for (const cluster of all) cluster.link = 'up';

      await expectCopied();
      expectRounds({ old: upTo(30), next: upTo(30) });
      const reports = all.flatMap((cluster) => cluster.reports.map(String));
      expect(reports.filter((report) => !report.includes('the response is lost'))).toEqual([]);
    });

    it('a backlog is re-batched for the other layout, and the layouts converge', async () => {
      const { old, next, all, traffic, beginLife, expectCopied, expectRounds, codes } = newPair(hasLives);
      await old.create('orders', [0x4000]);
      await next.create('orders', [0x8000]);
      await traffic(10);
      beginLife();
      await traffic(10);
      for (const cluster of all) cluster.start();
      await traffic(20);

      await expectCopied();
      expectRounds({ old: upTo(40), next: upTo(40) });
      expect(old.peerStatus('next')?.rebatched.copies).toBeGreaterThan(0);
      expect(next.peerStatus('old')?.rebatched.copies).toBeGreaterThan(0);
      for (const cluster of all) expect(cluster.shape('orders'), cluster.name).toBe('0/1 4000/1 8000/1');
      expect(codes()).toEqual(NO_REPORTS);
    });

    it.each(SIDES)('$other follows a split of $side, and both prune the sealed segment', async ({ side }) => {
      const pair = newPair(hasLives);
      const { all, traffic, settle } = pair;
      await pair.start();
      await traffic(20);
      const split = pair[side].replication.changeLayout('orders', { type: 'split', segmentId: 0 });
      await traffic(20);
      pair.beginLife();
      await traffic(20);
      await settle(split);

      await pair.expectCopied();
      pair.expectRounds({ old: upTo(60), next: upTo(60) });
      for (const cluster of all) {
        expect(cluster.shape('orders'), cluster.name).toBe('0/1 8000/1');
        expect(await settle(cluster.replication.pruneSegments('orders', () => true)), cluster.name).toEqual([0]);
      }

      for (const cluster of all) {
        for (const segmentId of [1, 2]) cluster.store.trim('orders', undefined, segmentId);
        cluster.start();
      }
      await traffic(2);
      await pair.expectCopied();
      pair.expectRounds({ old: [60, 61], next: [60, 61] });
      expect(pair.codes()).toEqual(NO_REPORTS);
    });

    it.each(SIDES)('$other learns the generation of a topic that $side has deleted', async ({ side, other }) => {
      const pair = newPair(hasLives);
      await pair[side].create('orders');
      await pair.traffic(5, [pair[side]]);
      await pair[side].delete('orders');
      for (const cluster of pair.all) cluster.start();
      await pair.pass(10_000);
      expect(pair[other].store.factsOf('orders')).toMatchObject({ exists: false, generation: 1 });

      await pair[other].create('orders');
      await pair.traffic(1, [pair[other]]);
      await pair.pass(10_000);
      pair.beginLife();
      await pair.traffic(2);

      await pair.expectCopied();
      pair.expectRounds({ [side]: [6, 7], [other]: [5, 6, 7] });
      expect(pair.codes()).toEqual(NO_REPORTS);
    });

    it('no message of a topic that both have deleted comes back into its next generation', async () => {
      const { all, start, traffic, beginLife, expectCopied, expectRounds, codes } = newPair(hasLives);
      await start();
      await traffic(10);
      await expectCopied();
      for (const cluster of all) await cluster.delete('orders');
      beginLife();
      for (const cluster of all) await cluster.create('orders');
      await traffic(2);

      await expectCopied();
      expectRounds({ old: [10, 11], next: [10, 11] });
      expect(codes()).toEqual(NO_REPORTS);
    });

    it.each(SIDES)(
      '$other sends again what a failover of $side has lost, also across a split',
      async ({ side, other }) => {
        const pair = newPair(hasLives);
        await pair.start();
        await pair.traffic(5);
        await pair.pass(10_000);
        const replica = pair[side].store.snapshot();
        await pair.traffic(2, [pair[other]]);
        await pair.settle(pair[other].replication.changeLayout('orders', { type: 'split', segmentId: 0 }));
        pair.beginLife();
        await pair.traffic(2, [pair[other]]);
        await pair.pass(10_000);
        expect(pair[side].rounds('orders')[other]).toEqual(upTo(9));

        pair[side].store.restore(replica);
        if (side === 'next') pair.beginLife();
        await pair.traffic(2);
        await pair.pass(AFTER_RESTORE_MS);

        await pair.expectCopied();
        pair.expectRounds({ [side]: [...upTo(5), 9, 10], [other]: upTo(11) });
        // The failover has undone the split too.
        expect(pair.codes()).toEqual({ [side]: ['sourceRestored'], [other]: ['restored'] });
      },
    );

    it.each(SIDES)(
      '$other keeps the writes that a failover of $side has lost, and gets the later ones',
      async ({ side, other }) => {
        const pair = newPair(hasLives);
        await pair.start();
        await pair.traffic(2);
        await pair.pass(10_000);
        const replica = pair[side].store.snapshot();
        await pair.traffic(2, [pair[side]]);
        await pair.pass(10_000);

        pair[side].store.restore(replica);
        if (side === 'next') pair.beginLife();
        await pair.traffic(2);
        await pair.pass(AFTER_RESTORE_MS);

        await pair.expectCopied();
        expect(pair[side].rounds('orders')).toEqual({ [side]: [0, 1, 4, 5], [other]: [0, 1, 4, 5] });
        expect(pair[other].rounds('orders')).toEqual({ [side]: upTo(6), [other]: [0, 1, 4, 5] });
        expect(pair.codes()).toEqual({ [side]: ['sourceRestored'], [other]: [] });
      },
    );

    it.each(SIDES)(
      'a standby on which $other only receives gets the topic and each message of $side',
      async ({ side, other }) => {
        const pair = newPair(hasLives);
        await pair[side].create('orders');
        pair[other].startReceiver();
        pair[side].start();
        await pair.traffic(10, [pair[side]]);
        pair.beginLife();
        await pair.traffic(10, [pair[side]]);
        await pair.pass(QUIET_MS);

        pair.expectRounds({ [side]: upTo(20) });
        expectCaughtUp(pair[side]);
        expect(pair.codes()).toEqual(NO_REPORTS);
      },
    );
  });

  it('the old cluster gets the writes of a new life whose clock is behind the lost writes', async () => {
    const { old, next, start, traffic, beginLife, pass, expectCopied, codes } = newPair(true);
    await start();
    await traffic(2);
    await pass(10_000);
    const replica = next.store.snapshot();
    await traffic(2, [next]);
    await pass(10_000);

    next.store.restore(replica);
    next.store.skewMs = -60 * MINUTE_MS;
    beginLife();
    next.start();
    await traffic(2);
    await pass(AFTER_RESTORE_MS);

    await expectCopied();
    expect(old.rounds('orders')).toEqual({ old: [0, 1, 4, 5], next: upTo(6) });
    expect(codes().old).toEqual([]);
    expect(codes().next.filter((code) => code !== 'sourceRestored')).toEqual([]);
  });
});

describe.each([
  { peer: VERSION, library: RELEASED },
  { peer: 'today', library: TODAY },
])(`a sender of ${VERSION} that is upgraded in the middle of a backlog, with a peer of $peer`, ({ library }) => {
  it.each([
    ['with the upgrade', 0],
    ['while the new process sends the backlog', 15],
    ['after the backlog', MINUTE_MS],
  ])('sends each message once if its store begins to name lives %s', async (_, lifeAfterMs) => {
    const {
      old: sender,
      next: peer,
      all,
      start,
      traffic,
      pass,
      settle,
      expectCopied,
      expectRounds,
      codes,
    } = newPair(false);
    peer.library = library;
    await start();

    // Rounds 0 to 9 are confirmed, and some of the later ones are stored without a confirmation. A split lies in the backlog.
    await traffic(10);
    await pass(10_000);
    sender.link = 'losesConfirmations';
    await traffic(10);
    await pass(10);
    sender.link = 'down';
    await traffic(10);
    await settle(sender.replication.changeLayout('orders', { type: 'split', segmentId: 0 }));
    await traffic(10);
    expect(peer.rounds('orders').old?.length).toBeGreaterThan(10);
    expect(peer.rounds('orders').old?.length).toBeLessThanOrEqual(20);

    const stored = sampleOf(sender);
    sender.stop();
    // The old process has reported its broken link.
    sender.reports.length = 0;
    sender.library = TODAY;
    fillStore(sender, stored);
    sender.link = 'up';
    if (lifeAfterMs === 0) sender.store.life = 'first';
    sender.start();
    await pass(lifeAfterMs);
    sender.store.life = 'first';
    await traffic(10);
    sender.store.life = 'second';
    await traffic(10);

    await expectCopied();
    expectRounds({ old: upTo(60), next: upTo(60) });
    for (const cluster of all) expect(cluster.shape('orders'), cluster.name).toBe('0/1 8000/1');
    expect(codes()).toEqual(NO_REPORTS);
  });
});
