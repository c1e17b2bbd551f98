import { describe, expect, it } from 'vitest';
import { formatSourcePosition } from '../../../src/modules/entry/index.js';
import { createLayout, type Layout, splitSegment } from '../../../src/modules/layout/index.js';
import type { BlockedBatch, ClusterRequest, Write } from '../../../src/replication/index.js';
import { FORMAT, newStage, type StageCluster } from './stage.js';

const WHOLE = createLayout({ buckets: 1, nowMs: 1 });
const HALVES = createLayout({ boundaries: [0x8000], buckets: 1, nowMs: 1 });

const childOf = (message: string) => ((FORMAT.decode(message)[0]?.segmentHash ?? 0) < 0x8000 ? 1 : 2);

/** West rejects the last batch of segment 0, which east then splits. `requests` has each request with a batch. */
async function blockedAtEnd(batches: readonly string[], layoutOfWest: Layout) {
  const stage = newStage(['east', 'west'], { without: ['saveLayout'] });
  const { east, west, pass, settle } = stage;
  const requests: ClusterRequest<string>[] = [];
  east.to('west').before = (request) => request.batches.length > 0 && requests.push(request);
  west.store.reasonToReject = (batch) => (batch.includes('=bad') ? 'it is bad' : undefined);
  east.create('orders', WHOLE);
  west.create('orders', layoutOfWest);
  const empty = west.store.snapshot();
  const writes = batches.map((batch) => east.produce('orders', batch));
  east.store.setLayout('orders', splitSegment(WHOLE, 0, { nowMs: 2 }));
  east.start();
  await pass(30_000);

  return {
    ...stage,
    writes,
    empty,
    async skip() {
      await settle(east.replication.skip(east.peerStatus('west')?.blocked[0] as BlockedBatch));
      await pass(5_000);
    },
    async produce(message: string) {
      east.produce('orders', message, childOf(message));
      await pass(10_000);
    },
    /** West accepts all batches, and gets each earlier request again. Returns the values of one key. */
    async afterLateRequests(key: string) {
      west.store.reasonToReject = undefined;
      for (const request of [...requests]) await settle(west.receive(request));
      const messages = west.store.data('orders').flatMap((batch) => batch.split(','));
      return messages.filter((message) => message.startsWith(key)).map((message) => message.split('=')[1]);
    },
  };
}

describe('a skipped batch at the end of a sealed segment', () => {
  it.each([
    ['after a copy', ['anna=1', 'anna=bad'], WHOLE, ['1', '2']],
    ['as the only batch', ['anna=bad'], WHOLE, ['2']],
    ['before a batch for another segment of the peer', ['anna=bad', 'dan=1'], HALVES, ['2']],
    ['with a part that another segment of the peer has stored', ['dan=1,anna=bad'], HALVES, ['2']],
  ])('does not arrive after the copies of a child, %s', async (_, batches, layout, expected) => {
    const { east, skip, produce, afterLateRequests } = await blockedAtEnd(batches, layout);
    await skip();
    await produce('anna=2');
    expect([await afterLateRequests('anna'), east.codes()]).toEqual([expected, ['blocked']]);
  });

  it('lets the children go on if the peer has stored its first buckets', async () => {
    const layout = createLayout({ buckets: 8, nowMs: 1 });
    const [low, high] = FORMAT.decode('anna,dan').sort((a, b) => (a.bucketHash ?? 0) - (b.bucketHash ?? 0));
    const { skip, produce, afterLateRequests } = await blockedAtEnd([`${low?.text}=1,${high?.text}=bad`], layout);
    await skip();
    await produce(`${high?.text}=2`);
    expect([await afterLateRequests(`${low?.text}`), await afterLateRequests(`${high?.text}`)]).toEqual([['1'], ['2']]);
  });

  it.each(['before', 'after'])('stays out if the peer fails over %s the first copy of a child', async (moment) => {
    const { west, pass, skip, produce, afterLateRequests } = await blockedAtEnd(['anna=1', 'anna=bad'], WHOLE);
    const replica = west.store.snapshot();
    await skip();
    if (moment === 'before') west.store.restore(replica);
    await produce('anna=2');
    if (moment === 'after') west.store.restore(replica);
    await pass(15_000);
    expect(await afterLateRequests('anna')).toEqual(['1', '2']);
  });

  it('stays out if a failover and a restart have forgotten its skip', async () => {
    const { east, west, pass, skip, produce, afterLateRequests } = await blockedAtEnd(['anna=1', 'anna=bad'], WHOLE);
    await produce('anna=2');
    const replica = east.store.snapshot();
    await skip();
    west.store.reasonToReject = undefined;
    east.store.restore(replica);
    east.start();
    await pass(15_000);
    expect(await afterLateRequests('anna')).toEqual(['1', '2']);
  });

  it('keeps the children waiting, and draws a report, while the peer does not store its window', async () => {
    const { east, west, pass, skip, produce } = await blockedAtEnd(['anna=bad'], WHOLE);
    const replica = west.store.snapshot();
    east.to('west').before = () => west.store.restore(replica);
    await skip();
    await produce('anna=2');
    await pass(10_000);
    expect([east.codes(), east.statusOf('orders', 'west')?.state]).toEqual([['blocked', 'refused'], 'copying']);

    east.to('west').before = undefined;
    await pass(10_000);
    expect([west.store.data('orders'), east.statusOf('orders', 'west')?.state]).toEqual([['anna=2'], 'caughtUp']);
  });

  it('lets untilCopied reject for that batch, and resolve for the batch before it', async () => {
    const { east, settle, skip, writes } = await blockedAtEnd(['anna=1', 'anna=bad'], WHOLE);
    await skip();
    const results = await settle(Promise.allSettled(writes.map((write) => east.replication.untilCopied(write))));
    expect(results).toMatchObject([
      { status: 'fulfilled' },
      { reason: { message: expect.stringContaining('it has been skipped') } },
    ]);
  });
});

describe('a failover of the peer after a skip', () => {
  const BUCKETS = createLayout({ buckets: 8, nowMs: 1 });
  const [low, high] = FORMAT.decode('anna,dan').sort((a, b) => (a.bucketHash ?? 0) - (b.bucketHash ?? 0));
  /** The peer stores the first bucket of this batch. */
  const HALF_BAD = `${low?.text}=2,${high?.text}=bad`;
  const lossesOf = ({ reports }: StageCluster) =>
    reports.filter(({ code }) => code !== 'blocked').map(({ code, upTo }) => [code, upTo]);

  describe.each([
    ['in the same process', false],
    ['in a new process', true],
  ])('%s', (_, restarts) => {
    it.each([
      ['after a copy', ['anna=1', 'anna=bad'], WHOLE],
      ['as the only batch', ['anna=bad'], WHOLE],
      ['long after the last copy of its keys', ['anna=1', 'dan=1', 'dan=2', 'anna=bad'], HALVES],
      ['for a peer with a segment that has got no copy', ['anna=1', 'anna=bad'], HALVES],
    ])('draws no report if it takes no copy, with the skipped batch %s', async (_, batches, layout) => {
      const { east, west, pass, skip, produce, afterLateRequests } = await blockedAtEnd(batches, layout);
      const replica = west.store.snapshot();
      await skip();
      for (const _ of ['first failover', 'second failover']) {
        west.store.restore(replica);
        if (restarts) east.start();
        await pass(15_000);
      }
      await produce('anna=2');
      expect([lossesOf(east), (await afterLateRequests('anna')).at(-1)]).toEqual([[], '2']);
      expect(await afterLateRequests('anna')).not.toContain('bad');
    });
  });

  it('draws no report if it takes no copy, although the source has deleted the released batches', async () => {
    const { east, west, pass, skip, produce, writes } = await blockedAtEnd(['anna=1', 'dan=1', 'anna=bad'], HALVES);
    const backup = west.store.snapshot();
    await skip();
    await pass(120_000);
    const released = east.replication.deletableUpTo(writes[0]?.topic as Write['topic'], 0);
    expect(released).toEqual(writes[2]?.position);
    east.store.trim('orders', released);
    west.store.restore(backup);
    await produce('anna=2');
    await pass(15_000);
    expect([lossesOf(east), west.store.data('orders').toSorted()]).toEqual([[], ['anna=1', 'anna=2', 'dan=1']]);
  });

  it.each([
    ['the peer has none of the skipped batch', ['anna=1', 'anna=bad'], WHOLE],
    ['the peer had a part of the skipped batch', ['anna=1', HALF_BAD], BUCKETS],
  ])('draws a report that ends before the skipped batch if it takes a copy, and %s', async (_, batches, layout) => {
    const { east, west, pass, skip, writes, empty } = await blockedAtEnd(batches, layout);
    await skip();
    west.store.restore(empty);
    await pass(15_000);
    const [copied] = writes.map(({ position }) => formatSourcePosition(position));
    expect([lossesOf(east), west.store.data('orders')]).toEqual([[['restored', copied]], ['anna=1']]);
  });
});
