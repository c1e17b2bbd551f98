/** The starts that a process has fixed or found in a join. A failover of the store can lose them, and they could not be found again. */

export interface KeptStart {
  /** Stores the start again if the store has lost it. Rejects if it should be called again. */
  restore(): Promise<unknown>;
  /** True if the topic is still in the generation of the start, and lacks the start. Only a start that excludes batches has this check. */
  isLost?(): Promise<boolean>;
}

/** By the name of the topic. */
export type KeptStarts = Map<string, KeptStart>;
