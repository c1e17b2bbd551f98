/** The behaviour of both ready stores under a running replication. */
import { formatSourcePosition, type SourcePosition } from 'isthmus/replication';
import { expect, it } from 'vitest';
import { CODEC, encode, messagesOf, numbered, readAll } from './batches.js';
import type { OpenStore } from './behaviour.js';
import { type Cluster, PATIENCE, startPair } from './cluster.js';

async function segmentsOf({ store }: Cluster): Promise<number[]> {
  return [...((await store.topic('orders').facts())?.layout?.segments.keys() ?? [])];
}

export function testReplicated(open: OpenStore): void {
  it('retention keeps the batches that a paused peer lacks, and a deletion without the replication is reported', async () => {
    const { east, west } = await startPair(await open(), await open());
    const retain = () => east.store.deleteOldBatches({ replication: east.replication, keepMs: 0 });
    await east.replication.untilCopied(await east.write('orders', 'copied'));
    await expect.poll(retain, PATIENCE).toBe(1);

    await east.replication.pause('west');
    const lost = await east.write('orders', 'lost');
    expect(await retain()).toBe(0);
    expect(await east.store.deleteOldBatches({ replication: 'none', keepMs: 0 })).toBe(1);
    const kept = await east.write('orders', 'kept');
    await east.replication.resume('west');
    await east.replication.untilCopied(kept);
    expect(await west.texts('orders')).toEqual(['copied', 'kept']);
    expect(east.reports).toMatchObject([{ code: 'trimmed', upTo: formatSourcePosition(lost.position) }]);
  });

  it('a topic splits on both clusters, and retention prunes its sealed segment only when that is consumed', async () => {
    const { east, west } = await startPair(await open({ codec: CODEC }), await open({ codec: CODEC }));
    const messages = numbered('key', 40).map((key) => ({ key, value: 'value' }));
    const [before] = await east.store.append('orders', [encode(messages.slice(0, 20))]);
    await east.replication.untilAllCopied();
    await east.replication.changeLayout('orders', { type: 'split', segmentId: 0 });
    expect(await east.store.append('orders', [encode(messages.slice(20))])).toHaveLength(2);
    await east.replication.untilAllCopied();
    await expect.poll(() => segmentsOf(west), PATIENCE).toEqual([0, 1, 2]);
    const copies = await Promise.all([0, 1, 2].map((segmentId) => readAll(west.store, 'orders', segmentId)));
    const keys = copies.flat().flatMap(({ data }) => messagesOf(data).map(({ key }) => key));
    expect(keys.toSorted()).toEqual(numbered('key', 40).toSorted());

    async function segmentsAfterRetention(consumed: SourcePosition | undefined): Promise<number[]> {
      const consumedUpTo = (_: unknown, segmentId: number) => (segmentId === 0 ? consumed : undefined);
      await east.store.deleteOldBatches({ replication: east.replication, keepMs: 0, consumedUpTo });
      return segmentsOf(east);
    }
    await expect.poll(() => east.replication.deletableUpTo({ name: 'orders', generation: 0 }), PATIENCE).toBeDefined();
    expect(await segmentsAfterRetention(undefined)).toEqual([0, 1, 2]);
    await expect.poll(() => segmentsAfterRetention(before?.position), PATIENCE).toEqual([1, 2]);
    expect(await readAll(east.store, 'orders', 1)).toHaveLength(1);
  });
}
