/** Watches a sleeping topic through the records of its layout and its active segments. All watches share the polls of the storage. */
import type { WatchIdle } from '../../ports/index.js';
import { backlogsOf } from './audit.js';
import type { SubscriptionRecord } from './format.js';
import type { Values } from './records.js';
import type { TopicStore } from './topic-store.js';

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
  const layoutIn = (values: Values) => JSON.stringify(values.get(topic.keys.topic)?.layout);
  // The mark is new after each write, so it also shows a storage that has gone back in time and has grown again.
  const endsIn = (values: Values) => segments.map((key) => `${values.get(key)?.end} ${values.get(key)?.mark}`).join();
  const before = layoutIn(found) + endsIn(await records.read(keys));
  const differs = (values: Values) => layoutIn(values) + endsIn(values) !== before;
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
  const closing = new AbortController();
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
