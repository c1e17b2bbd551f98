import { createLayout } from 'isthmus/core';
import { formatShape, shapeOf } from 'isthmus/join-lattice';
import { NO_MARKS, nextShape } from 'isthmus/merge-rule';

const shape = shapeOf(createLayout({ segments: 2, buckets: 1, nowMs: 0 }));
const cold = { segments: [0x8000], buckets: [] };

for (const coldMarks of [NO_MARKS, cold]) {
  const peers = [{ cluster: 'west', shape, coldMarks }];
  const next = nextShape({ local: shape, localMarks: cold, peers, unheard: [], foldLimit: 64 });
  console.log(`${coldMarks === cold ? 'cold on both clusters' : 'cold only here'}: ${formatShape(next.shape)}`);
}
