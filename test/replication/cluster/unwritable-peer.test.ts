import { describe, expect, it } from 'vitest';
import type { Call } from './memory-store.js';
import { fail, MINUTE, SECOND } from './operator-stage.js';
import { newStage } from './stage.js';

const READ_ONLY: readonly Call[] = ['put', 'remove', 'append', 'createTopic'];

/** West has the first batch of each topic. */
async function caughtUp(count: number) {
  const stage = newStage(['east', 'west']);
  const { east, west, pass } = stage;
  const topics = Array.from({ length: count }, (_, index) => east.create(`topic${index}`).name);
  for (const name of topics) east.produce(name, 'a');
  east.start();
  await pass(10 * SECOND);
  return { ...stage, topics, copies: () => topics.map((name) => west.store.data(name).join()) };
}

describe('a peer whose store can only read', () => {
  it.each([
    ['refuses each write', 1, READ_ONLY],
    ['refuses each write', 20, READ_ONLY],
    ['fails each commit', 20, ['commit']],
  ])('is unreachable and blocks no batch, if it %s in its %i topics', async (_, count, calls) => {
    const { east, west, pass, topics, copies } = await caughtUp(count);
    west.store.before = (call) => calls.includes(call) && fail('the disk is full');
    for (const name of topics) east.produce(name, 'b');
    await pass(5 * MINUTE);
    const failure = expect.stringContaining('the disk is full');
    expect(east.peerStatus('west')).toMatchObject({ state: 'unreachable', failure, blocked: [] });
    expect(new Set(east.codes())).toEqual(new Set(['unreachable']));

    west.store.before = undefined;
    await pass(10 * SECOND);
    expect([copies(), east.replication.status().health]).toEqual([topics.map(() => 'a,b'), 'healthy']);
  });

  it.each([1, 15])('blocks no batch and gets the other topics, if only %i topics refuse writes', async (count) => {
    const { east, west, pass, topics, copies } = await caughtUp(20);
    const broken = topics.slice(0, count);
    west.store.before = (call, name = '') => READ_ONLY.includes(call) && broken.includes(name) && fail('read only');
    for (const name of broken) east.produce(name, 'b');
    await pass(2 * MINUTE);
    for (const name of topics.slice(count)) east.produce(name, 'b');
    await pass(5 * SECOND);
    expect(copies()).toEqual(topics.map((name) => (broken.includes(name) ? 'a' : 'a,b')));
    expect([east.peerStatus('west')?.blocked, new Set(east.codes())]).toEqual([[], new Set(['callFailed'])]);
  });
});

it('a store that also fails other writes now and then blocks no batch', async () => {
  const { east, west, pass } = await caughtUp(1);
  let puts = 0;
  west.store.before = (call) => (call === 'append' || (call === 'put' && puts++ % 4 === 0)) && fail('flaky');
  east.produce('topic0', 'b');
  await pass(2 * MINUTE);
  expect(new Set(east.codes())).toEqual(new Set(['callFailed']));
});

describe('a peer whose store can write', () => {
  it('blocks the one batch for which append fails', async () => {
    const { east, west, pass } = await caughtUp(1);
    const keys = [...west.store.records('topic0').keys()];
    west.store.before = (call) => call === 'append' && fail('a constraint is violated');
    east.produce('topic0', 'b');
    await pass(MINUTE);
    expect(east.peerStatus('west')).toMatchObject({ state: 'connected', blocked: [{ topic: { name: 'topic0' } }] });
    expect([...west.store.records('topic0').keys()]).toEqual(keys);
  });

  it('needs no transaction for a probe, also after its writes have failed for a while', async () => {
    const { east, west, pass } = await caughtUp(1);
    west.store.before = (call) => READ_ONLY.includes(call) && fail('read only');
    east.produce('topic0', 'b');
    await pass(MINUTE);
    west.store.before = undefined;
    await pass(MINUTE);
    const transactions = west.store.calls.get('transaction');
    east.start();
    await pass(MINUTE);
    expect(west.store.calls.get('transaction')).toBe(transactions);
  });
});
