import { describe, expect, it } from 'vitest';
import { formatSourcePosition } from '../../../src/modules/dedup-keys/index.js';
import { createLayout } from '../../../src/modules/layout/index.js';
import type { BlockedBatch } from '../../../src/replication/index.js';
import { FORMAT, newStage } from './stage.js';

const BAD = `bad=${'x'.repeat(300_000)}`;

/** Segment 0 of east gets a bad batch between good batches. */
async function blocked(kind: 'rejected' | 'failing' | 'undecodable') {
  const stage = newStage(['east', 'west'], { without: ['saveLayout'] });
  const { east, west } = stage;
  const fault = { isOn: true };
  east.create('orders', createLayout({ boundaries: [0x8000], buckets: 1, nowMs: 1 }));
  west.create('orders', kind === 'undecodable' ? createLayout({ buckets: 2, nowMs: 1 }) : undefined);
  if (kind === 'rejected') west.store.reasonToReject = (batch) => (fault.isOn && batch === BAD ? 'too fat' : undefined);
  east.to('west').before = ({ batches }) => {
    if (kind === 'failing' && fault.isOn && batches.includes(BAD)) throw new Error('too fat');
  };
  const decode = (batch: string) => {
    if (fault.isOn && batch === BAD) throw new Error('too fat');
    return FORMAT.decode(batch === BAD ? 'anna=bad' : batch);
  };
  const start = () => east.start({ format: { ...FORMAT, decode } });
  const produce = (batch: string) => east.produce('orders', batch);
  const writes = [produce('anna=1'), produce(BAD), produce('anna=2')] as const;
  start();
  await stage.pass(30_000);
  return { ...stage, fault, start, writes, batch: east.peerStatus('west')?.blocked[0] as BlockedBatch };
}

describe.each(['rejected', 'failing', 'undecodable'] as const)('a batch that is %s', (kind) => {
  it('blocks only its segment, is named once, costs little, and passes after a fix', async () => {
    const { east, west, pass, fault, writes, batch } = await blocked(kind);
    const position = formatSourcePosition(writes[1].position);
    expect(batch).toMatchObject({ peer: 'west', segmentId: 0, position, reason: expect.stringContaining('too fat') });
    expect(east.statusOf('orders', 'west')).toMatchObject({
      state: 'blocked',
      segments: [{ blockedBy: 'batch', unconfirmedBytes: 0 }, { blockedBy: undefined }],
    });
    east.produce('orders', 'dan=1', 1);
    await pass(100);
    expect(west.store.data('orders').sort()).toEqual(['anna=1', 'dan=1']);

    const before = { bytes: east.to('west').batchBytes, reports: east.reports.length };
    for (let minute = 0; minute < 20; minute++) {
      east.produce('orders', 'anna=3');
      await pass(60_000);
    }
    expect(east.to('west').batchBytes - before.bytes).toBeLessThan(25 * BAD.length);
    expect(east.reports.length).toBe(before.reports);
    expect(east.reports.filter(({ code }) => code === 'blocked')).toMatchObject([{ topic: 'orders', upTo: position }]);

    fault.isOn = false;
    await pass(302_000);
    expect([west.store.data('orders').length, east.statusOf('orders', 'west')?.state]).toEqual([24, 'caughtUp']);
  });

  it('is passed by skip, also after a restart and a failover, and no other batch is', async () => {
    const { east, west, pass, settle, fault, start, writes, batch } = await blocked(kind);
    const replica = west.store.snapshot();
    const other = { ...batch, position: formatSourcePosition(writes[2].position) };
    await expect(settle(east.replication.skip(other))).rejects.toThrow('does not block segment 0');
    await settle(east.replication.skip(batch));
    fault.isOn = false;
    start();
    await pass(5_000);
    expect(west.store.data('orders')).toEqual(['anna=1', 'anna=2']);

    west.store.restore(replica);
    await pass(10_000);
    expect(west.store.data('orders')).toEqual(['anna=1', 'anna=2']);
    await expect(settle(east.replication.untilCopied(writes[1]))).rejects.toThrow('it has been skipped');
    await settle(east.replication.untilCopied(writes[2]));
  });
});

describe('a blocked segment', () => {
  it('still heals a failover, and makes its earlier batches deletable', async () => {
    const { east, west, pass, writes } = await blocked('rejected');
    await pass(600_000);
    expect(east.replication.deletableUpTo(writes[0].topic)).toEqual(writes[0].position);
    west.store.records('orders').clear();
    west.store.trim('orders');
    await pass(5_000);
    expect([west.store.data('orders'), east.codes()]).toEqual([['anna=1'], ['blocked', 'restored']]);
  });

  it('says that the format needs decode if a batch does not fit', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('orders');
    west.create('orders', createLayout({ buckets: 2, nowMs: 1 }));
    east.produce('orders', 'a');
    east.start({ format: { sizeOf: FORMAT.sizeOf } });
    await pass(1_000);
    expect(east.statusOf('orders', 'west')?.reason).toContain('options.format must have decode and encode');
  });
});
