import { createLayout } from 'isthmus/core';
import { formatShape, isAtLeastAsFine, joinShapes, shapeOf } from 'isthmus/join-lattice';

const east = shapeOf(createLayout({ boundaries: [0x4000], buckets: 1, nowMs: 0 }));
const west = shapeOf(createLayout({ boundaries: [0x8000], buckets: 2, nowMs: 0 }));
const joined = joinShapes(east, west);

// Each segment is shown with its first hash and its number of buckets.
console.log(`${formatShape(east)} joined with ${formatShape(west)} is ${formatShape(joined)}`);
console.log(`has every boundary of east: ${isAtLeastAsFine(joined, east)}`);
