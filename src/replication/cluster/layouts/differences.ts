/** Compares the shape of one topic with the shapes of its peers, as their descriptions and exchanges have last shown them. */

import { equalShapes, type Shape } from '../../../modules/join-lattice/index.js';
import { compareRanges } from '../../convergence/index.js';

export interface Difference {
  readonly sinceMs: number;
  readonly ranges: number;
}

export class Differences {
  /** Only the peers that can converge. */
  readonly #shapes: Map<string, Shape>;
  #differences = new Map<string, Difference>();

  /** Until a peer shows another shape, it has the shape of this cluster. Otherwise the topic would have had a controller. */
  constructor(own: Shape, peers: readonly string[]) {
    this.#shapes = new Map(peers.map((peer) => [peer, own]));
  }

  get isEmpty(): boolean {
    return this.#differences.size === 0;
  }

  of(peer: string): Difference | undefined {
    return this.#differences.get(peer);
  }

  /** `shape` is undefined for a peer that cannot converge. */
  note(peer: string, shape: Shape | undefined): void {
    if (shape === undefined) this.#shapes.delete(peer);
    else this.#shapes.set(peer, shape);
  }

  knows(peer: string, shape: Shape | undefined): boolean {
    const known = this.#shapes.get(peer);
    return known === undefined || shape === undefined ? known === shape : equalShapes(known, shape);
  }

  compare(own: Shape, peers: readonly string[], nowMs: number): void {
    const before = this.#differences;
    this.#differences = new Map();
    for (const peer of peers) {
      const shape = this.#shapes.get(peer);
      if (shape === undefined || equalShapes(own, shape)) continue;
      const sinceMs = before.get(peer)?.sinceMs ?? nowMs;
      this.#differences.set(peer, { sinceMs, ranges: compareRanges(own, shape).diverged.length });
    }
  }
}
