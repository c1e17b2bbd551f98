/** Turns topics that were kept elsewhere into the records and logs of a new storage. Each entry keeps its position. */

import { type DedupSnapshot, DedupWindow } from '../../../modules/dedup-keys/index.js';
import { formatLayout, type Layout } from '../../../modules/layout/index.js';
import type { SegmentProgress } from '../../core/subscriptions/index.js';
import type { CursorRecord, StorageChange } from '../../ports/index.js';
import { formatted } from './cursors.js';
import { BROKER, FORMAT, type Key, TopicKeys } from './format.js';
import { aheadKeyOf, formatProgress } from './switch-progress.js';
import { undatedSources } from './undated-sources.js';
import { idleTimesFrom } from './window-size.js';

export interface ImportedSegment {
  readonly segmentId: number;
  readonly sealed: boolean;
  /** The number of entries. */
  readonly end: number;
  readonly window: DedupSnapshot;
  /** The entries from an index on. */
  entries(from: number): Iterable<Uint8Array>;
}

/** By the name of a remote cluster or of a subscription, and then by segment id. */
type ByName<Value> = ReadonlyMap<string, ReadonlyMap<number, Value>>;

export interface ImportedTopic {
  readonly name: string;
  readonly layout: Layout;
  /** One for each segment of the layout. */
  readonly segments: readonly ImportedSegment[];
  readonly cursors: ByName<CursorRecord>;
  /** The index of the first entry that a remote cluster has not acknowledged. */
  readonly remotes: ByName<number>;
  readonly consumers: ByName<SegmentProgress>;
}

type Put = StorageChange['puts'][number];

export interface Import {
  readonly logs: readonly (Pick<ImportedSegment, 'end' | 'entries'> & { readonly log: string })[];
  readonly records: readonly Put[];
  /** Store this record after all else. */
  readonly broker: Put;
}

/** Holds the place of `broker`. Each release of `openBroker` refuses it. */
export const UNFINISHED: Put = { key: BROKER, value: JSON.stringify({ format: 'of an unfinished migration' }) };

/** Throws if a name or a dedup window is invalid. */
export function importOf(cluster: string, topics: readonly ImportedTopic[], nowMs: number): Import {
  const logs = topics.flatMap(({ name, segments }) =>
    segments.map(({ segmentId, end, entries }) => ({ log: new TopicKeys(name).segment(segmentId), end, entries })),
  );
  // A topic that is deleted and created again must not get the creation time of one of these segments.
  const generation = topics.flatMap(creationTimes).reduce((a, b) => Math.max(a, b), 0);
  const broker = put(BROKER, { format: FORMAT, cluster, topics: topics.map(({ name }) => name), generation });
  return { logs, records: topics.flatMap((topic) => recordsOf(topic, nowMs)), broker };
}

function recordsOf(topic: ImportedTopic, nowMs: number): Put[] {
  const { layout, cursors } = topic;
  const keys = new TopicKeys(topic.name);
  // No topic has the generation 0.
  const generation = Math.max(
    1,
    creationTimes(topic).reduce((a, b) => Math.min(a, b)),
  );
  const remotes = [...new Set([...topic.remotes.keys(), ...cursors.keys()])];
  const inLayout = <Value>(values: Iterable<[number, Value]> = []) =>
    [...values].filter(([segmentId]) => layout.segments.has(segmentId));
  // It is unknown whether a subscription has processed the segments that were deleted.
  const start = layout.segments.size < layout.nextSegmentId ? ({ startedLate: true } as const) : {};

  const segmentRecords = topic.segments.map(({ segmentId, sealed, end, ...segment }) => {
    const window = DedupWindow.restore(segment.window).snapshot();
    const createdAtMs = layout.segments.get(segmentId)?.createdAtMs;
    const idleSinceMs = idleTimesFrom(window, nowMs);
    return put(keys.segment(segmentId), { generation, start: 0, end, sealed, window, idleSinceMs, createdAtMs });
  });
  const remoteRecords = remotes.map((remote) => {
    const next = Object.fromEntries(inLayout(topic.remotes.get(remote)));
    return put(keys.subscription('remotes', remote), { generation, next });
  });
  const cursorRecords = Array.from(cursors, ([remote, all]) => put(keys.cursors(remote), formatted(all) ?? {}));
  const consumerRecords = [...topic.consumers].flatMap(([name, progress]) => {
    const key = keys.subscription('consumers', name);
    const [subscription, ahead] = formatProgress(generation, inLayout(progress));
    return [put(key, { ...subscription, ...start }), put(aheadKeyOf(key), ahead)];
  });
  const topicRecord = put(keys.topic, {
    generation,
    consumers: [...topic.consumers.keys()],
    remotes,
    layout: formatLayout(layout),
    undated: undatedSources(layout, topic.segments),
  });
  return [...segmentRecords, ...remoteRecords, ...cursorRecords, ...consumerRecords, topicRecord];
}

function creationTimes({ layout }: ImportedTopic): number[] {
  return Array.from(layout.segments.values(), ({ createdAtMs }) => createdAtMs);
}

function put<Value>(key: Key<Value>, value: NoInfer<Value>): Put {
  return { key, value: JSON.stringify(value) };
}
