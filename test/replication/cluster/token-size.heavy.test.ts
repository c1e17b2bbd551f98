import { expect, it } from 'vitest';
import { mergeSegments, splitSegment } from '../../../src/modules/layout/index.js';
import { inheritStocks } from '../../../src/replication/cluster/origins/index.js';
import { formatRequest } from '../../../src/replication/cluster/wire/index.js';
import { createReceiver, formatSourcePosition, type Layout, readTopic } from '../../../src/replication/index.js';
import { MemoryStore } from './memory-store.js';
import { layoutWith, TOPIC } from './region-stage.js';
import { FORMAT } from './stage.js';

const DAY_MS = 86_400_000;

/**
 * Each day, two neighbours merge and another segment splits, and each origin writes to each segment. The writes of a day are spread over an
 * hour, so that their times share few digits. No segment is pruned. The store of each origin restarts once a week.
 */
async function tokenSizes(): Promise<number[]> {
  let nowMs = 1_800_000_000_000;
  const now = () => nowMs;
  const store = new MemoryStore<string>({ now, keepsTags: true });
  const receive = createReceiver(store, { cluster: 'eu-west-1', now });
  let layout = layoutWith(16);
  store.create(TOPIC, layout);
  async function change(next: Layout): Promise<void> {
    store.setLayout(TOPIC, next);
    await store.transaction(TOPIC, (topic) => inheritStocks(topic, layout, next));
    // Each transaction of this store copies all records.
    const records = store.records(TOPIC);
    for (const key of records.keys())
      if (next.segments.get(Number(key.split('/')[1]))?.state !== 'active') records.delete(key);
    layout = next;
  }
  const sizes: number[] = [];
  let token: string | undefined;
  for (let day = 0; day < 365; day++) {
    nowMs += DAY_MS - 3_600_000;
    const [left, right] = layout.active.slice((day * 7) % 15);
    await change(mergeSegments(layout, left?.segmentId as number, right?.segmentId as number, { nowMs }));
    const wide = layout.active.filter(({ range }) => range.end - range.start > 1_000);
    await change(splitSegment(layout, wide[(day * 5) % wide.length]?.segmentId as number, { nowMs }));
    if (day % 7 === 0) store.beginLife();
    for (const { segmentId, createdAtMs, range } of layout.active) {
      store.produce(TOPIC, 'own', segmentId);
      for (const origin of ['us-east-1', 'ap-south-1']) {
        nowMs += 112_501;
        const offer = {
          position: formatSourcePosition({ ledgerId: BigInt(nowMs), entryId: BigInt(nowMs % 1_000) }),
          previous: null,
          sourceRange: range,
        };
        const request = { producer: `pulsar.repl.${origin}.${segmentId}~life${Math.floor(day / 7)}` };
        const audience = { atMs: nowMs, names: [] };
        const job = {
          kind: 'store',
          topic: TOPIC,
          generation: 0,
          request,
          audience,
          runs: [{ segmentId, createdAtMs, offer }],
        } as const;
        await receive(formatRequest(origin, 'eu-west-1', [{ job, batches: ['copy'] }]));
      }
    }
    const page = await readTopic(store, TOPIC, { cluster: 'eu-west-1', format: FORMAT, token });
    expect([page.batches.length, page.gaps, page.isAtEnd]).toEqual([48, [], true]);
    token = page.token;
    sizes.push(token.length);
  }
  return sizes;
}

it('a token for three origins and 16 segments stays under 1 kB through a year of daily splits and merges, and weekly restarts', async () => {
  expect(Math.max(...(await tokenSizes()))).toBeLessThan(1_000);
});
