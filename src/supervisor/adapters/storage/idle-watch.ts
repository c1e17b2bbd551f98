/** Watches a sleeping topic through the records of its layout and its active segments. All watches share the polls of the storage. */
import type { Layout } from '../../../modules/layout/index.js';
import { orUndefined, timeOfDay } from '../../../platform/index.js';
import type { WatchIdle } from '../../ports/index.js';
import { backlogsOf } from './audit.js';
import { checkDueAtMs } from './checked-copies.js';
import type { SubscriptionRecord } from './format.js';
import type { RecordValues } from './records.js';
import type { TopicStore } from './topic-store.js';

/** A topic whose check is overdue sleeps for this time, so that it cannot wake without a pause. In milliseconds. */
const MIN_SLEEP_MS = 10_000;

export async function watchIdle(
  topic: TopicStore,
  { destinations, onChange }: Parameters<WatchIdle>[1],
): ReturnType<WatchIdle> {
  const { records } = topic;
  const found = await records.read([topic.keys.topic]);
  if (found.text(topic.keys.topic) === undefined) return undefined;
  const { layout } = topic.stateIn(found);
  const segments = layout.active.map(({ segmentId }) => topic.keys.segment(segmentId));
  const keys = [topic.keys.topic, ...segments];
  const layoutIn = (values: RecordValues) => JSON.stringify(values.get(topic.keys.topic)?.layout);
  // The mark is new after each write, so it also shows a storage that has gone back in time and has grown again.
  const endsIn = (values: RecordValues) =>
    segments.map((key) => `${values.get(key)?.end} ${values.get(key)?.mark}`).join();
  const before = layoutIn(found) + endsIn(await records.read(keys));
  const differs = (values: RecordValues) => layoutIn(values) + endsIn(values) !== before;
  const isUnchanged = async () => {
    const subscriptions = destinations.map(({ name }) => topic.keys.subscription('remotes', name));
    const values = await records.read([...keys, ...subscriptions]);
    const isAtEnd = (next: SubscriptionRecord['next'] | undefined) =>
      next !== undefined &&
      layout.active.every(({ segmentId }) => {
        const { start = 0, end = 0 } = values.get(topic.keys.segment(segmentId)) ?? {};
        return Math.max(start, next[segmentId] ?? 0) >= end;
      });
    return !differs(values) && subscriptions.every((key) => isAtEnd(values.get(key)?.next));
  };
  const backlogs = await Promise.all(destinations.map(({ name }) => backlogsOf(topic, name)));
  const waitMs = await untilCheckMs(topic, layout, destinations);
  const closing = new AbortController();
  // `prune` keeps the last entries until a check of the destination, and only a topic that is awake makes checks.
  if (waitMs !== undefined)
    void orUndefined(() => records.clock.sleep(waitMs, closing.signal).then(() => onChange('work')));
  void records
    .until(keys, (values) => differs(values) || undefined, closing.signal)
    .then(
      () => onChange('work'),
      () => onChange('doubt'),
    );
  return {
    layout,
    hasBacklog: backlogs.some((one) => [...one.values()].some((entries) => entries > 0)),
    watch: { isUnchanged, close: () => closing.abort() },
  };
}

/** The time until a check lets `prune` delete more; undefined if no entry waits for a check. */
async function untilCheckMs(
  { keys, records, settings }: TopicStore,
  { segments }: Layout,
  destinations: readonly { readonly name: string }[],
): Promise<number | undefined> {
  const subscriptions = destinations.map(({ name }) => keys.subscription('remotes', name));
  const values = await records.read(subscriptions);
  const nowMs = timeOfDay(records.clock);
  const times = subscriptions.flatMap((key) =>
    [...segments.keys()].flatMap((id) => checkDueAtMs(values.get(key), id, nowMs, settings.maxReplicaLagMs) ?? []),
  );
  return times.length === 0 ? undefined : Math.max(MIN_SLEEP_MS, Math.min(...times) - nowMs);
}
