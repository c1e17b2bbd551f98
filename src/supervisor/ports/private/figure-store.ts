import type { LastFigures } from '../../core/health/index.js';

/** Keeps, on a standby, what was last known of each cluster that replicates to it. */
export interface FigureStore {
  /** False while `read` may be out of date. */
  readonly isCurrent: boolean;
  /** Needs no request. */
  read(from: string): LastFigures;
  /** By subscription of a scalable topic: the active cluster of the stored roles. Needs no request. */
  activeClusters(topic: string): ReadonlyMap<string, string>;
  write(from: string, figures: LastFigures): Promise<void>;
}

/** A cluster of the supervisor. Without a store, the figures are only in the memory of the process. */
export interface FigureKeeper {
  readonly name: string;
  readonly figures?: FigureStore;
}
