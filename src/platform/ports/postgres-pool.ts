// Published types name nothing of `pg`, because its types are a package of their own.

/** A `Pool` of the package `pg`, or a wrapper of one. `Client` is its `PoolClient`. */
export interface PostgresPool<Client> {
  readonly totalCount: number;
  connect(): Promise<Client>;
  /** It is never called. TypeScript infers `Client` only if both overloads of `pg` are here. */
  connect(callback: never): void;
}
