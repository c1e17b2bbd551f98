import { describe, expect, it } from 'vitest';
import { deleteTopic, type StoreChanges } from '../../../src/replication/index.js';
import { restAndUnwokenWrite, restingTopics } from './named-changes.js';
import { fail, hang, MINUTE, SECOND } from './operator-stage.js';
import type { StageCluster } from './stage.js';

async function atRest(count = 200) {
  const stage = await restingTopics(count);
  await stage.untilRest();
  return stage;
}

/** The replication takes the function at its start. */
function restartWith(cluster: StageCluster, change: (result: StoreChanges) => unknown): void {
  const { changes } = cluster.store;
  Object.assign(cluster.store, { changes: async (since?: string) => change((await changes?.(since)) as StoreChanges) });
  cluster.start();
}

describe('a store that names its changes', () => {
  it('has at most 5 calls a second at rest, and a write without wake arrives within a second', async () => {
    await restAndUnwokenWrite(200);
  });

  it('gets a new topic copied within a second, without wake', async () => {
    const { east, west, pass } = await atRest();
    east.store.create('new');
    east.store.produce('new', 'a');
    await pass(SECOND);
    expect(west.store.data('new')).toEqual(['a']);
  });

  it('has a lag that is at least the age of a write without wake, while the reads of its topic hang', async () => {
    const { east, pass } = await atRest();
    east.store.before = (call, topic) => call === 'read' && topic === 'topic 7' && hang();
    east.store.produce('topic 7', 'unwoken');
    await pass(20 * SECOND);
    expect(east.peerStatus('west')?.lagMs).toBeGreaterThanOrEqual(20 * SECOND);
    expect(east.statusOf('topic 8', 'west')?.lagMs).toBeLessThan(SECOND);
  });

  it('shows the lag of a paused peer only for the topic that has a write', async () => {
    const { east, pass, settle } = await atRest();
    await settle(east.replication.pause('west'));
    east.store.produce('topic 7', 'unwoken');
    await pass(2 * MINUTE);
    expect(east.statusOf('topic 7', 'west')?.lagMs).toBeGreaterThanOrEqual(2 * MINUTE);
    expect(east.statusOf('topic 8', 'west')?.lagMs).toBeLessThan(SECOND);
  });

  it.each([
    ['fails', () => fail('the list is broken')],
    ['hangs', hang],
  ])('is polled while changes %s, and rests again afterwards', async (_, trouble) => {
    const { east, west, pass } = await atRest();
    east.store.before = (call) => call === 'changes' && trouble();
    east.store.produce('topic 7', 'unwoken');
    await pass(4 * SECOND);
    expect(east.peerStatus('west')?.lagMs).toBeGreaterThanOrEqual(4 * SECOND);
    await pass(20 * SECOND);
    expect(west.store.data('topic 7')).toEqual(['first', 'unwoken']);

    east.store.before = undefined;
    await pass(3 * MINUTE);
    east.store.calls.clear();
    await pass(MINUTE);
    expect(east.store.callCount / 60).toBeLessThanOrEqual(5);
    expect(east.replication.status().health).toBe('healthy');
  });

  it('releases the copies that another process has stored', async () => {
    const { west, pass } = await atRest();
    await west.store.transaction('topic 7', (topic) => topic.append(0, ['copy'], 'east'));
    await pass(65 * SECOND);
    const deletable = west.replication.deletableUpTo({ name: 'topic 7', generation: 0 });
    expect(deletable).toEqual(west.store.batches('topic 7').at(-1)?.position);
  });

  it('is polled if it can never tell', async () => {
    const { east, west, pass } = await atRest();
    restartWith(east, ({ token }) => ({ token, topics: undefined }));
    await pass(MINUTE);
    east.store.produce('topic 7', 'unwoken');
    await pass(20 * SECOND);
    expect(west.store.data('topic 7')).toEqual(['first', 'unwoken']);
  });

  it('still gets a write copied that its list leaves out', async () => {
    const { east, west, pass } = await atRest(10);
    restartWith(east, ({ token }) => ({ token, topics: [] }));
    await pass(2 * MINUTE);
    east.store.produce('topic 7', 'left out');
    await pass(MINUTE);
    expect(west.store.data('topic 7')).toEqual(['first', 'left out']);
  });

  it('draws a report with the rule for a wrong result', async () => {
    const { east, pass } = await atRest(10);
    restartWith(east, ({ topics }) => ({ token: 7, topics }));
    await pass(SECOND);
    expect(east.reports[0]?.message).toContain('`token` in the result of changes is 7: must be a text');
  });
});

describe('a peer whose store names its changes', () => {
  it('gets all lost copies again after a failover', async () => {
    const { east, west, names, pass } = await atRest();
    const replica = west.store.snapshot();
    east.produce('topic 7', 'lost');
    await pass(2 * MINUTE);
    for (const name of names.slice(100, 150)) east.produce(name, 'kept');
    await pass(2 * MINUTE);
    west.store.restore(replica);
    await pass(15 * SECOND);
    expect(names.filter((name) => west.store.data(name).join() !== east.store.data(name).join())).toEqual([]);
  });

  it('shows within seconds that it has deleted a quiet topic', async () => {
    const { east, west, pass } = await atRest();
    await deleteTopic(west.store, 'topic 7');
    await pass(7 * SECOND);
    expect(east.statusOf('topic 7', 'west')?.state).toBe('waiting');
  });
});
