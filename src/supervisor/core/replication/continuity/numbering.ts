/**
 * A broker keeps no record of a cleared backlog, and later deletes its ledgers like any others. But a producer numbers its messages. If
 * it had left no number out, and its numbers jump across a deleted range, the range probably had those messages.
 */
import { crc32c, parseEntry } from '../../../../modules/entry/index.js';
import type { Numbering } from '../cursor/cursor-record.js';
import type { StoredEntry } from '../remote-values.js';

/** Only the last entries of each read are looked at. */
const RECENT_ENTRIES = 32;
/** A producer must have stored so many messages in a row. An application can choose its own numbers, or spread them over segments. */
const IN_A_ROW = 8;

const UTF8 = /* @__PURE__ */ new TextEncoder();

/** The sequence ids of one entry. A producer that batches by key mixes the ids of its batches, so only their number is known. */
interface Numbers {
  readonly producerName: string;
  readonly highest: number;
  readonly count: number;
}

export class RecentNumbers {
  private recent: readonly (Numbers | undefined)[] = [];

  /** Add the entries in stored order, each once. */
  add(entries: readonly StoredEntry[]): void {
    this.recent = [...this.recent, ...entries.slice(-RECENT_ENTRIES).map(numbersOf)].slice(-RECENT_ENTRIES);
  }

  /** The last number of the latest producer that has left none out; undefined if there is no such producer. */
  get numbering(): Numbering | undefined {
    const known = this.recent.filter((one) => one !== undefined);
    for (const name of new Set(known.map(({ producerName }) => producerName).reverse())) {
      const [first, ...later] = known.filter(({ producerName }) => producerName === name);
      const last = later.at(-1);
      if (first === undefined || last === undefined) continue;
      const used = last.highest - first.highest;
      const stored = later.reduce((sum, { count }) => sum + count, 0);
      if (used >= IN_A_ROW && used <= stored) return { producer: hashOf(name), sequenceId: last.highest };
    }
    return undefined;
  }
}

/** `entries` follow a deleted range. Undefined if none is from the producer. */
export function skipsNumbers(
  { producer, sequenceId }: Numbering,
  entries: readonly StoredEntry[],
): boolean | undefined {
  const own = entries.flatMap((entry) => numbersOf(entry) ?? []).filter((one) => hashOf(one.producerName) === producer);
  let explained = sequenceId;
  for (const { highest, count } of own) {
    explained += count;
    if (highest <= explained) return false;
  }
  return own.length === 0 ? undefined : true;
}

/** Undefined for a damaged entry, and for one whose producer can have numbers that a reader never sees. */
function numbersOf({ bytes }: StoredEntry): Numbers | undefined {
  try {
    const { metadata } = parseEntry(bytes);
    if (metadata.replicatedFrom !== undefined || metadata.txn !== undefined) return undefined;
    const count = metadata.numMessagesInBatch ?? 1;
    const highest = Number(metadata.highestSequenceId || metadata.sequenceId + BigInt(count - 1));
    // All chunks of a message have the same number.
    const numbers = { producerName: metadata.producerName, highest, count: metadata.chunk?.chunkId ? 0 : count };
    return Number.isSafeInteger(highest) && highest >= 0 ? numbers : undefined;
  } catch {
    return undefined;
  }
}

function hashOf(producerName: string): number {
  return crc32c(UTF8.encode(producerName));
}
