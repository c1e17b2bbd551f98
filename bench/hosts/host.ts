/** A host with fixed partitions and a record format of its own, as each way of copying sees it. */

export interface HostRecord {
  readonly key: string;
  readonly value: Buffer;
  readonly timeMs: number;
  /** Each record that was read has this member, because adding it later is slow. Spans set it to the position. */
  offset?: number;
}

/** What a write appends to a partition, and the state that it stores beside that. */
export interface Change {
  readonly records: readonly HostRecord[];
  readonly state: string;
}

export interface HostTopic {
  readonly partitions: number;
  /** Appends one batch, without any state. */
  append(partition: number, records: readonly HostRecord[]): Promise<void>;
  /** In one transaction: reads the state with this name, and writes what `decide` returns. */
  update(partition: number, name: string, decide: (state: string | undefined) => Change): Promise<void>;
  state(partition: number, name: string): Promise<string | undefined>;
  /** The batch with this index; empty after the last one. */
  read(partition: number, index: number): Promise<readonly HostRecord[]>;
}

export interface Host {
  readonly name: string;
  createTopic(partitions: number): Promise<HostTopic>;
}
