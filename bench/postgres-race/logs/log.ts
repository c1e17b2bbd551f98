/** What the benchmarks need from a ready store, and from the ordinary table that it is compared with. */
import type pg from 'pg';

export interface Log {
  /** Stores the messages in one transaction. With a `client`, that is the open transaction of the caller. */
  append(topic: string, messages: readonly Uint8Array[], client?: pg.ClientBase): Promise<unknown>;
  /** Yields all messages of the topic in pages. It ends after a read that finds nothing. */
  read(topic: string): AsyncIterable<readonly Uint8Array[]>;
  /** Deletes all messages by their age, and returns their number. */
  deleteOld(): Promise<number>;
  close(): Promise<void>;
}

/** The most messages of one read. It is the default of the ready stores. */
export const PAGE = 1_000;
