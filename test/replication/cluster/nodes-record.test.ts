import { describe, expect, it } from 'vitest';
import { formatRequest } from '../../../src/replication/cluster/wire/index.js';
import { createReceiver } from '../../../src/replication/index.js';
import { type Node, nodesStage, twoNodes } from './nodes-stage.js';

const pausedTopicsIn = ({ state }: { state: string | undefined }): string[] =>
  JSON.parse(state ?? '').peers[0].pausedTopics.toSorted();

describe('the record of a cluster with replaceState', () => {
  it('keeps the changes of 12 nodes that write at the same moment, and draws no report', async () => {
    const { east, pass, settle } = nodesStage();
    const names = Array.from({ length: 12 }, (_, i) => `n${i}`).sort();
    const nodes = names.map((name) => east.start(name));
    await pass(10_000);
    await settle(Promise.all(nodes.map((node, i) => node.pause('west', names[i]))));
    await pass(20_000);
    expect([pausedTopicsIn(east.store), east.codes()]).toEqual([names, []]);
  });

  it('draws no report on a node that has missed many writes', async () => {
    const { east, one, pass, settle } = await twoNodes();
    for (let i = 0; i < 20; i++) await settle(one.pause('west', `t${i}`));
    await pass(10_000);
    expect(east.codes()).toEqual([]);
  });

  it('carries a pause and a removal to the other node within 5 s', async () => {
    const { east, west, one, two, pass, settle } = await twoNodes();
    await settle(one.pause('west'));
    await pass(5_000);
    east.produce('b', 'x');
    await pass(5_000);
    expect(west.store.data('b')).toEqual([]);

    await settle(one.removePeer('west'));
    await pass(5_000);
    expect(two.status()).toMatchObject({ peers: [], removedPeers: ['west'] });
  });

  it('counts a loss once although the response of its write is lost', async () => {
    const { east, one, pass } = await twoNodes();
    east.store.before = (call, topic) => {
      if (call !== 'committed' || topic !== undefined) return;
      east.store.before = undefined;
      throw new Error('the connection has ended');
    };
    east.store.trim('a', east.produce('a', 'lost').position);
    east.produce('a', 'kept');
    await pass(10_000);
    expect([one.peerStatus().losses, east.codes()]).toEqual([1, ['trimmed', 'callFailed']]);
  });

  it.each<[string, (two: Node) => Promise<void>]>([
    ['alone', async () => undefined],
    ['although another node has written twice since', (two) => two.resume('west').then(() => two.resume('west'))],
  ])('gets a pause again that a failover has undone, %s', async (_, write) => {
    const { east, one, two, pass, settle } = await twoNodes();
    const replica = east.store.snapshot();
    await settle(one.pause('west', 'a'));
    east.store.restore(replica);
    await settle(write(two));
    await pass(15_000);
    expect([pausedTopicsIn(east.store), east.codes()]).toEqual([['a'], ['sourceRestored']]);
  });

  it('loses no pause to the note of a process that only receives', async () => {
    const { east, one, time, pass, settle } = await twoNodes();
    const store = east.coordinator.storeOf('receiver');
    const replaceState = (previous: string | undefined, text: string) =>
      time.wait(500).then(() => east.store.compareAndSetState(previous, text));
    const receive = createReceiver({ ...store, replaceState }, { cluster: 'east', now: () => time.nowMs });
    const probe = () => settle(receive(formatRequest('south', 'east', [{ job: { kind: 'probe' }, batches: [] }])));
    await probe();
    await settle(one.pause('west', 'a'));
    await pass(600);
    expect([pausedTopicsIn(east.store), east.store.state?.includes('south')]).toEqual([['a'], false]);

    await probe();
    await pass(600);
    expect([pausedTopicsIn(east.store), east.store.state?.includes('south')]).toEqual([['a'], true]);
  });

  it('reports a result that is neither true nor false', async () => {
    const { east, pass } = nodesStage();
    const node = east.start('one', { change: () => ({ replaceState: async () => undefined as never }) });
    await pass(1_000);
    expect(node.status().problems[0]).toMatch(
      /replaceState has failed: its result is undefined: must be true or false/,
    );
  });
});
