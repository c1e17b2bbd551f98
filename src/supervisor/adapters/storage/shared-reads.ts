/** Reads records with few queries: reads that come while the storage is busy share the next query. */
import { IsthmusError } from '../../../modules/errors.js';
import type { BrokerStorage } from '../../ports/index.js';

const MAX_QUERIES = 4;

type Texts = readonly (string | undefined)[];

interface Read {
  readonly keys: readonly string[];
  readonly resolve: (values: Texts) => void;
  readonly reject: (error: unknown) => void;
}

export class SharedReads {
  private readonly waiting = new Set<Read>();
  private queries = 0;

  constructor(
    private readonly storage: BrokerStorage,
    readonly keysPerRead: number,
  ) {}

  /** Never joins a query that has begun, so it sees each update that has resolved. */
  async get(keys: readonly string[]): Promise<Texts> {
    const pages: Promise<Texts>[] = [];
    for (let from = 0; from < keys.length; from += this.keysPerRead) {
      const page = keys.slice(from, from + this.keysPerRead);
      pages.push(new Promise((resolve, reject) => this.waiting.add({ keys: page, resolve, reject })));
      if (this.queries < MAX_QUERIES) void this.serve();
    }
    return (await Promise.all(pages)).flat();
  }

  private async serve(): Promise<void> {
    this.queries++;
    while (this.waiting.size > 0) {
      const reads = this.takeReads();
      const keys = [...new Set(reads.flatMap((read) => read.keys))];
      try {
        const values = await this.storage.get(keys);
        checkCount(keys, values);
        const found = new Map(keys.map((key, i) => [key, values[i] ?? undefined]));
        for (const read of reads) read.resolve(read.keys.map((key) => found.get(key)));
      } catch (error) {
        for (const { reject } of reads) reject(error);
      }
    }
    this.queries--;
  }

  private takeReads(): Read[] {
    const reads: Read[] = [];
    let count = 0;
    for (const read of this.waiting) {
      count += read.keys.length;
      if (count > this.keysPerRead) break;
      this.waiting.delete(read);
      reads.push(read);
    }
    return reads;
  }
}

export function checkCount(keys: readonly string[], values: Texts): void {
  if (values.length === keys.length) return;
  throw new IsthmusError('invalidState', `the storage returned ${values.length} values for ${keys.length} keys`);
}
