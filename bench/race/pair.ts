/** What the race needs from a contender. */
import type { Heat } from './rows.js';
import type { Stage } from './stage.js';

/** Two connected server processes: the source `east` and the destination `west`. */
export interface Pair {
  /** Creates the topics at the source, and stores their units. Nothing is copied yet. */
  fill(heat: Heat): Promise<void>;
  /** Starts the copying, which also creates the topics at the destination. Resolves when the destination has stored the last unit. */
  copy(heat: Heat): Promise<void>;
  /** Reads the destination, and rejects if the count, the order or a message is wrong. */
  check(heat: Heat): Promise<void>;
  /** Writes one unit to a topic that is being copied, and resolves when the source has stored it. */
  produce(topic: string, unit: Buffer): Promise<void>;
  /** Calls `onUnit` for each unit that a subscriber of the destination gets. */
  subscribe(topic: string, onUnit: () => void): Promise<void>;
}

export type StartPair = (stage: Stage) => Promise<Pair>;
