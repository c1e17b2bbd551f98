/** Divides a numbered batch into offers. */
import type { BatchOffer, SourceBatch } from '../contract/batch.js';
import type { HashOf } from '../contract/destination.js';
import { divide } from '../placing/divide.js';
import type { Target, Targets } from '../placing/targets.js';
import { fingerprintOf } from './fingerprint.js';

/** Returns one offer for each segment that gets records of a numbered batch. */
export function offersOf<Item, Whole extends Iterable<Item>>(
  batch: SourceBatch<Item, Whole | readonly Item[]>,
  targets: Targets,
  hashOf: HashOf<Item>,
): BatchOffer<Item, Whole>[] {
  const { source, position } = batch;
  const { segments, partitions } = targets;
  // A store with ranges would take numbers of partitions for hashes.
  const sourceRange = partitions === undefined && batch.sourcePartitions !== undefined ? undefined : batch.sourceRange;
  const hashes: (number | undefined)[] = [];
  const parts = divide(batch, batch.records, targets, (record: Item) => {
    hashes.push(hashOf(record));
    return hashes.at(-1);
  });
  const fingerprint = hashes.length > 0 ? fingerprintOf(hashes.length, hashes) : verbatimFingerprint(batch, hashOf);
  return parts.map(([index, records]) => {
    const { segmentId, range } = segments[index] as Target;
    return { source, position, sourceRange, segmentId, range, partitions, fingerprint, records };
  });
}

/** A host that gives an encoded batch or a `sourceRange` wants its keys to stay unopened. */
function verbatimFingerprint<Item>(
  { records, sourceRange }: SourceBatch<Item, Iterable<Item>>,
  hashOf: HashOf<Item>,
): string | undefined {
  if (!Array.isArray(records)) return undefined;
  try {
    return fingerprintOf(records.length, sourceRange === undefined ? records.map((record) => hashOf(record)) : []);
  } catch {
    // A single segment needs no hash, so it also takes the records for which `hashOf` fails.
    return fingerprintOf(records.length, []);
  }
}
