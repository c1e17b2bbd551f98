/** Reads the oldest entries of a classic source, to find what would make its copy incomplete or out of order. */

import { type Entry, parseEntry } from '../../../modules/entry/index.js';
import { HashSurvey } from '../../../modules/fit-checks/internal.js';
import { defaultCodecs } from '../../../platform/index.js';
import type { SourceFlaw } from '../../../supervisor/core/selection/index.js';
import type { AuditedCluster } from '../connection/index.js';
import { required } from '../topic/index.js';
import { type FoundTopic, firstPages } from './topics.js';

export interface SourceSurvey {
  readonly flaws: readonly SourceFlaw[];
  /** Undefined if the source has one partition, or too few keys for a result. */
  readonly hashes: Pick<HashSurvey, 'keys' | 'fitting'> | undefined;
  readonly hasEncryptedBatches: boolean;
}

/** The partitions of a new topic are created within this time, in milliseconds. */
const CREATION_MS = 1_000;
/** Producers find new partitions within this time, and use the old number until then. */
const DISCOVERY_MS = 60_000;
/** With two partitions, an unrelated hash fits this number of keys once in a million times. */
const ENOUGH_KEYS = 20;

export async function surveySource(
  cluster: AuditedCluster,
  source: FoundTopic,
  readerName: string,
): Promise<SourceSurvey> {
  const { topic, layout } = source;
  const { active } = layout;
  const flaws: SourceFlaw[] = [];
  const [first, last] = [active[0], active.at(-1)];
  let hasEncryptedBatches = false;
  if (first === undefined || last?.legacyTopicName === undefined)
    return { flaws, hashes: undefined, hasEncryptedBatches };
  const hashes = new HashSurvey(active.length, await defaultCodecs());
  let oldestMs = Number.POSITIVE_INFINITY;
  for await (const [{ segmentId }, page] of firstPages(cluster, source, readerName)) {
    for (const { bytes } of page) {
      const entry = surveyed(hashes, segmentId, bytes);
      oldestMs = Math.min(oldestMs, entry?.publishedAtMs ?? oldestMs);
      hasEncryptedBatches ||= entry?.metadata.encrypted === true && entry.metadata.numMessagesInBatch !== undefined;
    }
  }
  if (first === last) return { flaws, hashes: undefined, hasEncryptedBatches };
  const grownAtMs = required(await cluster.admin.classic.createdAtMs(last.legacyTopicName), topic);
  if (hashes.keys > 0 && hasOlderHistory(first.createdAtMs, grownAtMs, oldestMs)) flaws.push('grown');
  return { flaws, hashes: hashes.keys >= ENOUGH_KEYS ? hashes : undefined, hasEncryptedBatches };
}

/** Leaves out a damaged entry. The move holds it, and reports it. */
function surveyed(hashes: HashSurvey, partition: number, bytes: Uint8Array): Entry | undefined {
  try {
    const entry = parseEntry(bytes);
    hashes.add(partition, entry);
    return entry;
  } catch {
    return undefined;
  }
}

/** True if a topic keeps messages that were sent to fewer partitions than it has now. */
export function hasOlderHistory(firstCreatedMs: number, lastCreatedMs: number, oldestMs: number): boolean {
  const spreadMs = firstCreatedMs === 0 ? 0 : lastCreatedMs - firstCreatedMs;
  // Creating very many partitions takes some seconds, and their first messages may follow at once.
  return spreadMs > CREATION_MS && oldestMs < lastCreatedMs + (spreadMs > DISCOVERY_MS ? DISCOVERY_MS : 0);
}
