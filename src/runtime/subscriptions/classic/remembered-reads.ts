/** The entries that a round has read to count their messages are needed again to find their twins. This saves the second read. */
import { hasReached, isAfter, type SourcePosition } from '../../../core/entry/index.js';
import type { StoredEntry } from '../../../ports/index.js';
import type { Reader } from './reads.js';

/** For each partition. */
const MAX_BYTES = 128 * 1024;

export class RememberedReads implements Reader {
  readonly cluster: string;
  private readonly kept = new Map<
    number,
    { readonly after: SourcePosition | undefined; readonly entries: StoredEntry[] }
  >();

  constructor(private readonly topic: Reader) {
    this.cluster = topic.cluster;
  }

  /** Forgets all entries. The returned reader remembers the beginning of its last read of each partition. */
  recording(): Reader {
    this.kept.clear();
    const read: Reader['read'] = (partition, range, visit, signal) => {
      const entries: StoredEntry[] = [];
      let bytes = 0;
      this.kept.set(partition, { after: range.after, entries });
      const record = (entry: StoredEntry) => {
        bytes += entry.bytes.length;
        if (bytes <= MAX_BYTES) entries.push(entry);
        return visit(entry);
      };
      return this.topic.read(partition, range, record, signal);
    };
    return { cluster: this.cluster, read };
  }

  async read(...[partition, range, visit, signal]: Parameters<Reader['read']>): Promise<void> {
    const kept = this.kept.get(partition);
    let { after } = range;
    for (const entry of kept && hasReached(after, kept.after) ? kept.entries : []) {
      if (hasReached(after, entry.position)) continue;
      if (isAfter(entry.position, range.through) || !visit(entry)) return;
      after = entry.position;
    }
    if (isAfter(range.through, after)) await this.topic.read(partition, { ...range, after }, visit, signal);
  }
}
