/**
 * A migrated window can know a source segment under a name without its creation time, which the first release wrote. Only the sender
 * knows that time. So the window gets the full name when the sender first asks, and then still recognises its entries.
 *
 * The short name may also be that of a deleted source topic, whose window would reject new messages as duplicates. So a window
 * gets the full name only if its last copies were published after the source segment was created.
 */

import {
  type DedupSnapshot,
  DedupWindow,
  producerKey,
  type SegmentIdentity,
} from '../../../modules/dedup-keys/index.js';
import type { Layout } from '../../../modules/layout/index.js';
import { readCopy } from '../../core/replication/index.js';
import type { TopicRecord } from './format.js';
import { positionOf, type TopicState, type TopicStore } from './topic-store.js';

/** The form of `producerKey` for a segment without a creation time. */
const UNDATED = /^pulsar\.repl\.(.*)\.\d+$/s;

interface Contents {
  readonly segmentId: number;
  readonly window: DedupSnapshot;
  entries(from: number): Iterable<Uint8Array>;
}

/** Computes the member `undated` of a topic's record. Reads the entries of each segment that has such a name. */
export function undatedSources(layout: Layout, segments: readonly Contents[]): TopicRecord['undated'] {
  const times = new Map<string, number>();
  for (const segment of segments) {
    for (const [name, timeMs] of lastCopyTimes(layout, segment))
      times.set(name, Math.min(timeMs, times.get(name) ?? timeMs));
  }
  return times.size === 0 ? undefined : Object.fromEntries(times);
}

function* lastCopyTimes(layout: Layout, contents: Contents): Generator<[name: string, publishTimeMs: number]> {
  const { segmentId } = contents;
  const [segment, window] = [layout.segments.get(segmentId), DedupWindow.restore(contents.window)];
  const sources = Object.keys(contents.window.producers).flatMap((name) => {
    const [, cluster] = UNDATED.exec(name) ?? [];
    const last = window.watermark(name);
    return cluster === undefined || last === undefined ? [] : { name, cluster, last };
  });
  if (segment === undefined || sources.length === 0) return;
  const clusters = new Set(sources.map(({ cluster }) => cluster));
  let index = 0;
  for (const bytes of contents.entries(0)) {
    const entry = { position: positionOf(segmentId, index++), bytes };
    for (const from of clusters) {
      const copy = readCopy(entry, segment, from);
      if (copy === undefined) continue;
      const { ledgerId, entryId } = copy.position;
      for (const { name, cluster, last } of sources)
        if (cluster === from && last.ledgerId === ledgerId && last.entryId === entryId)
          yield [name, copy.publishTimeMs];
    }
  }
}

/** True if the windows may know this source segment only under its short name. */
export function isUndated({ undated }: TopicState, from: string, source: SegmentIdentity): boolean {
  const publishTimeMs = undated?.[producerKey(from, source.segmentId)];
  return publishTimeMs !== undefined && source.createdAtMs > 0 && publishTimeMs >= source.createdAtMs;
}

/** Copies what each window knows under the short name to the full one, unless a window has that already. */
export function dateSource(topic: TopicStore, from: string, source: SegmentIdentity): Promise<void> {
  const [name, shortName] = [producerKey(from, source), producerKey(from, source.segmentId)];
  return topic.change(
    ({ layout }) => topic.segmentKeys(layout),
    (transaction, state) => {
      if (!isUndated(state, from, source)) return;
      const others = Object.entries(state.undated ?? {}).filter(([other]) => other !== shortName);
      topic.put(transaction, { ...state, undated: others.length === 0 ? undefined : Object.fromEntries(others) });
      const segments = topic.segmentKeys(state.layout).map((key) => [key, transaction.get(key)] as const);
      if (segments.some(([, segment]) => segment && knows(segment.window, name))) return;
      for (const [key, segment] of segments)
        if (segment) transaction.put(key, { ...segment, window: withCopy(segment.window, shortName, name) });
    },
  );
}

const knows = ({ producers, floors }: DedupSnapshot, name: string): boolean => name in { ...producers, ...floors };

function withCopy(window: DedupSnapshot, from: string, to: string): DedupSnapshot {
  const copied = (member: unknown) =>
    typeof member === 'object' && member !== null && from in member
      ? { ...member, [to]: Reflect.get(member, from) }
      : member;
  return { ...window, ...Object.fromEntries(Object.entries(window).map(([part, member]) => [part, copied(member)])) };
}
