/** How a segment replicator starts, reports what it waits for, and ends. */
import { describe, expect, it } from 'vitest';
import type { SourcePosition } from '../../../../src/modules/entry/index.js';
import { createLayout, splitSegment } from '../../../../src/modules/layout/index.js';
import type { SegmentOptions } from '../../../../src/supervisor/core/replication/index.js';
import type { CursorRecord } from '../../../../src/supervisor/ports/index.js';
import { type Process, SegmentStage, START_MS, type StageOptions } from '../../../support/segment-stage.js';
import { encodeEntry } from '../../../support/stage-entries.js';

const at = (entryId: number): SourcePosition => ({ ledgerId: 7n, entryId: BigInt(entryId) });
const reason = 'so it is';

interface Given {
  readonly remote?: StageOptions['remote'];
  readonly options?: Partial<SegmentOptions>;
  /** The last hash of the source segment's range. By default, the range is the lower half of the hash space. */
  readonly end?: number;
}

function stageOf({ remote = {}, options = {}, end = 0x7fff }: Given = {}): { stage: SegmentStage; process: Process } {
  const layout = createLayout({ segments: 2, buckets: 1, nowMs: START_MS });
  const stage = new SegmentStage({ source: { range: { start: 0, end } }, layout, remote, options });
  return { stage, process: stage.process('one') };
}

/** Appends entries to the source segment. Each is given in the text syntax of the scenario files. */
async function append(stage: SegmentStage, ...entries: readonly string[]): Promise<void> {
  for (const words of entries) {
    const [kind = '', ...rest] = words.split(' ');
    stage.source.append(encodeEntry(kind, rest, stage.nowMs));
  }
  await stage.sourceChanged();
}

async function seal(stage: SegmentStage): Promise<void> {
  stage.source.isSealed = true;
  await stage.sourceChanged();
}

const record = (more: Partial<CursorRecord>): CursorRecord => {
  return { session: 1, drained: false, skipped: [], checkpoints: new Map(), ...more };
};

describe('the start of a segment replicator', () => {
  it('the replicator of a segment does not read before the event `start`, and ignores a second one', async () => {
    const { stage, process } = stageOf();
    await process.takeUp();
    expect(process.machine.report()).toMatchObject({ state: 'waiting', waitingFor: { for: 'parents' } });
    await process.start();
    expect(process.machine.report()).toMatchObject({ state: 'running', waitingFor: { for: 'entries' } });
    expect(await stage.told(() => process.tell({ type: 'start', acknowledged: at(5) }))).toEqual([]);
    expect(process.machine.report()).not.toHaveProperty('settled');
  });

  const lost = (from: string) => `notice lost at the source: after ${from} up to 7:3`;
  it.each<
    [string, CursorRecord | undefined, SourcePosition | undefined, string | undefined, SourcePosition | undefined]
  >([
    [
      'the source lost the acknowledgement: it is repeated',
      record({ settled: at(1) }),
      undefined,
      'acknowledge 7:1',
      at(1),
    ],
    ['the source lags: it gets the acknowledgement again', record({ settled: at(1) }), at(0), 'acknowledge 7:1', at(1)],
    ['the source and the cursor are equal: nothing happens', record({ settled: at(1) }), at(1), undefined, at(1)],
    [
      'the source is ahead of the cursor: entries are reported as lost',
      record({ settled: at(1) }),
      at(3),
      lost('7:1'),
      at(3),
    ],
    ['the source is ahead of an empty cursor: entries are reported as lost', record({}), at(3), lost('nothing'), at(3)],
    ['there is no cursor: the replicator starts where the source starts', undefined, at(3), undefined, at(3)],
  ])(
    'at its start, the replicator of a segment compares its stored cursor with the position that is acknowledged on the source: %s (B23 wrong expiry)',
    async (_, stored, acknowledged, expected, settled) => {
      const { stage, process } = stageOf();
      stage.replaceRecord(stored);
      stage.source.acknowledged = acknowledged;
      await process.takeUp();
      stage.held.add('writes');
      const told = await stage.told(() => process.tell({ type: 'start', acknowledged }));
      expect(told.find((line) => !/^(read|write)/.test(line))).toBe(expected);
      expect(process.machine.report().settled).toEqual(settled);
      expect(process.counters.lostAtSource).toBe(expected?.startsWith('notice') ? 1 : 0);
    },
  );
});

describe('after an outage of the remote', () => {
  const isSend = (line: string) => line.startsWith('send');

  /** The first send has failed, and the lane waits to open again. */
  async function blocked(): Promise<{ stage: SegmentStage; process: Process }> {
    const { stage, process } = stageOf();
    await process.start();
    stage.held.add('sends');
    await append(stage, 'single 2.7', 'single 2.7');
    await process.tell({ type: 'result', laneId: 1, result: { type: 'unavailable', reason } });
    stage.held.add('writes');
    return { stage, process };
  }

  it('later entries wait until the cursor has passed the lost ones, which a successor could still read', async () => {
    const { stage, process } = await blocked();
    await process.tell({ type: 'acknowledged', position: at(0) });
    expect(process.counters.lostAtSource).toBe(1);
    expect((await stage.told(() => stage.advance(1_000))).filter(isSend)).toEqual([]);
    expect((await stage.told(() => process.written())).filter(isSend)).toHaveLength(1);
    expect(stage.record?.settled).toEqual(at(0));
  });

  it('a failed cursor write is repeated as soon as a lane opens', async () => {
    const { stage, process } = await blocked();
    await process.tell({ type: 'acknowledged', position: at(0) });
    await stage.advance(50);
    await process.written(reason);
    expect(await stage.told(() => stage.advance(50))).toContain('write 7:0 ...');
  });
});

describe('the end of a segment replicator', () => {
  it('a segment replicator that has not started stops immediately, and then ignores all events', async () => {
    const { stage, process } = stageOf();
    await process.takeUp();
    expect(await stage.told(() => process.tell({ type: 'stop' }))).toEqual(['stopped']);
    expect(process.machine).toMatchObject({ isAtRest: true, isDrained: false });
    expect(process.machine.report()).toMatchObject({ state: 'stopped', waitingFor: { for: 'nothing' } });
    expect(await stage.told(() => process.start())).toEqual([]);
  });

  it('a segment replicator stops only after all sends in flight have a result and the cursor is stored', async () => {
    const { stage, process } = stageOf({ options: { cursorDelayMs: 60_000 } });
    await process.start();
    stage.held.add('sends').add('writes');
    await append(stage, 'single 2.7');
    expect(await stage.told(() => process.tell({ type: 'stop' }))).toEqual([]);
    expect(process.machine.report().state).toBe('running');
    expect(await stage.told(() => process.arrives(0))).toEqual(['7:0 (2.7) arrives at 0: stored', 'write 7:0 ...']);
    expect(process.machine.isAtRest).toBe(false);
    expect(await stage.told(() => process.written())).toEqual([
      'the write: written',
      'acknowledge 7:0',
      'close 0',
      'stopped',
    ]);
    expect(process.machine).toMatchObject({ isAtRest: true, isDrained: false });
  });

  it('a segment replicator stops even if its last cursor write fails', async () => {
    const { stage, process } = stageOf({ options: { cursorDelayMs: 60_000 } });
    await process.start();
    await append(stage, 'single 2.7');
    stage.held.add('writes');
    await process.tell({ type: 'stop' });
    expect(await stage.told(() => process.written('the disk is full'))).toEqual(['close 0', 'stopped']);
    expect(stage.source.acknowledged).toBeUndefined();
  });

  it('a sealed segment is drained once its final cursor is stored, and a restarted replicator has nothing to do', async () => {
    const { stage, process } = stageOf();
    await process.start();
    await append(stage, 'single 2.7');
    stage.held.add('writes');
    await seal(stage);
    expect(process.machine.report()).toMatchObject({ state: 'running', waitingFor: { for: 'cursor' } });
    expect(await stage.told(() => process.written())).toEqual([
      'the write: written',
      'acknowledge 7:0',
      'close 0',
      'drained',
    ]);
    expect(process.machine).toMatchObject({ isAtRest: true, isDrained: true });
    expect(process.machine.report()).toMatchObject({ state: 'drained', waitingFor: { for: 'nothing' } });
    await process.crash();
    await process.takeUp();
    expect(process.machine).toMatchObject({ isAtRest: true, isDrained: true });
    expect(process.machine.report().state).toBe('drained');
    expect(await stage.told(() => process.start())).toEqual([]);
  });

  it('before it marks a source segment with lost entries as drained, the replicator fences older processes by opening its producers on the remote (R14 one producer)', async () => {
    const { stage, process } = stageOf({ end: 0xffff });
    stage.replaceRecord(record({ settled: at(1) }));
    stage.source.acknowledged = at(3);
    stage.held.add('opens');
    await process.start();
    await seal(stage);
    for (const segmentId of [0, 1]) {
      expect(process.machine.report()).toMatchObject({
        state: 'running',
        waitingFor: { for: 'remoteSegment', segmentId, reason: 'opening' },
      });
      await process.opened(segmentId);
    }
    expect(process.machine.isDrained).toBe(true);
  });

  it.each<[string, string, boolean]>([
    ['all producers are opened before a segment with an expired entry is drained', 'single 2.7 age=70s', true],
    [
      'all producers are opened before a segment with an entry that an operator skipped is drained',
      'encrypted 2.7 c.7',
      true,
    ],
    ['a segment with only a marker is drained without a producer', 'marker', false],
    ['a segment with only an entry for other clusters is drained without a producer', 'single 2.7 to=c', false],
  ])(
    'a segment is drained only when no older process can still send its entries: %s (R14 one producer)',
    async (_, words, mustOpen) => {
      const { stage, process } = stageOf({ end: 0xffff, options: { ttlMs: 60_000 } });
      stage.replaceRecord(record({}));
      await process.start();
      await append(stage, words);
      if (words.startsWith('encrypted')) await process.tell({ type: 'skip', position: at(0) });
      await seal(stage);
      expect(stage.lines.some((line) => line.startsWith('open'))).toBe(mustOpen);
      expect(process.machine.isDrained).toBe(true);
    },
  );

  it('a sealed segment with nothing left to replicate is drained without opening a producer (R14 one producer)', async () => {
    const { stage, process } = stageOf();
    stage.replaceRecord(record({ settled: at(1) }));
    stage.source.acknowledged = at(1);
    await process.start();
    const told = await stage.told(() => seal(stage));
    expect(told.filter((line) => line.startsWith('open'))).toEqual([]);
    expect(process.machine.isDrained).toBe(true);
  });
});

describe('what a segment replicator waits for', () => {
  it('an entry is counted as lost if the source deletes it before the replicator can resend it (B23 wrong expiry)', async () => {
    const { stage, process } = stageOf();
    await process.start();
    await append(stage, 'single 2.7', 'chunk m 1/2 2.7');
    stage.topic.change((layout) => splitSegment(layout, 0, { nowMs: START_MS }));
    stage.source.entries = [];
    stage.source.isSealed = true;
    const told = await stage.told(() => process.tell({ type: 'layout', layout: stage.remoteLayout }));
    expect(told).toContain('notice lost at the source: after 7:0 up to 7:1');
    expect(process.counters.lostAtSource).toBe(1);
    expect(process.machine.report().settled).toEqual(at(1));
  });

  it('a read that does not return the needed entry is repeated with increasing delays (B18 leaked slot)', async () => {
    const { stage, process } = stageOf();
    await process.start();
    await append(stage, 'chunk m 1/2 2.7');
    stage.held.add('reads');
    await process.split();
    const entries = stage.source.entries.splice(0);
    const waits: number[] = [];
    for (let i = 0; i < 3; i++) {
      await process.endRead();
      waits.push((process.wakeAtMs ?? 0) - stage.nowMs);
      await stage.advance(waits.at(-1) ?? 0);
    }
    expect(waits).toEqual([100, 200, 400]);
    stage.source.entries = entries;
    await process.letGo('reads');
    await append(stage, 'chunk m 2/2 2.7');
    expect(process.machine.report()).toMatchObject({ settled: at(1), waitingFor: { for: 'entries' } });
  });

  it('a segment replicator sends nothing before it knows the layout of the remote', async () => {
    const { stage, process } = stageOf();
    await process.takeUp();
    await process.tell({ type: 'start' });
    await append(stage, 'single 2.7');
    expect(process.machine.report().waitingFor).toEqual({ for: 'layout' });
    await process.tell({ type: 'layout', layout: stage.remoteLayout });
    expect(process.machine.report()).toMatchObject({ settled: at(0), waitingFor: { for: 'entries' } });
  });

  it("the replicator's status shows which source schema version is waiting to be mapped to the remote's version (B17 refused schema)", async () => {
    const { stage, process } = stageOf({ options: { translateSchemas: true } });
    await process.start();
    stage.held.add('translations');
    await append(stage, 'single 2.7 schema=\tv');
    expect(process.machine.report().waitingFor).toEqual({ for: 'schema', reason: 'version 0976 is being translated' });
  });

  it('a replicator requests one rate limiter permit for each batch that it opens, and releases unused permits (R10 batch of one)', async () => {
    const { stage, process } = stageOf({ end: 0xffff });
    await process.start();
    stage.held.add('grants');
    expect(await stage.told(() => append(stage, 'entry 2.7 c.7', 'entry 3.7 d.7 size=200'))).toContain(
      'ask the budget ...',
    );
    expect(process.machine.report().waitingFor).toEqual({ for: 'budget' });
    const budget = (lines: readonly string[]) => lines.filter((line) => line.includes('budget'));
    expect(budget(await stage.told(() => process.granted()))).toEqual(['give the budget back', 'ask the budget ...']);
    expect(budget(await stage.told(() => process.tell({ type: 'pause' })))).toEqual(['give the budget back']);
    // Simulate a rate limiter permit that arrives after the replicator has cancelled its request.
    expect(budget(await stage.told(() => process.tell({ type: 'granted' })))).toEqual(['give the budget back']);
    expect(budget(await stage.told(() => process.tell({ type: 'resume' })))).toEqual(['ask the budget ...']);
    expect(budget(await stage.told(() => process.granted()))).toEqual(['give the budget back']);
    expect(process.machine.report()).toMatchObject({ settled: at(1), waitingFor: { for: 'entries' } });
  });

  it('if several entries are held, the status shows the first one, and the timer is set to the earliest expiry (R5 held entries)', async () => {
    const { stage, process } = stageOf({ end: 0xffff, options: { ttlMs: 60_000, retryMaxMs: 90_000 } });
    await process.start();
    stage.held.add('sends');
    await append(stage, 'single 2.7', 'single c.7 age=20s');
    await process.result(1, { type: 'rejected', reason });
    await process.result(0, { type: 'tooLarge', reason });
    expect(process.machine.report().held).toEqual({ position: at(0), reason: 'tooLarge', message: reason });
    expect(process.wakeAtMs).toBe(START_MS + 40_001);
    await stage.advance(40_001);
    expect(process.machine.report().held?.position).toEqual(at(0));
    expect(process.wakeAtMs).toBe(START_MS + 60_001);
    await stage.advance(20_000);
    expect(process.machine.report()).not.toHaveProperty('held');
    expect(process.counters).toMatchObject({ skipped: { expired: 2 }, held: { rejected: 1, tooLarge: 1 } });
  });

  it.each([undefined, 0])(
    'with a TTL of %s, the only timer for a refused entry is that of its retry (R5 held entries)',
    async (ttlMs) => {
      const { stage, process } = stageOf({ options: { ttlMs } });
      await process.start();
      stage.held.add('sends');
      await append(stage, 'single 2.7');
      await process.result(0, { type: 'rejected', reason });
      expect(process.machine.report().held).toMatchObject({ reason: 'rejected' });
      expect(process.wakeAtMs).toBe(START_MS + 30_000);
    },
  );

  it('the replicator notifies the operator only once when opening a producer repeatedly fails as unauthorized (B18 leaked slot)', async () => {
    const { stage, process } = stageOf();
    stage.held.add('opens');
    await process.start();
    const first = await stage.told(async () => {
      await append(stage, 'single 2.7');
      await process.opened(0, { type: 'unauthorized', reason });
    });
    expect(first.filter((line) => line.startsWith('notice'))).toEqual([`notice unauthorized: ${reason}`]);
    await stage.advance(30_000);
    const second = await stage.told(() => process.opened(0, { type: 'unauthorized', reason }));
    expect(second.filter((line) => line.startsWith('notice'))).toEqual([]);
    await stage.advance(30_000);
    await process.opened(0);
    expect(process.machine.report()).toMatchObject({ settled: at(0), waitingFor: { for: 'entries' } });
  });
});

describe('the counters of a segment replicator', () => {
  it('a segment replicator counts the entries, parts and bytes that it sends, and the duplicates after a restart', async () => {
    const { stage, process } = stageOf({ end: 0xffff });
    await process.start();
    await append(stage, 'single 2.7', 'entry 2.7 c.7');
    const bytes = [0, 1].flatMap((id) => stage.topic.entries(id).map((entry) => entry.bytes.length));
    const { verbatimEntries, verbatimBytes, parts, rebatchedEntries, rebatchedBytes } = process.counters;
    expect({ verbatimEntries, parts, rebatchedEntries }).toEqual({ verbatimEntries: 1, parts: 2, rebatchedEntries: 1 });
    expect(verbatimBytes + rebatchedBytes).toBe(bytes.reduce((sum, length) => sum + length, 0));
    expect(verbatimBytes).toBe(bytes[0]);
    stage.held.add('sends');
    await append(stage, 'single 2.7');
    await process.result(0, { type: 'duplicate' });
    expect(process.counters).toMatchObject({ duplicates: { restart: 1 }, verbatimEntries: 1 });
  });
});
