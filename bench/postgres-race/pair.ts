/** What the race needs from a contender. */
import type { Log } from './logs/log.js';
import type { Database } from './server.js';

/** The two databases of one trial. Only east is written to, and nothing is copied before `start`. */
export interface Pair {
  readonly east: Log;
  readonly west: Log;
  /** The table of west that gets a row with each copy. */
  readonly table: string;
  /** An expression in SQL for the topic of its row `NEW`. */
  readonly topicOfRow: string;
  /** The last step after the backlog is written. It is not measured. */
  prepare(): Promise<void>;
  start(): Promise<void>;
  /** True if west has stored the whole backlog, which has so many messages. */
  hasBacklog(messages: number): Promise<boolean>;
  /** When the copying has begun, in milliseconds since 1970. */
  startedAtMs(): Promise<number>;
  stop(): Promise<void>;
}

export type OpenPair = (east: Database, west: Database) => Promise<Pair>;

/** The clock of PostgreSQL's timestamps has the same zero. */
export const nowMs = (): number => performance.timeOrigin + performance.now();
