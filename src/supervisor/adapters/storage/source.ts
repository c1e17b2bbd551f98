/** A topic as the source of replication to one remote cluster. */
import { entryChecksum } from '../../core/replication/index.js';
import type { EntrySource } from '../../ports/index.js';
import { storeCheck } from './checks.js';
import type { RecordValues } from './records.js';
import { sealedEnds } from './sealed-ends.js';
import { Subscription } from './subscription.js';
import { indexAfter, indexIn, positionBefore, positionOf, type TopicState, type TopicStore } from './topic-store.js';

export function entrySource(topic: TopicStore, remote: string): EntrySource {
  const { keys, records } = topic;
  const subscription = new Subscription(topic, 'remotes', remote);
  /** The generation whose layout the replicator knows. Positions of other generations mean other entries. */
  let known: number | undefined;
  const generation = async () => {
    known ??= (await subscription.open()).generation;
    return known;
  };
  const progress = async (segmentId: number) => {
    const expected = await generation();
    const values = await records.read([keys.segment(segmentId), subscription.key]);
    const next = values.get(subscription.key)?.next[segmentId] ?? 0;
    return { ...topic.segmentIn(values, segmentId, expected), next };
  };

  return {
    cluster: topic.settings.cluster,
    segmentHash: topic.settings.segmentHash,
    async *layouts(signal) {
      for (let state: TopicState | undefined; !signal.aborted; yield state.layout) {
        const previous = state?.generation;
        state = await topic.nextState(state, signal);
        if (state.generation !== previous) await subscription.open();
        known = state.generation;
      }
    },
    lastPosition: async (segmentId) => positionBefore(segmentId, (await progress(segmentId)).end),
    acknowledged: async (segmentId) => positionBefore(segmentId, (await progress(segmentId)).next),
    backlog: async (segmentId) => {
      const { start, end, next } = await progress(segmentId);
      return Math.max(0, end - Math.max(start, next));
    },
    holds: async (segmentId, { position, checksum }) => {
      const [index, key] = [indexIn(segmentId, position) - 1, keys.segment(segmentId)];
      const expected = await generation();
      const alone = await records.read([key]);
      // The record of the topic has the whole layout, and only a missing segment needs it.
      const values = alone.text(key) === undefined ? await records.read([keys.topic, key]) : alone;
      // A segment that the layout has not created yet is one that the storage has forgotten. Any other one was pruned.
      if (values.text(key) === undefined) return segmentId < topic.stateIn(values).layout.nextSegmentId;
      const segment = topic.segmentIn(values, segmentId, expected);
      if (index >= segment.end || index < segment.start || checksum === undefined) return index < segment.end;
      const [entry] = await topic.entries(segmentId, segment, index, { maxEntries: 1, maxBytes: 1 });
      if (entry === undefined) return index < (await progress(segmentId)).start;
      return indexAfter(entry.position) !== index + 1 || entryChecksum(entry.bytes) === checksum;
    },
    deletedUpTo: async (segmentId) => positionBefore(segmentId, (await progress(segmentId)).start),
    whileIdle: async (signal) => {
      const state = await topic.state();
      const ids = [...state.layout.segments.keys()];
      const sealed = await sealedEnds(topic, state);
      const polled = ids.filter((id) => !sealed.has(id)).map((id) => keys.segment(id));
      const hasChanged = (values: RecordValues) => {
        const next = values.get(subscription.key)?.next ?? {};
        const endOf = (id: number) => sealed.get(id) ?? values.get(keys.segment(id))?.end ?? 0;
        return values.text(keys.topic) !== state.text || ids.some((id) => endOf(id) !== (next[id] ?? 0)) || undefined;
      };
      await records.until([keys.topic, subscription.key, ...polled], hasChanged, signal);
    },
    waitsAfter: async (segmentId, position) => (await progress(segmentId)).end <= indexIn(segmentId, position),
    read: async (segmentId, after, { signal, reportsGaps = false, ...limits }) => {
      const [expected, next] = [await generation(), indexIn(segmentId, after)];
      const ready = (values: RecordValues) => {
        const segment = topic.segmentIn(values, segmentId, expected);
        if (segment.end < next)
          throw topic.error(`was restored: its segment ${segmentId} ends before entry ${next - 1}`);
        return segment.sealed || (reportsGaps ? next : Math.max(next, segment.start)) < segment.end
          ? segment
          : undefined;
      };
      for (;;) {
        // `sealed` and `end` are in one record, so a sealed segment has no entry after this `end`.
        const segment = await records.until([keys.segment(segmentId)], ready, signal);
        const entries = await topic.entries(segmentId, segment, next, limits);
        const first = entries[0] === undefined ? segment.start : Number(entries[0].position.entryId);
        if (reportsGaps && first > next)
          return { entries: [], ended: false, gap: { upTo: positionOf(segmentId, first - 1), held: 'entries' } };
        const isAtEnd = entries.length === 0 || indexAfter(entries.at(-1)?.position) === segment.end;
        // The expected entries were pruned meanwhile, or the storage has gone back in time. Read the record again.
        if (entries.length === 0 && Math.max(next, segment.start) < segment.end) continue;
        if (entries.length > 0 || segment.sealed) return { entries, ended: segment.sealed && isAtEnd };
      }
    },
    acknowledge: async (segmentId, position) => {
      const [expected, next] = [await generation(), indexIn(segmentId, position)];
      // After the storage has gone back in time, a position after the end would acknowledge entries that are yet to come.
      const segment = await records.get(keys.segment(segmentId));
      if (segment !== undefined) topic.checkGeneration(segment, expected);
      await subscription.acknowledge(
        expected,
        segment !== undefined && next <= segment.end ? { [segmentId]: next } : {},
      );
    },
    checked: (cursors, agoMs) => storeCheck(topic, remote, cursors, agoMs),
    lastedCursor: async (segmentId) => {
      const { lasted = 0, copies } = (await records.get(subscription.key))?.checked?.[segmentId] ?? {};
      const lastCopies = copies?.map(([id, createdAtMs, next, start, end]) => {
        return { segmentId: id, createdAtMs, position: positionOf(segmentId, next - 1), range: { start, end } };
      });
      return lastCopies && { settled: positionOf(segmentId, lasted - 1), lastCopies };
    },
    setsPublishTimes: true,
    release: () => subscription.remove(),
  };
}
