/** Second pass of comparing a topic with its copy: identifies the missing, changed or duplicated messages in the entries that differ. */
import { entryKey, parseEntry, type SourcePosition } from '../../../modules/entry/index.js';
import type { Rectangle } from '../../../modules/fit-checks/internal.js';
import type { Segment } from '../../../modules/layout/index.js';
import type { HashRange } from '../../../modules/ring/index.js';
import { readCopy, type StoredEntry } from '../replication/index.js';
import type { Absence } from './absences.js';
import type { Comparison } from './comparison.js';
import { CopyReader, eachComparedMessage, partitionHasherOf } from './copies.js';

/** The messages of one source entry that the destination lacks, has changed, or has too often. */
export interface Difference {
  /** The segment and the position of the entry in the source. */
  readonly segmentId: number;
  readonly position: SourcePosition;
  /** Number of messages that the destination does not have. */
  readonly missing: number;
  /** Number of messages whose copy has another content. */
  readonly changed?: number;
  /** The indexes of the missing and changed messages in the entry. */
  readonly indexes?: readonly number[];
  /** The hash range that covers the keys of the missing messages. Absent if no missing message has a readable key. */
  readonly keys?: HashRange;
  /** Number of superfluous copies on the destination, usually because messages are stored twice. */
  readonly extra: number;
  readonly copies: readonly { readonly segmentId: number; readonly at: SourcePosition }[];
  /** The key hash ranges for which the destination already has this entry's messages. */
  readonly done: readonly Rectangle[];
}

interface EntryCopies {
  readonly copies: { readonly segmentId: number; readonly at: SourcePosition }[];
  readonly done: Rectangle[];
  readonly messages: Map<number, number>;
}

/** Maximum number of source entries that are compared with their copies message by message. Each needs about 1 KB of memory. */
const MAX_EXAMINED = 10_000;

export class MessageDifferences {
  private readonly found = new Map<string, EntryCopies>();
  private readonly reader: CopyReader;

  constructor(private readonly comparison: Comparison) {
    this.reader = new CopyReader(comparison.options.from);
  }

  /** Adds an entry of the destination. Add the entries in the same order as with `Comparison.addCopy`. */
  addCopy(segment: Segment, stored: StoredEntry): void {
    const { comparison } = this;
    const { options } = comparison;
    for (const copy of this.reader.read(segment, stored)) {
      const { entry, source, at } = copy;
      if (!comparison.find(source)?.isDifferent || comparison.isForgotten(copy)) continue;
      const key = entryKey(source);
      const found = this.found.get(key) ?? { copies: [], done: [], messages: new Map<number, number>() };
      if (found.copies.length === 0 && this.found.size === MAX_EXAMINED) {
        comparison.ignore(source);
        comparison.counts.unexamined++;
        continue;
      }
      this.found.set(key, found);
      found.copies.push({ segmentId: segment.segmentId, at });
      const rectangle = readCopy(stored, segment, options.from)?.rectangle;
      if (rectangle !== undefined) found.done.push(rectangle);
      eachComparedMessage(entry, options, (sum) => found.messages.set(sum, (found.messages.get(sum) ?? 0) + 1));
    }
  }

  /** Compares a source entry with its copies, and returns undefined if they match. Add all destination entries first. */
  judge(segment: Segment, { position, bytes }: StoredEntry): Difference | undefined {
    const { counts, options, absences } = this.comparison;
    const compared = this.comparison.find(position);
    if (!compared?.isDifferent) return undefined;
    this.comparison.ignore(position);
    const { copies = [], done = [], messages = new Map<number, number>() } = this.found.get(entryKey(position)) ?? {};
    const entry = parseEntry(bytes);
    const original = { segment, order: compared.order, publishedAtMs: entry.publishedAtMs };
    const absent: AbsentMessage[] = [];
    const foreign = new Map(messages);
    let index = 0;
    const hashOf = partitionHasherOf(entry, options.codecs);
    eachComparedMessage(entry, options, (checksum, keyHash) => {
      const count = messages.get(checksum) ?? 0;
      foreign.delete(checksum);
      if (count > 0) messages.set(checksum, count - 1);
      else
        absent.push({
          index,
          keyHash,
          reason: absences.explain(original, position, keyHash, (hash) => hashOf(index, hash)),
        });
      index++;
    });
    // A copy that matches no message of the entry is the changed copy of a message that has none.
    const changed = Math.min(absent.length, total(foreign));
    absent.sort((a, b) => Number(a.reason !== undefined) - Number(b.reason !== undefined));
    const lacking = absent.filter(({ reason }, i) => i < changed || reason === undefined);
    for (const { reason } of absent.slice(lacking.length)) {
      this.comparison.countAbsent(reason as Absence, 1, entry.publishedAtMs);
      counts.compared--;
    }
    const [missing, extra] = [lacking.length - changed, total(messages) - changed];
    if (lacking.length + extra === 0) return undefined;
    counts.missing += missing;
    counts.changed = (counts.changed ?? 0) + changed;
    counts.extra += extra;
    const keys = hashRangeOf(lacking);
    const indexes = lacking.map((message) => message.index);
    return {
      segmentId: segment.segmentId,
      position,
      missing,
      changed,
      extra,
      indexes,
      copies,
      done,
      ...(keys && { keys }),
    };
  }
}

/** A message of the source without a copy of the same content. */
interface AbsentMessage {
  readonly index: number;
  readonly keyHash: number;
  readonly reason: Absence | undefined;
}

function total(counts: ReadonlyMap<number, number>): number {
  return [...counts.values()].reduce((sum, count) => sum + count, 0);
}

function hashRangeOf(messages: readonly AbsentMessage[]): HashRange | undefined {
  let range: HashRange | undefined;
  for (const { keyHash } of messages) {
    const hash = keyHash >>> 16;
    if (keyHash >= 0) range = { start: Math.min(hash, range?.start ?? hash), end: Math.max(hash, range?.end ?? hash) };
  }
  return range;
}
