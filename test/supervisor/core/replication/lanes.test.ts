/** Tests the send queues of a source segment together: opening, retries, seals and checkpoints. */
import { describe, expect, it } from 'vitest';
import type { SourcePosition } from '../../../../src/modules/entry/index.js';
import { createLayout, pruneSegment } from '../../../../src/modules/layout/index.js';
import type { MemoryRemoteOptions } from '../../../../src/supervisor/adapters/memory/index.js';
import { type Process, SegmentStage, START_MS } from '../../../support/segment-stage.js';
import { encodeEntry } from '../../../support/stage-entries.js';

const at = (entryId: number): SourcePosition => ({ ledgerId: 7n, entryId: BigInt(entryId) });
const there = (entryId: number): SourcePosition => ({ ledgerId: 0n, entryId: BigInt(entryId) });
const unavailable = { type: 'unavailable', reason: 'so it is' } as const;
const DEDUP = ['window', 'readBack'] as const;

/** Starts a replicator for a source segment with the hashes from 0 to `end`. */
async function stageOf(remote: MemoryRemoteOptions, end = 0x7fff): Promise<{ stage: SegmentStage; process: Process }> {
  const layout = createLayout({ segments: 2, buckets: 1, nowMs: START_MS });
  const stage = new SegmentStage({ source: { range: { start: 0, end } }, layout, remote });
  const process = stage.process('one');
  await process.start();
  return { stage, process };
}

async function append(stage: SegmentStage, key = '2.7'): Promise<void> {
  stage.source.append(encodeEntry('single', [key], stage.nowMs));
  await stage.sourceChanged();
}

const laneOf = ({ machine }: Process, segmentId: number) =>
  machine.report().lanes.find((lane) => lane.segmentId === segmentId);

describe('opening the producer of a remote segment', () => {
  it.each(DEDUP)(
    'if the remote answers twice when a producer is opened, the second answer changes nothing (dedup: %s) (R14 one producer)',
    async (dedup) => {
      const { stage, process } = await stageOf({ dedup });
      stage.held.add('sends');
      await append(stage);
      const laneId = stage.lines.filter((line) => line.startsWith('open ')).length;
      const told = () => stage.told(() => process.tell({ type: 'openFailed', laneId, failure: unavailable }));
      expect(await told()).toEqual([]);
      expect(await stage.told(() => process.tell({ type: 'opened', laneId }))).toEqual([]);
      await process.letGo('sends');
      expect(stage.source.acknowledged).toEqual(at(0));
    },
  );

  it('if two producers fail to open, each is opened again after its own delay', async () => {
    const { stage, process } = await stageOf({}, 0xffff);
    stage.held.add('sends');
    for (const key of ['2.7', 'c.7']) await append(stage, key);
    await process.result(0, unavailable);
    await stage.advance(100);
    await process.result(0, unavailable);
    await process.result(1, unavailable);
    expect([0, 1].map((id) => laneOf(process, id)?.state)).toEqual(['failed', 'failed']);
    expect(process.wakeAtMs).toBe(START_MS + 200);
    const opens = async () => (await stage.told(() => stage.advance(100))).filter((line) => /^(open|wake)/.test(line));
    expect(await opens()).toEqual(['open 1: opened', 'wake at 300ms']);
    expect(await opens()).toEqual(['open 0: opened']);
    await process.letGo('sends');
    expect(stage.source.acknowledged).toEqual(at(1));
  });
});

describe('after the remote reports a missing send', () => {
  it('if the remote reports a gap, the entries are resent, and any duplicates are counted with the cause `rewind` (R12b previous send)', async () => {
    const { stage, process } = await stageOf({});
    stage.held.add('sends');
    for (let i = 0; i < 2; i++) await append(stage);
    await process.result(0, { type: 'gap' });
    await process.result(0, { type: 'gap' });
    await process.result(0, { type: 'duplicate' });
    await process.result(0, { type: 'stored' });
    expect(process.counters.duplicates).toEqual({ rewind: 1 });
    expect(stage.source.acknowledged).toEqual(at(1));
  });
});

describe('a sealed remote segment', () => {
  it('if a send is rejected after its remote segment was sealed, the replicator does not reopen a producer on that segment (R15 read-back)', async () => {
    const { stage, process } = await stageOf({ dedup: 'readBack' });
    stage.held.add('sends');
    await append(stage);
    await process.split();
    const told = await stage.told(() => process.result(0, { type: 'rejected', reason: 'so it is' }));
    expect(told.filter((line) => line.startsWith('open 0'))).toEqual([]);
    expect(told.some((line) => line.startsWith('ask sealed 0'))).toBe(true);
  });

  it('if a sealed remote segment is removed while it is read back, the replicator continues (R15 read-back)', async () => {
    const { stage, process } = await stageOf({ dedup: 'readBack' });
    stage.held.add('sends').add('recoveries');
    await append(stage);
    await process.result(0, { type: 'ambiguous', reason: 'no answer' });
    await process.split();
    stage.topic.change((layout) => pruneSegment(layout, 0));
    await process.tell({ type: 'layout', layout: stage.remoteLayout });
    const recovery = { type: 'pinLost', reason: 'the pin of segment 0 has passed the checkpoint' } as const;
    await process.tell({ type: 'recovered', segmentId: 0, recovery });
    await process.letGo('sends');
    expect(process.machine.report().state).toBe('running');
    expect(stage.source.acknowledged).toEqual(at(0));
  });

  it.each(['unavailable', 'stored'] as const)(
    'after a seal, the replicator asks what the segment has stored only if a send has failed; last result: %s (R13 inherited dedup)',
    async (type) => {
      const { stage, process } = await stageOf({});
      stage.held.add('sends').add('recoveries');
      for (let i = 0; i < 2; i++) await append(stage);
      await process.split();
      expect(laneOf(process, 0)).toMatchObject({ state: 'closing', inFlight: 2 });
      await process.result(0, { type: 'stored' });
      const result = type === 'stored' ? ({ type } as const) : unavailable;
      const told = await stage.told(() => process.result(0, result));
      expect(told.some((line) => line.startsWith('ask sealed 0'))).toBe(type !== 'stored');
    },
  );

  it('if a send result is lost and the remote segment is sealed before the retry, the replicator asks which entries the segment has stored (R13 inherited dedup)', async () => {
    const { stage, process } = await stageOf({});
    stage.held.add('sends').add('recoveries');
    await append(stage);
    await process.result(0, { type: 'ambiguous', reason: 'no answer' });
    await stage.advance(100);
    await process.split();
    const told = await stage.told(() => process.result(0, { type: 'sealed', reason: 'so it is' }));
    expect(told).toContain('ask sealed 0 ...');
  });

  it('a failed query for the stored entries of a sealed remote segment is reported, and retried with backoff (B18 leaked slot)', async () => {
    const { stage, process } = await stageOf({});
    stage.held.add('sends').add('recoveries');
    await append(stage);
    await process.result(0, { type: 'ambiguous', reason: 'no answer' });
    await process.split();
    const waits: number[] = [];
    for (const reason of ['the first', 'the second', 'the third']) {
      await process.recovered(0, reason);
      expect(process.machine.report().waitingFor).toMatchObject({
        for: 'remoteSegment',
        reason: `waits for what sealed segment 0 has stored: ${reason}`,
      });
      waits.push((process.wakeAtMs ?? 0) - stage.nowMs);
      await stage.advance(waits.at(-1) ?? 0);
    }
    expect(waits).toEqual([100, 200, 400]);
    await process.letGo('recoveries');
    await process.letGo('sends');
    expect(stage.source.acknowledged).toEqual(at(0));
    // Deliver a duplicate response, which the replicator must ignore.
    expect(
      await stage.told(() => process.tell({ type: 'recovered', segmentId: 0, recovery: { type: 'pruned' } })),
    ).toEqual([]);
  });
});

describe('checkpoints in the cursor', () => {
  it('the checkpoint of an idle lane advances to the end of its remote segment and is persisted (R15 read-back)', async () => {
    const { stage, process } = await stageOf({ dedup: 'readBack' });
    await append(stage);
    const end = (segmentId: number, place: SourcePosition) =>
      stage.told(() => process.tell({ type: 'end', segmentId, at: place }));
    expect(await end(0, there(40))).toContain('write 7:0, checkpoint 0:40 in 0: written');
    expect(stage.record?.checkpoints).toEqual(new Map([[0, there(40)]]));
    // Reports of a remote segment's end must be ignored if the position is not newer, or if no lane sends to that segment.
    for (const place of [there(40), there(39)]) await end(0, place);
    expect(await end(1, there(7))).toEqual([]);
    expect(stage.record?.checkpoints).toEqual(new Map([[0, there(40)]]));
  });

  it('the checkpoint advances to the end of a remote segment only after the cursor has reached the source position reported with that end (R15 read-back)', async () => {
    const { stage, process } = await stageOf({ dedup: 'readBack' });
    await append(stage);
    expect(await stage.told(() => process.tell({ type: 'end', segmentId: 0, at: there(40), until: at(1) }))).toEqual(
      [],
    );
    await append(stage);
    expect(stage.record?.checkpoints).toEqual(new Map([[0, there(40)]]));
  });

  it('the replicator persists no checkpoints for a remote that deduplicates, even if the remote reports where it stored each entry', async () => {
    const { stage, process } = await stageOf({});
    stage.held.add('sends');
    await append(stage);
    await process.result(0, { type: 'stored', at: there(3) });
    expect(stage.source.acknowledged).toEqual(at(0));
    expect(stage.record?.checkpoints).toEqual(new Map());
  });

  it('a checkpoint does not move backwards if its remote segment is sealed and reports a last position before the checkpoint', async () => {
    const { stage, process } = await stageOf({ dedup: 'readBack' });
    await append(stage);
    await process.tell({ type: 'end', segmentId: 0, at: there(40) });
    expect(stage.record?.checkpoints.get(0)).toEqual(there(40));
    stage.held.add('recoveries');
    await process.split();
    const recovery = { type: 'copies', copies: [], end: there(7), lastPosition: at(0) } as const;
    await process.tell({ type: 'recovered', segmentId: 0, recovery });
    await append(stage);
    expect(stage.record?.checkpoints.get(0)).toEqual(there(40));
  });

  it('the checkpoint of a deleted remote segment is not applied to a new segment with the same id (R12c, rebuilt source)', async () => {
    const { stage } = await stageOf({ dedup: 'readBack' });
    // Simulate a recreated remote topic: the cursor has a checkpoint for segment 2 of the deleted topic.
    const record = { session: 1, drained: false, skipped: [], checkpoints: new Map([[2, there(40)]]) };
    stage.replaceRecord({ ...record, remoteCreatedAtMs: { 2: START_MS - 1 } });
    const process = stage.process('two');
    await process.start();
    await process.split();
    await append(stage);
    expect(stage.lines.filter((line) => line.includes('checkpoint 0:40 in 2'))).toEqual([]);
  });
});

describe('the first lane that opens drops the checkpoints of unused segments, which the pin may have reached', () => {
  const inSecond = (entryId: number) => ({ ...there(entryId), ledgerId: 1n });

  /** The lane to remote segment 1 is still opening. A record with its checkpoint at 50 is being written. */
  async function afterDrop() {
    const layout = createLayout({ segments: 2, buckets: 1, nowMs: START_MS });
    const stage = new SegmentStage({ layout, remote: { dedup: 'readBack' }, options: { restMs: 60_000 } });
    stage.search = { readBack: 'nothing' };
    const process = stage.process('one');
    await process.start();
    for (const kind of ['opens', 'writes', 'sends'] as const) stage.held.add(kind);
    stage.source.append(encodeEntry('entry', ['2.7', 'c.7'], stage.nowMs));
    await stage.sourceChanged();
    await process.tell({ type: 'end', segmentId: 1, at: inSecond(50) });
    await process.opened(0);
    return { stage, process };
  }

  it('a lane whose barrier is older continues from the dropped checkpoint', async () => {
    const { stage, process } = await afterDrop();
    await process.opened(1);
    await process.letGo('writes');
    expect(stage.record?.checkpoints.get(1)).toEqual(inSecond(50));
  });

  it('a lane that has to open again continues from its new barrier, because the remote may have gone back in time', async () => {
    const { stage, process } = await afterDrop();
    await process.opened(1, unavailable);
    await process.letGo('writes');
    await stage.advance(5_000);
    await process.opened(1);
    expect(stage.record?.checkpoints.get(1)).toEqual(inSecond(0));
  });

  it('an older end that arrives late does not become the checkpoint', async () => {
    const { stage, process } = await afterDrop();
    await process.tell({ type: 'end', segmentId: 1, at: inSecond(49) });
    await process.letGo('writes');
    expect([...(stage.record?.checkpoints.keys() ?? [])]).toEqual([0]);
  });
});
