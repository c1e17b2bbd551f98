/** Compares the records of pairs without a loop with their topic. */

import { formatSourcePosition, isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import type { Layout, MessageHashes } from '../../send-queue/index.js';
import type { SegmentRecord } from '../../send-queue/internal.js';
import { seenUpTo } from '../../send-queue/internal.js';
import { layoutOf, ONE_BATCH } from '../records.js';
import type { TopicReads } from '../store.js';
import { readNext } from './looks.js';
import type { Pair } from './pair.js';
import type { News } from './sides.js';
import type { Topic } from './topic.js';

/** The reads of one look at a segment. It leaves a longer row of copies to a loop. */
const LOOKS = [ONE_BATCH, ONE_BATCH, { maxBatches: 32, maxBytes: 256 * 1024 }, ONE_BATCH];

/** Call it after a read of the facts. Pairs with the same cursor share their reads. */
export async function findNews<Data, Message extends MessageHashes>(
  reads: TopicReads<Data>,
  topic: Topic<Data, Message>,
  pairs: readonly Pair<Data, Message>[],
): Promise<Map<Pair<Data, Message>, News>> {
  const layout = layoutOf({ ...topic.id, layout: topic.layout });
  const seen = new Map<string, News>();

  async function lookAfter(segmentId: number, cursor: SourcePosition | undefined): Promise<News> {
    let after = cursor;
    for (const limit of LOOKS) {
      const { batches, deletedUpTo } = await readNext(reads, segmentId, after, limit);
      const own = batches.find(({ isCopy }) => isCopy !== true);
      if (own?.isCopy === false) topic.takeBatch(segmentId, own.position);
      if (own !== undefined || isAfter(deletedUpTo, cursor)) return 'work';
      // A store can wrongly return nothing for a batch above the limit in bytes.
      if (batches.length === 0 && limit === ONE_BATCH) return after === cursor ? 'none' : 'copies';
      after = batches.at(-1)?.position ?? after;
    }
    return 'work';
  }

  async function newsOf(records: readonly SegmentRecord[]): Promise<News> {
    if (!haveLayout(records, layout)) return 'work';
    let result: News = 'none';
    for (const { state, segment, progress } of records) {
      if (state !== 'copying') continue;
      const after = seenUpTo(progress);
      const key = `${segment.segmentId} ${after && formatSourcePosition(after)}`;
      const news = seen.get(key) ?? (await lookAfter(segment.segmentId, after));
      seen.set(key, news);
      if (news === 'work') return news;
      if (news === 'copies') result = news;
    }
    return result;
  }

  const byPair = new Map<Pair<Data, Message>, News>();
  for (const pair of pairs) byPair.set(pair, await newsOf(pair.records));
  return byPair;
}

function haveLayout(records: readonly SegmentRecord[], { segments }: Layout): boolean {
  if (records.length !== segments.size) return false;
  return records.every(({ segment: { segmentId, createdAtMs, state, sealedAtMs } }) => {
    const now = segments.get(segmentId);
    return now?.createdAtMs === createdAtMs && now.state === state && now.sealedAtMs === sealedAtMs;
  });
}
