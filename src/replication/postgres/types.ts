/** What the users of the store on PostgreSQL see. */
import type { MessageHashes, Write } from '../index.js';
import type { ReadyStore, ReadyStoreOptions } from '../ready-store/index.js';

/** A connection of the package `pg`, such as a `PoolClient`. */
export interface PostgresClient {
  query(statement: string | object, values?: unknown[]): Promise<unknown>;
}

/** The new copies of one topic, for `onCopies`. */
export interface StoredCopies {
  readonly topic: string;
  /** The cluster whose producers have written them. */
  readonly origin: string;
  readonly batches: readonly Uint8Array[];
}

/** The options of `openPostgresStore`. `Client` is the `PoolClient` of the pool. */
export interface PostgresStoreOptions<Message extends MessageHashes, Client = PostgresClient>
  extends ReadyStoreOptions<Message> {
  /** The schema for the tables and functions of the store. It is created if necessary. Default `isthmus`. */
  readonly schema?: string | undefined;
  /** The name of this process in errors of other nodes. Default: the host name and the process id. */
  readonly node?: string | undefined;
  /** Runs in the transaction that stores these copies, so its statements on `client` take effect once. If it throws, they are sent again. */
  onCopies?(client: Client, copies: StoredCopies): Promise<unknown>;
}

/** The options of `append`. */
export interface PostgresAppendOptions {
  /** A connection with your open transaction. The batches commit or roll back with it, and their topic is locked until then. */
  readonly client?: PostgresClient;
}

/** The topics of one cluster in PostgreSQL. */
export interface PostgresStore<Message extends MessageHashes = MessageHashes> extends ReadyStore<Message> {
  /** As `append` of each ready store. With a `client`, the batches are durable at your commit. */
  append(topic: string, batches: readonly Uint8Array[], options?: PostgresAppendOptions): Promise<Write[]>;
}
