import { setTimeout as wait } from 'node:timers/promises';
import type { SourceWindow, TopicDestination, TopicShard } from 'isthmus/forwarding';
import { admitSpans, forwardTopic, hashKey } from 'isthmus/forwarding';

type Row = { key: string; offset: number };
const format = { hashOf: (row: Row) => hashKey(row.key) >>> 16, positionOf: (row: Row) => row.offset };

let data = { keys: [] as string[], windows: new Map<string, SourceWindow>() };
const destination: TopicDestination<Row> = {
  ...format,
  layout: async () => ({ partitions: 1 }),
  async storeSpans(segmentId, offers, sources) {
    const before = sources.flatMap((source) => data.windows.get(`${segmentId} ${source}`) ?? []);
    const { batches, windows, answers } = admitSpans(offers, before, { ...format, nowMs: Date.now() });
    for (const { records } of batches) for (const { key } of records) data.keys.push(key);
    for (const window of windows) data.windows.set(`${segmentId} ${window.source}`, window);
    return answers;
  },
};

const shardOf = (source: string, keys: string[], isSealed: () => boolean): TopicShard<Row> => ({
  source,
  cursor: { startAfter: -1 },
  async read(after) {
    const records = keys.map((key, offset) => ({ key, offset })).slice(Number(after) + 1);
    return { records, bytes: 100 * records.length, ended: isSealed() };
  },
});
const keys = ['anna', 'ben'];
const parent = shardOf('orders-0', keys, () => keys.length === 3);
const child = { ...shardOf('orders-1', ['dan', 'eve'], () => false), parents: [parent] };

const stop = new AbortController();
const onError = (error: Error) => console.log(error.message);
const copying = forwardTopic(() => [parent, child], destination, {
  wait,
  onError,
  signal: stop.signal,
  checkEveryMs: 200,
});
const stored = async (count: number) => {
  while (data.keys.length < count) await wait(10);
};

await stored(2);
const backup = structuredClone(data);
keys.push('carla');
await stored(5);
data = backup;
await stored(5);
stop.abort();
await copying;
console.log(data.keys.join(' '));
