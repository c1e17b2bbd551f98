/** The reads of one topic. */
import { checkInteger, checkObject } from '../../modules/errors.js';
import type { TopicReads } from '../index.js';
import { checkSegmentId, checkText, checkTopic, MAX_INT32 } from './input.js';
import type { Calls } from './joined.js';
import type { ParsedLayouts } from './layouts.js';
import { numberOf, positionOf } from './positions.js';
import { backlogAfter, unpack } from './runs.js';

/** A read returns no more, whatever its limit is. */
const MAX_READ_BYTES = 32 * 2 ** 20;

export function readsOf(calls: Calls, layouts: ParsedLayouts, topic: string): Required<TopicReads<Uint8Array>> {
  function endOf(segmentId: number, after: number | null) {
    checkTopic(topic);
    checkSegmentId(segmentId);
    return calls.ends({ topic, segmentId, after });
  }

  return {
    async facts() {
      checkTopic(topic);
      return layouts.factsOf((await calls.heads({ topic, withRecords: false })).head);
    },
    async get(key) {
      checkTopic(topic);
      checkText('the key', key);
      return (await calls.records({ topic, key })) ?? undefined;
    },
    async read(segmentId, after, limit) {
      checkTopic(topic);
      checkSegmentId(segmentId);
      checkObject('the limit', limit);
      const query = {
        topic,
        segmentId,
        after: numberOf(after),
        maxBatches: checkInteger('maxBatches', Math.min(limit.maxBatches, MAX_INT32), 1),
        maxBytes: checkInteger('maxBytes', Math.min(Math.floor(limit.maxBytes), MAX_READ_BYTES)),
        ignoresCopyData: limit.ignoresCopyData === true,
      };
      const page = await calls.runs(query);
      return unpack(page, query, page.headAtEnd === null ? undefined : layouts.factsOf(page.headAtEnd));
    },
    async lastPosition(segmentId) {
      const { last } = await endOf(segmentId, null);
      return last === null ? undefined : positionOf(last);
    },
    async backlog(segmentId, position) {
      const after = numberOf(position);
      return backlogAfter((await endOf(segmentId, after)).backlog, after);
    },
  };
}
