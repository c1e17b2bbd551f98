import { setTimeout as wait } from 'node:timers/promises';
import { admitSpan, forwardLog, hashKey, type SourceWindow, type SpanDestination } from 'isthmus/forwarding';

type Row = { key: string; offset: number };
const rows = ['anna', 'ben', 'carla', 'dan', 'eve'].map((key, offset) => ({ key, offset }));
const format = { hashOf: (row: Row) => hashKey(row.key), positionOf: (row: Row) => row.offset };

let data = { keys: [] as string[], windows: new Map<string, SourceWindow>() };
const destination: SpanDestination<Row> = {
  ...format,
  layout: async () => ({ partitions: 1 }),
  async storeSpan(offer) {
    const name = `${offer.segmentId} ${offer.source}`;
    const { records = [], window, answer } = admitSpan(offer, data.windows.get(name), { ...format, nowMs: Date.now() });
    for (const { key } of records) data.keys.push(key);
    data.windows.set(name, window);
    return answer;
  },
};

let cursor: bigint | undefined;
const copy = (length: number) =>
  forwardLog<Row>(
    {
      source: 'orders-0',
      cursor: cursor ?? { startAfter: -1 },
      saveCursor: (position) => (cursor = position),
      lastPosition: async () => length - 1,
      read: async (after) => ({ records: rows.slice(Number(after) + 1, length), bytes: 100, ended: true }),
    },
    destination,
    { wait, onError: (error) => console.log(error.message) },
  );

await copy(2);
const backup = structuredClone(data);
await copy(4);
data = backup;
console.log((await copy(5)).type, data.keys.join(' '));
