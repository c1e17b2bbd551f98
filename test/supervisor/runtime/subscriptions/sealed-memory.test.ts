/** What a follower remembers of sealed segments, with brokers on storages as its clusters. */
import { createReplicator, systemClock } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { describe, expect, it, vi } from 'vitest';
import type { Key, SegmentRecord } from '../../../../src/supervisor/adapters/storage/format.js';
import { Records } from '../../../../src/supervisor/adapters/storage/records.js';
import type { SubscriptionCluster } from '../../../../src/supervisor/ports/index.js';
import { withLostEntries } from '../../../../src/supervisor/runtime/subscriptions/history.js';
import { layoutOf } from '../../../../src/supervisor/runtime/subscriptions/layout.js';
import { PassedChecks, RememberedEnds } from '../../../../src/supervisor/runtime/subscriptions/sealed-memory.js';
import { staleSegment } from '../../../../src/supervisor/runtime/subscriptions/stale-cursors.js';
import { brokerOn, numbered } from '../../../support/storage.js';
import { onModel } from '../../../world/on-model.js';

const NEVER = new AbortController().signal;
const SEALED = 3;
const wait = (seconds: number) => systemClock.sleep(seconds * 1_000, NEVER);

async function siteOf(cluster: string) {
  const storage = memoryStorage();
  const broker = await brokerOn(storage, { cluster, remotes: [], codecs: {} });
  const topic = await broker.createTopic('orders');
  const port = broker.subscriptions('orders') as Required<SubscriptionCluster>;
  const key = (segmentId: number): Key<SegmentRecord> => `topic/orders/segments/${segmentId}`;
  return {
    ...{ broker, topic, port },
    /** Changes the record of a segment, and leaves the layout as it is. */
    damage: (segmentId: number, change: Partial<SegmentRecord>) =>
      new Records(storage, systemClock, 1_000).update([key(segmentId)], (transaction) =>
        transaction.put(key(segmentId), { ...(transaction.get(key(segmentId)) as SegmentRecord), ...change }),
      ),
  };
}
type Site = Awaited<ReturnType<typeof siteOf>>;

/** The segments 0, 1 and 2 of both clusters are sealed, and have messages. The replicator has drained them, and has stopped. */
async function oldTopic(): Promise<Record<'east' | 'west', Site>> {
  const [east, west] = [await siteOf('east'), await siteOf('west')];
  const ports = { source: east.topic.source('west'), cursors: east.topic.cursors('west') };
  const replicator = createReplicator({ ...ports, remote: west.topic.remote('east') }, { codecs: {} });
  replicator.start();
  for (let segmentId = 0; segmentId < SEALED; segmentId++) {
    await repeated(2, () => east.topic.producer('shop').send(numbered(0, 20)));
    await wait(5);
    for (const { topic } of [east, west]) await topic.split(segmentId);
    await wait(5);
  }
  await replicator.stop();
  return { east, west };
}

async function repeated<T>(times: number, step: () => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let i = 0; i < times; i++) results.push(await step());
  return results;
}

describe('the remembered ends', () => {
  it('ask the active segments and one sealed segment in turn, and equal the ends of the cluster', () =>
    onModel(async () => {
      const { port } = (await oldTopic()).east;
      const [ends, layout, asked] = [new RememberedEnds(port), await layoutOf(port), vi.spyOn(port, 'endsOf')];
      const all = await port.ends();
      expect(await repeated(4, () => ends.of(layout))).toEqual([all, all, all, all]);
      const sealed = asked.mock.calls.map(([ids]) => ids.filter((id) => id < SEALED));
      expect(sealed).toEqual([[0, 1, 2], [0], [1], [2]]);
    }));

  it.each(['sealedAtMs', 'createdAtMs'] as const)('do not apply to a segment with another %s', (field) =>
    onModel(async () => {
      const { east } = await oldTopic();
      const [ends, layout] = [new RememberedEnds(east.port), await layoutOf(east.port)];
      await ends.of(layout);
      await east.damage(2, { end: 50 });
      const segments = new Map(Array.from(layout.segments, ([id, one]) => [id, { ...one, [field]: one[field] + 1 }]));
      expect((await ends.of({ ...layout, segments })).get(2)?.entryId).toBe(49n);
    }),
  );
});

describe('the search for a stale cursor', () => {
  it('finds a truncated sealed segment at once without a memory, and within one turn with a memory', () =>
    onModel(async () => {
      const { east, west } = await oldTopic();
      const passed = new PassedChecks(() => ['west']);
      const search = () => staleSegment(east.port, west.port, NEVER, passed);
      expect(await search()).toBeUndefined();
      const read = vi.spyOn(east.port, 'read');
      expect(await search()).toBeUndefined();
      expect(read.mock.calls.filter(([segmentId]) => segmentId < SEALED)).toHaveLength(1);
      await east.damage(2, { end: 1 });
      expect(await staleSegment(east.port, west.port, NEVER)).toBe(2);
      expect((await repeated(SEALED + 1, search)).slice(-2)).toEqual([2, 2]);
    }));

  it('reads each sealed segment again while another destination has not drained it', () =>
    onModel(async () => {
      const { east, west } = await oldTopic();
      const [passed, read] = [new PassedChecks(() => ['west', 'north']), vi.spyOn(east.port, 'read')];
      await repeated(2, () => staleSegment(east.port, west.port, NEVER, passed));
      expect(read.mock.calls.filter(([segmentId]) => segmentId < SEALED)).toHaveLength(2 * SEALED);
    }));
});

it('the search for lost copies asks one sealed segment in turn, and finds a segment that has lost its window', () =>
  onModel(async () => {
    const { east, west } = await oldTopic();
    const passed = new PassedChecks(() => ['west']);
    const search = async () => (await withLostEntries(east.port, west.port, east.port, async () => [], passed))?.length;
    expect(await search()).toBe(0);
    const asked = vi.spyOn(west.port, 'watermark');
    expect(await search()).toBe(0);
    expect(asked.mock.calls.filter(([, , segmentId]) => segmentId < SEALED)).toHaveLength(1);
    const { window } = (await (await siteOf('empty')).topic.copyStore().segment(0)) ?? {};
    await west.damage(0, { ...(window && { window }) });
    expect((await repeated(4 * SEALED, search)).at(-1)).toBeGreaterThan(0);
  }));
