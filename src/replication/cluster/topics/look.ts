/** One look at a topic for all its pairs without a loop. Pairs with the same position share their reads, so copies cost the same for any number of peers. */
import { formatSourcePosition } from '../../../modules/entry/index.js';
import type { MessageHashes } from '../../send-queue/index.js';
import {
  hasLostCopies,
  isPlain,
  isSuspect,
  needsAnchor,
  readUpTo,
  type SegmentRecord,
  type Sighting,
  withCopies,
} from '../../send-queue/internal.js';
import type { Context } from './context.js';
import type { Pair } from './pair.js';
import { glance, type ScannedSegment, scan } from './scan.js';
import type { Topic } from './topic.js';

/** The result of a look for one pair. */
export type News =
  /** Only a loop can deal with it. */
  | { readonly type: 'unusual' }
  | { readonly type: 'writes'; readonly segmentIds: readonly number[] }
  /** No batch of a local producer follows, as far as the look has read. The new records have passed the copies. */
  | {
      readonly type: 'quiet';
      readonly before: readonly SegmentRecord[];
      readonly records: readonly SegmentRecord[];
      readonly hasEnded: boolean;
    };

const UNUSUAL: News = { type: 'unusual' };

/** Call it after a read of the facts. With `expectsChange`, each read also looks for a restore. */
export async function lookAt<Data, Message extends MessageHashes>(
  context: Context<Data, Message>,
  { topic, reads }: { readonly topic: Topic<Data, Message>; readonly reads: ScannedSegment<Data>['reads'] },
  pairs: readonly Pair<Data, Message>[],
  expectsChange: boolean,
): Promise<Map<Pair<Data, Message>, News>> {
  const { nowMs } = context.clock;
  const lagMs = context.settings.maxReplicaLagMs;
  const seen = new Map<string, Sighting<Data>>();

  async function sightingFor(record: SegmentRecord, isDoubtful = expectsChange): Promise<Sighting<Data>> {
    const segment = { reads, segmentId: record.segment.segmentId };
    const after = readUpTo(record);
    const isAnchored = isPlain(record) && (isDoubtful || needsAnchor(record, { nowMs, lagMs }));
    const key = `${segment.segmentId} ${after && formatSourcePosition(after)} ${isAnchored}`;
    const known = seen.get(key) ?? (isAnchored ? undefined : await glance(segment, after, context));
    const sighting = known ?? (await scan(segment, after, 0, context));
    seen.set(key, sighting);
    return sighting;
  }

  async function newsOf(before: readonly SegmentRecord[]): Promise<News> {
    if (!topic.hasLayoutOf(before)) return UNUSUAL;
    const records: SegmentRecord[] = [];
    const segmentIds: number[] = [];
    let hasEnded = true;
    for (let record of before) {
      let sighting = record.state === 'copying' ? await sightingFor(record) : undefined;
      if (sighting !== undefined && hasLostCopies(record, sighting)) {
        record = { ...record, copies: undefined };
        sighting = await sightingFor(record, true);
      }
      if (sighting !== undefined && isSuspect(record, sighting)) return UNUSUAL;
      if (sighting?.own.length) segmentIds.push(record.segment.segmentId);
      else if (sighting?.copies !== undefined && !isPlain(record)) return UNUSUAL;
      hasEnded &&= sighting?.hasEnded ?? true;
      records.push(sighting === undefined ? record : withCopies(record, sighting, { nowMs, lagMs }));
    }
    if (segmentIds.length > 0) return { type: 'writes', segmentIds };
    // Without `lastPosition`, only a loop finds an end in a steady flow of copies.
    if (!hasEnded && reads.lastPosition === undefined) return UNUSUAL;
    const isSame = records.every((record, i) => record === before[i]);
    return { type: 'quiet', before, records: isSame ? before : records, hasEnded };
  }

  const byPair = new Map<Pair<Data, Message>, News>();
  for (const pair of pairs) byPair.set(pair, await newsOf(pair.records));
  return byPair;
}
