/**
 * Removes the windows of old lives, because each life of a sender would otherwise leave one record in each segment for ever. The last
 * removed window stays as the trace of them all, under the key of a life without a name.
 */

import { comparePositions, isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import type { DedupSnapshot } from '../../send-queue/index.js';
import { keyIn, withoutLife } from '../../send-queue/internal.js';
import { readKeys, readRecord, windowKey, windowPrefix } from '../records.js';
import type { TopicReads, TopicWrites } from '../store.js';
import { lastCopyIn } from './last-copy.js';

/** A backup of the sender can have batches of these lives that its progress does not show as copied. Only their own windows recognise those. */
const KEPT_LIVES = 32;

interface LifeWindow {
  readonly producer: string;
  readonly window: DedupSnapshot;
  readonly last: SourcePosition;
}

/** Call it at the first copy of a life. `deletedUpTo` is the last batch that the sender has deleted in that source segment. */
export async function removeOldLives<Data>(
  topic: TopicWrites<Data>,
  segmentId: number,
  producer: string,
  deletedUpTo: SourcePosition,
): Promise<void> {
  const trace = traceOf(producer);
  const keys = await readKeys(topic, windowKey(segmentId, trace));
  if (keys.length <= KEPT_LIVES) return;
  const lives: LifeWindow[] = [];
  for (const key of keys) {
    const producer = key.slice(windowPrefix(segmentId).length);
    const window = (await readRecord(topic, key)) as DedupSnapshot | undefined;
    const last = lastCopyIn(window, producer);
    if (window !== undefined && last !== undefined) lives.push({ producer, window, last });
  }
  lives.sort((a, b) => comparePositions(b.last, a.last));
  const old = lives.filter((life) => life.producer !== trace && !isAfter(life.last, deletedUpTo)).slice(KEPT_LIVES);
  for (const life of old) await topic.remove(windowKey(segmentId, life.producer));
  const [newest] = old;
  if (newest === undefined || isAfter(lives.find((life) => life.producer === trace)?.last, newest.last)) return;
  await topic.put(windowKey(segmentId, trace), JSON.stringify(renamed(newest.window, newest.producer, trace)));
}

/** Makes a window from the trace, for a life that has no window although its sender has evidence of copies. */
export async function windowFromTrace<Data>(
  topic: Pick<TopicReads<Data>, 'get'>,
  segmentId: number,
  producer: string,
): Promise<DedupSnapshot | undefined> {
  const trace = traceOf(producer);
  const window = (await readRecord(topic, windowKey(segmentId, trace))) as DedupSnapshot | undefined;
  return window && renamed(window, trace, producer);
}

function traceOf(producer: string): string {
  return keyIn(withoutLife(producer), '');
}

/** Each member of a window names the producer key. */
function renamed(window: DedupSnapshot, from: string, to: string): DedupSnapshot {
  return JSON.parse(JSON.stringify(window).replaceAll(JSON.stringify(from), () => JSON.stringify(to)));
}
