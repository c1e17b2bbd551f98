/** Defects that were reported for other systems, reproduced as sequences of events. test/field-reports.md lists them. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { NO_MARKS, nextShape, type PeerState } from '../../../src/modules/merge-rule/internal.js';
import { Bench, met, split } from './bench.js';
import { peer, shape, shapeText } from './shorthand.js';

describe('merging only after all peers have sent their state (B13 missing load report)', () => {
  const cold = (cluster: string) => peer(cluster, '0/1 8000/1', { cold: '8000' });

  it.each<[string, (bench: Bench) => void, boolean]>([
    ['no segments are merged if only one of two peers has answered', () => {}, false],
    ['a boundary is removed when both peers no longer need it', (bench) => bench.answer(cold('c')), true],
    [
      'a boundary is removed when the peer that has not answered leaves the replication set',
      (bench) => bench.send({ type: 'members', members: ['b'] }),
      true,
    ],
    [
      'no segments are merged if the second peer still needs the boundary',
      (bench) => bench.answer(peer('c', '0/1 8000/1')),
      false,
    ],
    ['a boundary is removed if the second peer does not have it', (bench) => bench.answer(peer('c', '0/1')), true],
    [
      'no segments are merged if the second peer needs a boundary inside one of them',
      (bench) => bench.answer(peer('c', '0/1 4000/1', { cold: '' })),
      false,
    ],
  ])(
    'segments are merged only after all peers have sent their state and no cluster needs the boundary between them: %s',
    (_, happens, merges) => {
      const bench = new Bench('0/1 8000/1', { members: ['b', 'c'] });
      bench.decide('8000');
      bench.answer(cold('b'));
      happens(bench);
      bench.finish();
      expect(bench.layout.includes('8000')).toBe(!merges);
    },
  );

  it('a new leader performs an automatic split after 30 s even if a peer has still not reported its layout (C18 new leader)', () => {
    const bench = new Bench('0/1');
    bench.decide('', split(1));
    expect(bench.state.isChanging).toBe(false);
    bench.nowMs += 30_000;
    bench.decide('', split(1));
    expect(bench.state.isChanging).toBe(true);
  });
});

describe('a peer whose epoch became lower (B14 epoch went back)', () => {
  const known = peer('b', '0/1 8000/1', { term: 1, epoch: 41, cold: '' });

  it("if a peer's layout epoch goes backwards, the controller reports this and ignores that peer's updates until the peer elects a new leader", () => {
    const bench = met('0/1 8000/1', {}, [known]);
    bench.decide('8000');
    const restored = peer('b', '0/1 8000/1', { term: 1, epoch: 12, revision: 2, cold: '8000' });
    expect(bench.push(restored)).toContain('report wentBack b 12');
    expect(bench.state.isChanging).toBe(false);
    expect(bench.statusOf('b')?.wentBack).toBe(true);
    expect(bench.push({ ...restored, term: 2 }, 2)).toContain('commit 0/1');
    expect(bench.statusOf('b')?.wentBack).toBe(false);
  });

  it('a layout update from a peer is accepted even if its epoch jumps far ahead', () => {
    const bench = met('0/1 8000/1', {}, [known]);
    const ahead = peer('b', '0/1 8000/1 c000/1', { term: 1, epoch: Number.MAX_SAFE_INTEGER });
    expect(bench.push(ahead)).toEqual(['commit 0/1 8000/1 c000/1']);
  });

  it.each([{ term: 1 }, {}])(
    'if a peer has withdrawn a cold mark, an earlier state that arrives late does not restore the mark (term in the states: %j)',
    (terms) => {
      const state = peer('b', '0/1 8000/1', { ...terms, epoch: 41, cold: '' });
      const bench = met('0/1 8000/1', {}, [state]);
      bench.decide('8000');
      bench.push({ ...state, revision: 3 }, 2);
      bench.push({ ...state, revision: 2, coldMarks: { segments: [0x8000], buckets: [] } }, 3);
      expect(bench.state.isChanging).toBe(false);
    },
  );
});

describe('a cluster that leaves the replication set (B35 leaving the replication set)', () => {
  it.each([[['b']], [[]]])(
    'if the clusters of the replication set change to %j, the layout stays as it is',
    (members) => {
      const bench = met('0/1 8000/1', { members: ['b', 'c'] });
      expect(bench.send({ type: 'members', members })).toEqual([]);
      expect(bench.layout).toBe('e1  0/1 8000/1');
      expect([...bench.state.peers.keys()]).toEqual(members);
    },
  );

  it('if the replication set has only one cluster, the decisions of its auto-scaling policy apply without waiting for peers', () => {
    const bench = met('0/1 8000/1');
    bench.send({ type: 'members', members: [] });
    expect(bench.decide('8000')).toEqual(['commit 0/1']);
  });

  it('a cluster that leaves the replication set no longer blocks a merge', () => {
    const bench = met('0/1 8000/1', { members: ['b', 'c'] });
    bench.push(peer('b', '0/1 8000/1', { epoch: 2, cold: '8000' }));
    expect(bench.decide('8000').filter((line) => line.startsWith('commit'))).toEqual([]);
    expect(bench.send({ type: 'members', members: ['b'] })).toContain('commit 0/1');
  });
});

describe('a cluster that has left but still sends messages (B56 ghost member)', () => {
  it('a delayed message from a cluster that has left the replication set is refused, and its old state is not reused if the cluster rejoins', () => {
    const bench = met('0/1 8000/1', { members: ['b', 'c'] }, [
      peer('b', '0/1 8000/1', { cold: '' }),
      peer('c', '0/1 8000/1', { epoch: 40, cold: '' }),
    ]);
    bench.send({ type: 'members', members: ['b'] });
    expect(bench.push(peer('c', '0/1 8000/1 c000/1', { epoch: 41 }))).toEqual(['answer 1 notMember']);
    expect(bench.send({ type: 'members', members: ['b', 'c'] })).toEqual(['push c 0/1 8000/1']);
    expect(bench.statusOf('c')?.condition).toBe('unheard');
    expect(bench.push(peer('c', '0/1', { epoch: 1 }), 2)).toEqual(['answer 2 0/1 8000/1']);
    expect(bench.statusOf('c')).toMatchObject({ condition: 'heard', wentBack: false });
  });

  it('a cluster sends only its own state to its peers, and does not forward the states of other clusters', () => {
    const bench = met('0/1', { members: ['b', 'c'] });
    bench.push(peer('b', '0/1 8000/1', { epoch: 2, cold: '8000' }));
    expect(bench.told).toEqual(['answer 1 0/1']);
  });
});

describe('layouts whose boundaries differ (B57 layouts that do not nest)', () => {
  const folded = (local: string, peers: readonly PeerState[], foldLimit = 64) =>
    shapeText(nextShape({ local: shape(local), localMarks: NO_MARKS, peers, unheard: [], foldLimit }).shape);

  it('two clusters with different segment boundaries both get the boundaries of the other one', () => {
    const union = '0/1 5555/1 8000/1 aaaa/1';
    expect(folded('0/1 8000/1', [peer('b', '0/1 5555/1 aaaa/1')])).toBe(union);
    expect(folded('0/1 5555/1 aaaa/1', [peer('a', '0/1 8000/1')])).toBe(union);
  });

  it('all clusters reach the same layout, in whatever order and however often their messages arrive', async () => {
    const states = [
      peer('b', '0/1 1/1 2/1 ffff/1'),
      peer('c', '0/1 7fff/1 8000/1 8001/1'),
      peer('d', '0/3 5555/4'),
    ] as const;
    const order = fc.array(fc.constantFrom(...states), { maxLength: 6 });
    await fc.assert(
      fc.property(order, (arrivals) => {
        const bench = new Bench('0/1', { members: ['b', 'c', 'd'] });
        for (const state of [...arrivals, ...states]) {
          bench.push(state);
          bench.finish();
        }
        expect(bench.stated).toBe(folded('0/1', states));
      }),
      { numRuns: 50 },
    );
  });

  it('a cluster with three buckets and a cluster with four converge to the union of their bucket boundaries (C1 union)', () => {
    expect(folded('0/3', [peer('b', '0/4')])).toBe('0/(4000 5555 8000 aaaa c000)');
  });

  it("a cluster with maxSegments 4 adopts a peer's layout with 7 segments, because maxSegments limits only locally requested splits (C20 caps)", () => {
    const caps = { maxSegments: 4, maxEntryBucketsPerSegment: 64 };
    const bench = met('0/1 4000/1 8000/1 c000/1', { caps });
    bench.push(peer('b', '0/1 2000/1 4000/1 6000/1 8000/1 a000/1 c000/1', { epoch: 2 }));
    expect(bench.told).toContain('commit 0/1 2000/1 4000/1 6000/1 8000/1 a000/1 c000/1');
    expect(bench.statusOf('b')?.mismatches).toEqual([{ cluster: 'b', cap: 'maxSegments', own: 4, theirs: 64 }]);
  });

  it("a controller rejects and reports a peer's layout that has too many segments, and leaves the local layout unchanged", () => {
    const bench = met('0/1 4000/1 8000/1 c000/1', { foldLimit: 4 });
    expect(bench.push(peer('b', '0/1 2000/1 4000/1 6000/1 8000/1 a000/1 c000/1', { epoch: 2 }))).toEqual([
      'report leftOut b',
      'answer 1 foldLimit 0/1 4000/1 8000/1 c000/1',
    ]);
    expect(bench.statusOf('b')).toMatchObject({ leftOut: true, ackedEpoch: 1 });
  });
});
