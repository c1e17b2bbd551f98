/** Three clusters use the merge rule with the filter that the manual shows, and their reports arrive late. */
import fc from 'fast-check';
import { formatShape } from 'isthmus/join-lattice';
import { type ColdMarks, nextShape, type PeerShape } from 'isthmus/merge-rule';
import { expect, it } from 'vitest';
import { coldMarksOf, shapeFrom } from '../../../examples/tutorial/layout.js';
import { cases } from '../../support/cases.js';

type Step = readonly [action: 'split' | 'mark' | 'deliver', cluster: number, pick: number];

const at = <T>(list: readonly T[], pick: number) => list[pick % list.length] as T;

/** The different shapes that occur in the last five of twenty exchanges. */
function finalShapes(steps: readonly Step[]): Set<string> {
  const clusters = ['east', 'west', 'north'].map((cluster) => {
    return { cluster, shape: shapeFrom([0]), unneeded: [] as number[], peers: new Map<string, PeerShape>() };
  });
  type Cluster = (typeof clusters)[number];
  const inFlight: [Cluster, PeerShape][] = [];

  function report({ cluster, shape, unneeded }: Cluster): void {
    const state = { cluster, shape, coldMarks: coldMarksOf(shape, unneeded) };
    for (const to of clusters) if (to.cluster !== cluster) inFlight.push([to, state]);
  }

  function deliver([to, state]: [Cluster, PeerShape]): void {
    const peers = [...to.peers.set(state.cluster, state).values()];
    const unheard = peers.length < 2 ? ['a peer'] : [];
    const localMarks = coldMarksOf(to.shape, to.unneeded);
    to.shape = nextShape({ local: to.shape, localMarks, peers, unheard, foldLimit: 256 }).shape;
  }

  for (const [action, index, pick] of steps) {
    const cluster = at(clusters, index);
    const starts = cluster.shape.cells.map(({ range }) => range.start);
    const { start, end } = at(cluster.shape.cells, pick).range;
    if (action === 'deliver') inFlight.splice(pick % (inFlight.length || 1), 2).forEach(deliver);
    if (action === 'mark' && start > 0) cluster.unneeded.push(start);
    if (action === 'split' && start < end)
      cluster.shape = shapeFrom([...starts, (start + end + 1) / 2].sort((a, b) => a - b));
    report(cluster);
  }
  const shapes = new Set<string>();
  for (let round = 0; round < 20; round++) {
    clusters.forEach(report);
    inFlight.splice(0).forEach(deliver);
    if (round >= 15) for (const { shape } of clusters) shapes.add(formatShape(shape));
  }
  return shapes;
}

it('clusters that filter their cold marks reach one shape, and keep it', () => {
  const arbStep = fc.tuple(
    fc.constantFrom('split', 'mark', 'mark', 'mark', 'deliver', 'deliver'),
    fc.nat(2),
    fc.nat(99),
  );
  const property = fc.property(fc.array(arbStep, { maxLength: 60, size: 'max' }), (steps) => {
    expect([...finalShapes(steps)]).toHaveLength(1);
  });
  fc.assert(property, { numRuns: cases(1_000) });
});

it('after a split beside a cold mark, only a filtered mark lets a peer get both boundaries', () => {
  const shape = shapeFrom([0, 0x4000, 0x8000]);
  const adopted = (coldMarks: ColdMarks) => {
    const local = shapeFrom([0]);
    const peers = [{ cluster: 'east', shape, coldMarks }];
    return formatShape(
      nextShape({ local, localMarks: coldMarksOf(local, []), peers, unheard: [], foldLimit: 64 }).shape,
    );
  };
  expect(adopted({ segments: [0x8000], buckets: [] })).toBe('0/1 4000/1');
  expect(adopted(coldMarksOf(shape, [0x8000]))).toBe('0/1 4000/1 8000/1');
});
