/** Stores the offsets of all replication links. The next owner of a partition must read what the previous one wrote. */
export interface LinkCursors {
  /** Reads a partition's stored offset, if any; retried on failure. `attachEpoch` is the replication link's generation. */
  read(child: string, attachEpoch: number, partition: number): Promise<number | undefined>;
  /** The offset must be durable when this resolves. If it rejects, the sender writes again. */
  write(child: string, attachEpoch: number, partition: number, offset: number): Promise<void>;
  /** Keeps the offsets after the cursor that were sent or skipped when a partition stopped. @internal */
  readonly sentAhead?: {
    read(child: string, attachEpoch: number, partition: number): readonly number[];
    write(child: string, attachEpoch: number, partition: number, offsets: readonly number[]): Promise<void>;
  };
}
