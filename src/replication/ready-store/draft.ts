/** What one run of a transaction has read, and what it has written but not yet sent to the database. */
import { FEW_RECORDS, type Part, type TopicChange, type TopicHead } from './database.js';
import type { TopicSnapshot } from './last-writes.js';

export class TopicDraft {
  expectedHead: TopicHead | undefined;
  readonly expectedRecords = new Map<string, string | null>();
  /** All records at the moment of `expectedHead`, if they have come with it. */
  allRecords: ReadonlyMap<string, string> | undefined;
  /** True if the head and the records come from an earlier transaction, and not from a read. */
  isGuess = false;
  row: TopicChange['row'] = null;
  readonly records = new Map<string, string | null>();
  parts: Part[] = [];
  #clears = false;
  readonly #deletedSegments: number[] = [];

  constructor(private readonly topic: string) {}

  get reads(): number {
    return this.expectedRecords.size + Number(this.expectedHead !== undefined);
  }

  get isOfOneMoment(): boolean {
    return !this.isGuess && (this.reads < 2 || this.allRecords !== undefined);
  }

  get hasWrites(): boolean {
    return this.deletesLogs || this.row !== null || this.records.size > 0 || this.parts.length > 0;
  }

  get deletesLogs(): boolean {
    return this.#clears || this.#deletedSegments.length > 0;
  }

  get change(): TopicChange {
    return {
      topic: this.topic,
      expectedHead: this.expectedHead ?? null,
      expectedRecords: [...this.expectedRecords],
      clears: this.#clears,
      deletedSegments: this.#deletedSegments,
      row: this.row,
      records: [...this.records],
      parts: this.parts,
    };
  }

  /** The topic after this change, if all of it is known. */
  get snapshot(): TopicSnapshot | undefined {
    if (this.expectedHead === undefined || this.allRecords === undefined || this.#clears) return undefined;
    const records = new Map(this.allRecords);
    for (const [key, text] of this.records) {
      if (text === null) records.delete(key);
      else records.set(key, text);
    }
    const { exists, generation, layout, life } = { ...this.expectedHead, ...this.row };
    return records.size > FEW_RECORDS ? undefined : { head: { exists, generation, layout, life }, records };
  }

  /** Returns undefined if only the database knows the record, and null if there is none. */
  read(key: string): string | null | undefined {
    if (this.records.has(key)) return this.records.get(key);
    if (this.#clears) return null;
    if (this.allRecords !== undefined) this.expectedRecords.set(key, this.allRecords.get(key) ?? null);
    return this.expectedRecords.get(key);
  }

  clear(): void {
    this.#clears = true;
    this.records.clear();
    this.parts = [];
  }

  deleteSegment(segmentId: number): void {
    this.#deletedSegments.push(segmentId);
    this.parts = this.parts.filter((part) => part.segmentId !== segmentId);
  }
}
