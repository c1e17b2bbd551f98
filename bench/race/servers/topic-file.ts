/** One topic in an append-only file. It stores all that a restart would need, but the race has no restart, so nothing reads that back. */
import { openSync, writevSync } from 'node:fs';
import {
  formatLayout,
  type ReadLimit,
  type SourcePosition,
  type StoredBatch,
  type TopicFacts,
} from 'isthmus/replication';
import type { Batch } from './batch.js';
import type { BatchAccess, StoredRun } from './batch-access.js';
import { joinNeighbours } from './pieces.js';
import { type Run, slicesAfter, startOf } from './runs.js';

/** The writes of one transaction. */
export interface Changes {
  facts?: TopicFacts;
  /** Undefined removes the record. */
  readonly records: Map<string, string | undefined>;
  readonly appends: Append[];
}

export interface Append extends Run {
  readonly segmentId: number;
  readonly batches: readonly Uint8Array[];
}

export class TopicFile {
  facts: TopicFacts | undefined;
  /** The bytes of all batches. */
  batchBytes = 0;
  readonly records = new Map<string, string>();
  readonly segments = new Map<number, StoredRun[]>();
  readonly #descriptor: number;
  readonly #access: BatchAccess;
  #size = 0;

  constructor(path: string, access: BatchAccess) {
    this.#access = access;
    this.#descriptor = openSync(path, 'a+');
  }

  /** One system call writes the batches together with the records, such as the dedup window. Nothing is flushed. */
  commit(changes: Changes): void {
    const { facts, records, appends } = changes;
    if (facts === undefined && records.size === 0 && appends.length === 0) return;
    const head = headOf(changes);
    const pieces: NodeJS.ArrayBufferView[] = [head];
    let offset = this.#size + head.length;
    for (const { segmentId, batches, ...run } of appends) {
      const checksums = this.#access.checksumsOf(batches);
      pieces.push(run.positions, run.starts, checksums, ...joinNeighbours(batches));
      offset += run.positions.byteLength + run.starts.byteLength + checksums.byteLength;
      if (!this.segments.has(segmentId)) this.segments.set(segmentId, []);
      this.segments.get(segmentId)?.push({ ...run, offset, checksums });
      offset += startOf(run, run.count);
      this.batchBytes += startOf(run, run.count);
    }
    // A failed write ends the race, so the index needs no rollback.
    this.#size += writevSync(this.#descriptor, pieces);
    if (this.#size !== offset) throw new Error(`the file has ${this.#size} bytes: expected ${offset}`);

    this.facts = facts ?? this.facts;
    for (const [key, text] of records) {
      if (text === undefined) this.records.delete(key);
      else this.records.set(key, text);
    }
  }

  read(segmentId: number, after: SourcePosition | undefined, limit: ReadLimit): StoredBatch<Batch>[] {
    return this.#access.read(this.#descriptor, slicesAfter(this.segments.get(segmentId) ?? [], after, limit));
  }
}

/** One line of JSON, with all that is no batch. */
function headOf({ facts, records, appends }: Changes): Buffer {
  const head = {
    facts: facts && { ...facts, layout: facts.layout && formatLayout(facts.layout) },
    records: [...records],
    appends: appends.map(({ segmentId, isCopy, count }) => ({ segmentId, isCopy, count })),
  };
  return Buffer.from(`${JSON.stringify(head)}\n`);
}
