/** All that a source does differently in `forwardLog` and in `forwardTopic`. */

export interface Rules {
  /** If true, the windows keep that the log has ended, which its children wait for. */
  readonly marksEnd: boolean;
  /**
   * What happens to reads that pass verbatim between partitions. With `stop`, each is hashed, and no misplaced record is sent. A single
   * log has promised not to hash them, so it hashes one read after each check, and can only `report`.
   */
  readonly ifMisplaced: 'report' | 'stop';
  /**
   * From so many failures in a row on, a rejected write makes the source give up its reads, and later read them again.
   * That frees memory for other shards, and lets the reader leave out a record that the store rejects.
   */
  readonly attemptsBeforeRereading: number;
}

export const LOG_RULES: Rules = {
  marksEnd: false,
  ifMisplaced: 'report',
  attemptsBeforeRereading: Number.POSITIVE_INFINITY,
};
export const TOPIC_RULES: Rules = { marksEnd: true, ifMisplaced: 'stop', attemptsBeforeRereading: 5 };
