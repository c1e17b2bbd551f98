/** Compares the records of pairs without a loop with their topic. */
import { formatSourcePosition } from '../../modules/entry/index.js';
import type { Layout, MessageHashes } from '../../modules/send-queue/index.js';
import type { SegmentRecord } from '../../modules/send-queue/internal.js';
import { layoutOf } from '../records.js';
import type { Context } from './context.js';
import { isEnd, readNext } from './looks.js';
import type { Pair } from './pair.js';
import type { Topic } from './topic.js';

/** Returns the pairs whose records are outdated. Call it after a read of the facts. Pairs with the same cursor share a read. */
export async function findNews<Data, Message extends MessageHashes>(
  { store }: Context<Data, Message>,
  topic: Topic<Data, Message>,
  pairs: readonly Pair<Data, Message>[],
): Promise<Pair<Data, Message>[]> {
  const layout = layoutOf({ ...topic.id, layout: topic.layout });
  const ends = new Map<string, boolean>();

  async function isAtEnd({ segment: { segmentId }, progress: { cursor } }: SegmentRecord): Promise<boolean> {
    const key = `${segmentId} ${cursor && formatSourcePosition(cursor)}`;
    const known = ends.get(key);
    if (known !== undefined) return known;
    const next = await readNext(store.topic(topic.id.name), segmentId, cursor);
    if (next.batch?.isCopy === false) topic.takeBatch(segmentId, next.batch.position);
    ends.set(key, isEnd(next, cursor));
    return isEnd(next, cursor);
  }

  async function hasNews(records: readonly SegmentRecord[]): Promise<boolean> {
    if (!haveLayout(records, layout)) return true;
    for (const record of records) if (record.state === 'copying' && !(await isAtEnd(record))) return true;
    return false;
  }

  const outdated: Pair<Data, Message>[] = [];
  for (const pair of pairs) if (await hasNews(pair.records)) outdated.push(pair);
  return outdated;
}

function haveLayout(records: readonly SegmentRecord[], { segments }: Layout): boolean {
  if (records.length !== segments.size) return false;
  return records.every(({ segment: { segmentId, createdAtMs, state, sealedAtMs } }) => {
    const now = segments.get(segmentId);
    return now?.createdAtMs === createdAtMs && now.state === state && now.sealedAtMs === sealedAtMs;
  });
}
