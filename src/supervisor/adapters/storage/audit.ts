/** The ports with which a topic is compared with its copies, and repaired. */
import { joinBuffers } from '../../../modules/entry/index.js';
import { IsthmusError, show } from '../../../modules/errors.js';
import type { Segment } from '../../../modules/layout/index.js';
import { SEALED, tooLarge } from '../../copies/index.js';
import type { AuditedTopic, AuditPorts, RepairPorts, StoredEntry, SupervisedTopic } from '../../ports/index.js';
import { cursorStore } from './cursors.js';
import type { Key, SegmentRecord } from './format.js';
import { unfinishedSegments } from './sealed-ends.js';
import { indexAfter, indexIn, positionBefore, type TopicStore } from './topic-store.js';

const PAGE = { maxEntries: 500, maxBytes: 4 * 1024 * 1024 };

/** Yields the entries that a segment still has from the index `from` on, and before `end`. */
export async function* pagesOf(
  topic: TopicStore,
  segmentId: number,
  segment: SegmentRecord,
  from: number,
  end = segment.end,
): AsyncGenerator<readonly StoredEntry[], void, undefined> {
  const part = { ...segment, end: Math.min(end, segment.end) };
  for (let next = from; Math.max(next, part.start) < part.end;) {
    const entries = await topic.entries(segmentId, part, next, PAGE);
    if (entries.length > 0) yield entries;
    else if (((await topic.records.get(topic.keys.segment(segmentId)))?.start ?? 0) < part.end) {
      throw topic.error(`was restored while its segment ${segmentId} was read`);
    }
    next = entries.length > 0 ? indexAfter(entries.at(-1)?.position) : part.end;
  }
}

/** Rejects if the segment was pruned, or if another one has its id now. */
async function recordOf(topic: TopicStore, { segmentId, createdAtMs }: Segment): Promise<SegmentRecord> {
  const values = await topic.records.read([topic.keys.topic, topic.keys.segment(segmentId)]);
  const { generation, layout } = topic.stateIn(values);
  if (layout.segments.get(segmentId)?.createdAtMs !== createdAtMs) throw topic.error(`has no segment ${segmentId}`);
  return topic.segmentIn(values, segmentId, generation);
}

export function auditedTopic(topic: TopicStore): AuditedTopic {
  return {
    cluster: topic.settings.cluster,
    segmentHash: topic.settings.segmentHash,
    layout: async () => (await topic.state()).layout,
    end: async (segment) => positionBefore(segment.segmentId, (await recordOf(topic, segment)).end),
    deletedUpTo: async (segment) => positionBefore(segment.segmentId, (await recordOf(topic, segment)).start),
    async *read(segment, { after, through }, signal) {
      const record = await recordOf(topic, segment);
      const end = through === 'end' ? record.end : indexIn(segment.segmentId, through);
      for await (const page of pagesOf(topic, segment.segmentId, record, indexIn(segment.segmentId, after), end)) {
        signal.throwIfAborted();
        yield page;
      }
    },
  };
}

/** The source keeps the progress of the audit, beside its cursors. */
export async function auditPorts(topic: TopicStore, destination: SupervisedTopic, to: string): Promise<AuditPorts> {
  if (destination.audited === undefined) {
    const remedy = 'open its storage with `openBroker`, because `createHttpCluster` cannot read a topic';
    throw new IsthmusError('invalidOperation', `topic ${show(topic.name)} on ${to} has no \`audited\`: ${remedy}`);
  }
  // Reject now if the topic is missing. A comparison would take that for an outage, and try again.
  await topic.state();
  const key: Key<readonly (readonly [to: string, progress: object])[]> = `${topic.keys.topic}/audits`;
  return {
    source: auditedTopic(topic),
    destination: destination.audited(),
    cursors: cursorStore(topic, to),
    store: {
      load: async () => new Map(await topic.records.get(key)).get(to),
      save: (progress) =>
        topic.change(
          () => [key],
          (transaction) => {
            const others = transaction.get(key)?.filter(([other]) => other !== to) ?? [];
            const all = progress === undefined ? others : [...others, [to, progress] as const];
            transaction.put(key, all.length === 0 ? undefined : all);
          },
        ),
    },
  };
}

/** A repaired entry passes the dedup window by, because the window has seen its position already. */
export function repairPorts(topic: TopicStore): RepairPorts {
  return {
    maxEntryBytes: async () => topic.settings.maxEntryBytes,
    async append(segment, { buffers }) {
      const key = topic.keys.segment(segment.segmentId);
      const bytes = joinBuffers(buffers);
      const { maxEntryBytes } = topic.settings;
      if (bytes.length > maxEntryBytes) return tooLarge(bytes.length, maxEntryBytes);
      return topic.records.update([key], (transaction) => {
        const record = transaction.get(key);
        const isSame = (record?.createdAtMs ?? segment.createdAtMs) === segment.createdAtMs;
        if (record === undefined || record.sealed || !isSame) return SEALED;
        topic.append(transaction, segment.segmentId, record, [bytes]);
        return { type: 'stored' };
      });
    },
  };
}

/** The entries that each segment keeps for a remote cluster. Empty if it has no subscription, and this call creates none. */
export async function backlogsOf(topic: TopicStore, to: string): Promise<ReadonlyMap<number, number>> {
  const key = topic.keys.subscription('remotes', to);
  const next = (await topic.records.get(key))?.next;
  if (next === undefined) return new Map();
  const state = await topic.state();
  const unfinished = await unfinishedSegments(topic, state, (segmentId) => next[segmentId] ?? 0);
  const values = await topic.records.read(unfinished.map((segmentId) => topic.keys.segment(segmentId)));
  const backlogs = new Map(Array.from(state.layout.segments.keys(), (segmentId) => [segmentId, 0]));
  for (const segmentId of unfinished) {
    const { start = 0, end = 0 } = values.get(topic.keys.segment(segmentId)) ?? {};
    backlogs.set(segmentId, Math.max(0, end - Math.max(start, next[segmentId] ?? 0)));
  }
  return backlogs;
}
