/** Finds where a comparison of only the recent messages begins to read. */

import type { SegmentPlace } from '../../../modules/entry/index.js';
import { isOldSample, type Places } from '../../core/comparison/index.js';
import type { StoredEntry, VerifyMarks } from '../../ports/index.js';
import type { ComparedPorts } from './compare.js';
import { type ReaderOptions, TopicReader } from './reader.js';

const SEGMENTS_AT_ONCE = 8;

/** Lists only the segments of which something is left out. */
export async function recentStarts(
  ports: ComparedPorts,
  sinceMs: number,
  options: ReaderOptions,
): Promise<VerifyMarks> {
  const startsOn = async (side: keyof VerifyMarks): Promise<Places> => {
    const starts = new Map<number, SegmentPlace>();
    const topic = ports[side];
    if (topic.placeBefore === undefined) return starts;
    const reader = new TopicReader(topic, { ...options, segmentsAtOnce: SEGMENTS_AT_ONCE });
    const { layout, ends } = await reader.snapshot();
    const search = { sinceMs, isOld: (sample: readonly StoredEntry[]) => isOldSample(sample, sinceMs, side) };
    await reader.each(
      layout,
      async (segment) => {
        if (ends.get(segment.segmentId) === undefined) return true;
        const start = await reader.place(segment, async () => topic.placeBefore?.(segment, search, options.signal));
        if (start !== undefined) starts.set(segment.segmentId, start);
        return true;
      },
      () => false,
    );
    return starts;
  };
  return { source: await startsOn('source'), destination: await startsOn('destination') };
}
