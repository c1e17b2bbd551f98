import { describe, expect, it } from 'vitest';
import { digestOf } from '../../../src/replication/cluster/generations/index.js';
import { fail } from './operator-stage.js';
import { EU, NOT_EU, residencyStage } from './residency-stage.js';

const LIST = { kind: 'listGenerations' };

/** East has deleted the topics `EU` and `orders` once. */
async function withDeletions() {
  const stage = residencyStage();
  for (const name of [EU, 'orders']) {
    stage.east.create(name);
    stage.east.delete(name);
  }
  stage.startEast(NOT_EU);
  await stage.pass(1_000);
  return stage;
}

describe('the name of an excluded topic', () => {
  it('is in no request or response while the topic is written, deleted and created again', async () => {
    const { east, north, startNorth, seenByNorth, leaks, pass } = await withDeletions();
    for (const name of [EU, 'news']) east.create(name);
    startNorth();
    await pass(10_000);
    for (const name of [EU, 'news']) east.produce(name, 'message');
    await pass(10_000);
    east.delete(EU);
    east.create(EU);
    await pass(10_000);
    expect(leaks()).toEqual([]);
    expect(seenByNorth).toContainEqual(expect.stringContaining('"topics":["news"]'));
    expect(north.store.factsOf('orders')?.generation).toBe(1);
  });

  it('has no part in a digest of the generations', async () => {
    const { ask, seenByNorth } = await withDeletions();
    const digest = digestOf([{ name: 'orders', generation: 1 }]);
    expect(seenByNorth.filter((text) => text.includes('unless'))).toEqual([expect.stringContaining(digest)]);
    expect(await ask(LIST)).toContain(`"digest":"${digest}"`);
  });

  type Stage = Awaited<ReturnType<typeof withDeletions>>;
  it.each<[string, (stage: Stage) => unknown]>([
    ['a process with createReceiver', ({ east }) => east.stop()],
    ['a process that has not been given the peer', ({ east }) => east.start({}, {})],
    ['a process that has been given the peer without its rule', ({ startEast }) => startEast()],
    ['a cluster that has removed the peer', ({ east, settle }) => settle(east.replication.removePeer('north'))],
  ])('is in no list of %s', async (_, change) => {
    const stage = await withDeletions();
    const { east, ask } = stage;
    const { token } = (await east.store.changes?.(undefined)) ?? fail('the store has no changes');
    east.create(EU);
    await change(stage);
    expect(JSON.parse(await ask(LIST)).answers).toMatchObject([{ type: 'listed', topics: [] }]);
    expect(JSON.parse(await ask({ kind: 'changes', since: token })).answers).toEqual([{ type: 'changed' }]);
  });

  it('is in no list for a sender that has not been added yet, if another peer has a rule', async () => {
    const { east, ask, pass } = residencyStage();
    east.create(EU);
    east.delete(EU);
    east.start({}, { west: east.peer('west') });
    await pass(1_000);
    expect(await ask(LIST)).toContain(EU);
    east.start({}, { west: east.peer('west', { topics: NOT_EU }) });
    await pass(1_000);
    expect(await ask(LIST)).not.toContain(EU);
  });

  it('is in the lists for a peer without a rule', async () => {
    const { east, west, pass } = await withDeletions();
    east.stop();
    west.start({}, { east: west.peer('east') });
    await pass(2_000);
    expect(west.store.factsOf(EU)?.generation).toBe(1);
  });

  it.each(['listGenerations', 'changes'])('is not passed on from an error of %s', async (kind) => {
    const { east, ask } = await withDeletions();
    east.store.before = (call) => call === kind && fail(`the row of ${EU} is damaged`);
    expect(await ask({ kind })).toMatch(/"failed","reason":"a call of the store has failed\. [^"]*can name a topic"/);
  });

  it('is not passed on from a write that fails during a probe', async () => {
    const { east, west, startEast, ask, pass } = residencyStage();
    for (const cluster of [east, west]) cluster.create(EU);
    startEast(NOT_EU);
    west.start({}, { east: west.peer('east') });
    await pass(2_000);
    east.store.before = (call) => (call === 'append' || call === 'put') && fail(`the table of ${EU} is full`);
    west.produce(EU, 'personal');
    await pass(2_000);
    expect(west.peerStatus('east')?.failure).toContain(EU);
    expect(await ask({ kind: 'probe' })).toMatch(
      /"failed","reason":"a call of the store has failed\. [^"]*can name a topic"/,
    );
  });
});
