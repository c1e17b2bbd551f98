import { joinShapes, type Shape } from 'isthmus/join-lattice';
import { nextShape, siblingBoundaries } from 'isthmus/merge-rule';

/** The next shape of a destination that needs no boundary itself, so that it follows both splits and merges. */
export function follow(source: Shape, local: Shape): Shape {
  const localMarks = { segments: siblingBoundaries(joinShapes(local, source)), buckets: [] };
  const peers = [{ cluster: 'source', shape: source }];
  return nextShape({ local, localMarks, peers, unheard: [], foldLimit: 64 }).shape;
}
