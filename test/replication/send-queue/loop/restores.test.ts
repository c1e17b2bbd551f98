import { formatSourcePosition } from 'isthmus/dedup-keys';
import { describe, expect, it } from 'vitest';
import { HALVES, never, newStage, numbers } from './stage.js';

/** With this option, only the mechanism under test can find a restore. */
const NO_IDLE_CHECK = { checkEveryMs: 3_600_000 };

type Stage = ReturnType<typeof newStage>;
const positionIn = ({ east }: Stage, index: number, segmentId = 0) =>
  formatSourcePosition(east.log(segmentId)[index]?.position ?? { ledgerId: 0n, entryId: 0n });

describe('a restored destination', () => {
  it('gets its lost copies before the next copy, and the report names them', async () => {
    const stage = newStage();
    stage.start(NO_IDLE_CHECK);
    await stage.copy('0');
    const restore = stage.west.backUp();
    await stage.copy('1');
    await stage.copy('2');
    restore();
    await stage.copy('3');
    expect(stage.west.values()).toEqual(numbers(4));
    const span = { after: positionIn(stage, 0), upTo: positionIn(stage, 2) };
    expect(stage.reports).toMatchObject([{ code: 'restored', segmentId: 0, ...span }]);
  });

  it('is healed on an idle topic, under a running loop', async () => {
    const stage = newStage();
    stage.start();
    const restore = stage.west.backUp();
    await stage.copy('0');
    restore();
    await stage.pass(11_000);
    expect([stage.west.values(), stage.codes()]).toEqual([['0'], ['restored']]);
  });

  it('is healed by a new process, which finds the evidence beside the cursor', async () => {
    const stage = newStage();
    const first = stage.start();
    const restore = stage.west.backUp();
    await stage.copy('0');
    first.stop();
    restore();
    stage.start(NO_IDLE_CHECK);
    await stage.pass(1_000);
    expect([stage.west.values(), stage.codes()]).toEqual([['0'], ['restored']]);
  });

  it('is healed if the loop has only seen the lost copies in a view, and never sent them', async () => {
    const stage = newStage();
    const restore = stage.west.backUp();
    const first = stage.start();
    await stage.copy('0');
    first.stop();
    stage.east.rows.progress.clear();
    stage.start();
    await stage.pass(1_000);
    restore();
    await stage.pass(11_000);
    expect(stage.west.values()).toEqual(['0']);
  });

  it('refuses the first offer after a view that the restore has outdated', async () => {
    const stage = newStage();
    const first = stage.start();
    await stage.copy('0');
    const restore = stage.west.backUp();
    await stage.copy('1');
    first.stop();
    stage.start(NO_IDLE_CHECK);
    await stage.pass(1_000);
    restore();
    await stage.copy('2');
    expect(stage.west.values()).toEqual(numbers(3));
  });

  it('refuses a copy for a segment whose id now belongs to a segment with other keys', async () => {
    const stage = newStage();
    const restore = stage.west.backUp();
    stage.west.reshape(HALVES);
    stage.start(NO_IDLE_CHECK);
    await stage.pass(1_000);
    restore();
    stage.west.reshape([0x4000]);
    await stage.copy('0');
    expect([stage.west.values(), stage.codes()]).toEqual([['0'], []]);
  });

  it.each([
    ['a parent', [HALVES]],
    ['a grandparent, although the parent has no copy', [HALVES, []]],
  ])('gets the lost copies of %s before the first copy of a child', async (_, shapes) => {
    const stage = newStage();
    stage.checksAncestors = false;
    stage.start(NO_IDLE_CHECK);
    const restore = stage.west.backUp();
    await stage.copy('0');
    for (const shape of shapes) stage.east.reshape(shape);
    await stage.pass(1_000);
    restore();
    await stage.copy('1');
    expect([stage.west.values(), stage.codes()]).toEqual([['0', '1'], ['restored']]);
  });

  it('gets nothing from the dropped queue of a child, while the parent is sent again', async () => {
    const stage = newStage();
    stage.checksAncestors = false;
    stage.start();
    const restore = stage.west.backUp();
    await stage.copy('0');
    stage.east.reshape([], 2);
    await stage.pass(1_000);

    // The check before the first copy is answered before the restore, but its response arrives after the idle check.
    stage.faults.describe = async (request) => {
      stage.faults = {};
      const view = await stage.real.describe(request);
      await stage.time.wait(12_000);
      return view;
    };
    await stage.copy('1');
    restore();
    stage.faults.read = (segment, ...rest) => (segment.segmentId === 0 ? never() : stage.real.read(segment, ...rest));
    await stage.pass(20_000);
    expect(stage.west.values()).toEqual([]);
  });

  it('gets the copies of a parent even if the first copy of its sealed child has crossed the restore', async () => {
    const stage = newStage();
    stage.checksAncestors = false;
    stage.start(NO_IDLE_CHECK);
    const restore = stage.west.backUp();
    await stage.copy('0');
    stage.east.reshape(HALVES);
    await stage.pass(1_000);
    stage.faults.store = (request) => {
      stage.faults = {};
      restore();
      return stage.real.store(request);
    };
    stage.east.produce(['anna'], '1');
    stage.east.reshape([0x4000, 0x8000]);
    await stage.pass(2_000);
    expect(stage.west.values().sort()).toEqual(['0', '1']);
  });

  it('is healed on an idle topic while the only child of the segment waits for another parent', async () => {
    const stage = newStage(HALVES);
    stage.faults.read = (segment, ...rest) => (segment.segmentId === 1 ? never() : stage.real.read(segment, ...rest));
    stage.start();
    const restore = stage.west.backUp();
    await stage.copy('0');
    stage.east.reshape([]);
    await stage.pass(1_000);
    restore();
    await stage.pass(11_000);
    expect(stage.west.values()).toEqual(['0']);
  });

  it('gets the rest of a batch of which its backup has only one part', async () => {
    const stage = newStage([], [], 4);
    const keys = numbers(20);
    let restore = () => {};
    stage.faults.store = async (request) => {
      stage.faults = {};
      await stage.real.store({ ...request, copies: request.copies.slice(0, 1) });
      restore = stage.west.backUp();
      return stage.real.store(request);
    };
    stage.start();
    await stage.copy('0', keys);
    restore();
    await stage.pass(11_000);
    expect(
      stage.west
        .messages()
        .map(({ key }) => Number(key))
        .sort((a, b) => a - b),
    ).toEqual(keys.map(Number));
  });

  it('costs only the reads of the batches after its backup, and none of older segments', async () => {
    const stage = newStage();
    stage.start();
    for (const shape of [HALVES, [], HALVES, []]) {
      await stage.copy('old');
      stage.east.reshape(shape);
    }
    for (let i = 0; i < 1_000; i++) stage.east.produce(['anna'], 'old');
    await stage.pass(1_000);
    const restore = stage.west.backUp();
    await stage.copy('lost');
    restore();
    const read: number[] = [];
    stage.faults.read = async (segment, ...rest) => {
      const batches = await stage.real.read(segment, ...rest);
      read.push(...batches.map(() => segment.segmentId));
      return batches;
    };
    await stage.pass(11_000);
    expect(stage.west.values()).toEqual(stage.east.values());
    expect(new Set(read)).toEqual(new Set([6]));
    expect(read.length).toBeLessThan(10);
  });
});

describe('a destination that has lost what the source has deleted', () => {
  it.each(['a running loop', 'a new process'])(
    'is reported by %s, once, and the other copies are healed',
    async (who) => {
      const stage = newStage();
      let loop = stage.start();
      const restore = stage.west.backUp();
      await stage.copy('pruned');
      stage.east.reshape([], 2);
      await stage.copy('kept');
      expect(loop.isDrained(stage.east.segment(0))).toBe(true);
      stage.east.prune(0);
      await stage.pass(1_000);
      restore();
      if (who === 'a new process') {
        loop.stop();
        loop = stage.start();
      }
      await stage.pass(40_000);
      expect([stage.west.values(), stage.codes()]).toEqual([['kept'], ['trimmed', 'restored']]);
      expect(stage.reports[0]?.message).toMatch(
        /copies of pulsar.repl.east.0@1000 .* The source has pruned that segment/,
      );
      expect(loop.status().isCaughtUp).toBe(true);
    },
  );

  it.each([
    ['before its first copy', 0],
    ['after its first copy', 1],
  ])('is reported for the deleted batches of an active segment, with a backup from %s', async (_, kept) => {
    const stage = newStage();
    stage.start();
    for (let i = 0; i < kept; i++) await stage.copy('kept');
    const restore = stage.west.backUp();
    await stage.copy('deleted');
    await stage.copy('healed');
    stage.east.log(0).splice(0, kept + 1);
    restore();
    await stage.pass(11_000);
    expect([stage.west.values().slice(kept), stage.codes()]).toEqual([['healed'], ['restored', 'trimmed']]);
  });

  it.each([
    ['a running loop, which knows the first lost copy', []],
    ['a new process, as a doubt', [expect.stringContaining('Some messages can be missing')]],
  ])('is judged after a pause that is longer than the retention by %s', async (who, trimmed) => {
    const stage = newStage();
    const loop = stage.start();
    await stage.copy('old');
    stage.east.log(0).shift();
    const restore = stage.west.backUp();
    for (const value of ['0', '1']) await stage.copy(value);
    restore();
    if (who.startsWith('a new process')) {
      loop.stop();
      stage.start();
    }
    await stage.pass(11_000);
    expect(stage.west.values()).toEqual(['old', '0', '1']);
    expect(stage.reports.filter(({ code }) => code === 'trimmed').map(({ message }) => message)).toEqual(trimmed);
  });

  it('is reported by a new process if the source has deleted the first batch, and the backup has no copy', async () => {
    const stage = newStage();
    const loop = stage.start();
    const restore = stage.west.backUp();
    for (const value of ['deleted', 'healed']) await stage.copy(value);
    loop.stop();
    stage.east.log(0).shift();
    restore();
    stage.start();
    await stage.pass(1_000);
    expect([stage.west.values(), stage.codes()]).toEqual([['healed'], ['restored', 'trimmed']]);
  });

  it('is not reported if its backup has all that the source has pruned and deleted', async () => {
    const stage = newStage();
    stage.start();
    await stage.copy('0');
    stage.east.reshape([], 2);
    await stage.copy('1');
    await stage.copy('2');
    stage.east.prune(0);
    stage.east.log(1).shift();
    const restore = stage.west.backUp();
    await stage.copy('3');
    restore();
    await stage.pass(11_000);
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(4), ['restored']]);
  });
});

describe('a restored source', () => {
  it('has its new batches copied, and is reported under traffic', async () => {
    const stage = newStage();
    stage.start(NO_IDLE_CHECK);
    await stage.copy('0');
    const restore = stage.east.backUp();
    await stage.copy('lost');
    const upTo = positionIn(stage, 1);
    restore();
    for (const value of ['1', '2']) await stage.copy(value);
    expect(stage.west.values()).toEqual(['0', 'lost', '1', '2']);
    expect(stage.reports).toMatchObject([{ code: 'sourceRestored', segmentId: 0, upTo }]);
  });

  it.each([
    ['a running loop', 1],
    ['a running loop', 0],
    ['a new process', 1],
    ['a new process', 0],
  ])('is reported once on an idle topic by %s, with %i batches in the backup', async (who, kept) => {
    const stage = newStage();
    const loop = stage.start();
    for (let i = 0; i < kept; i++) await stage.copy('kept');
    const restore = stage.east.backUp();
    await stage.copy('lost');
    restore();
    if (who === 'a new process') {
      loop.stop();
      stage.start();
    }
    await stage.pass(60_000);
    expect(stage.codes()).toEqual(['sourceRestored']);
  });

  it.each([
    ['is active again', false],
    ['is sealed again', true],
  ])('has the new batches of a drained segment copied, if that segment %s', async (_, isSealedAgain) => {
    const stage = newStage();
    const loop = stage.start(NO_IDLE_CHECK);
    await stage.copy('0');
    const restore = stage.east.backUp();
    stage.east.reshape(HALVES);
    await stage.pass(1_000);
    const firstSeal = stage.east.segment(0);
    restore();
    stage.east.produce(['anna'], '1');
    // The new children get other ids, so only the time of the seal shows the restore.
    stage.east.rows.layout = { ...stage.east.rows.layout, nextSegmentId: 10 };
    if (isSealedAgain) stage.east.reshape(HALVES);
    expect([loop.isDrained(firstSeal), loop.isDrained(stage.east.segment(0))]).toEqual([true, false]);
    await stage.copy('2');
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(3), ['sourceRestored']]);
  });

  it('has a segment read again that is stored as drained under an earlier seal', async () => {
    const stage = newStage();
    const loop = stage.start();
    const restore = stage.east.backUp();
    stage.east.reshape(HALVES);
    await stage.pass(1_000);
    loop.stop();
    // This host keeps the progress in another store.
    const { progress } = stage.east.rows;
    restore();
    stage.east.rows = { ...stage.east.rows, progress };
    stage.east.produce(['anna'], '0');
    stage.east.reshape(HALVES);
    stage.start();
    await stage.pass(1_000);
    expect(stage.west.values()).toEqual(['0']);
  });

  it('has no batch sent under the name of a lost segment with the same id', async () => {
    const stage = newStage();
    stage.start(NO_IDLE_CHECK);
    const restore = stage.east.backUp();
    stage.east.reshape(HALVES);
    await stage.pass(1_000);
    // The restore falls between a read of the layout and a read of the segment.
    stage.faults.read = (segment, ...rest) => {
      stage.faults = {};
      restore();
      stage.east.reshape(HALVES);
      stage.east.produce(['anna', 'dan'], '0');
      return stage.real.read(segment, ...rest);
    };
    await stage.pass(1_000);
    expect([stage.west.values('anna'), stage.west.values('dan')]).toEqual([['0'], ['0']]);
  });

  it('does not give a new segment the stored cursor of a lost segment with the same id', async () => {
    const stage = newStage();
    stage.east.produce(['anna'], '0');
    stage.east.rows.progress.set('0 west', { producer: 'pulsar.repl.east.0@1', cursor: '9999:9' } as object);
    stage.start();
    await stage.pass(1_000);
    expect(stage.west.values()).toEqual(['0']);
  });

  it('is reported if it goes back to before a split whose parent is pruned', async () => {
    const stage = newStage();
    stage.start();
    const restore = stage.east.backUp();
    stage.east.reshape(HALVES);
    await stage.copy('lost');
    stage.east.prune(0);
    await stage.pass(1_000);
    restore();
    await stage.copy('0');
    expect([stage.west.values(), stage.codes()]).toEqual([['lost', '0'], ['sourceRestored']]);
  });

  it('is noticed without a poll when the host wakes a drained segment', async () => {
    const stage = newStage();
    const restore = stage.east.backUp();
    stage.east.reshape(HALVES);
    const loop = stage.start({ pollMs: 60_000 });
    await stage.pass(1_000);
    restore();
    stage.east.produce(['anna'], '0');
    loop.wake(0);
    await stage.pass(0);
    expect(stage.west.values()).toEqual(['0']);
  });

  it('heals the destination from a pruned segment that it brings back', async () => {
    const stage = newStage();
    stage.start();
    const restoreWest = stage.west.backUp();
    await stage.copy('0');
    stage.east.reshape(HALVES);
    await stage.pass(1_000);
    const restoreEast = stage.east.backUp();
    stage.east.prune(0);
    await stage.pass(1_000);
    restoreEast();
    restoreWest();
    await stage.copy('1');
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(2), ['sourceRestored', 'restored']]);
  });

  it.each(['a running loop', 'a new process'])('whose positions return is reported by %s', async (who) => {
    const stage = newStage();
    stage.east.hasTimeInPositions = false;
    const loop = stage.start();
    await stage.copy('0');
    const restore = stage.east.backUp();
    for (const value of ['lost', 'lost']) await stage.copy(value);
    restore();
    if (who === 'a new process') {
      loop.stop();
      stage.start();
    }
    await stage.pass(11_000);
    await stage.copy('dropped');
    await stage.pass(30_000);
    expect(stage.reports).toMatchObject([
      { code: 'sourceRestored' },
      { code: 'reusedPositions', after: '0:0', upTo: '0:2' },
    ]);
  });

  it.each([
    ['other keys', ['carla'], 10],
    ['another size', ['anna'], 11],
  ])(
    'is reported if a batch with %s has the position of the last lost one before any check',
    async (_, keys, bytes) => {
      const stage = newStage();
      stage.east.hasTimeInPositions = false;
      stage.start();
      await stage.copy('0');
      const restore = stage.east.backUp();
      for (const value of ['lost', 'lost']) await stage.copy(value);
      restore();
      for (const value of ['dropped', 'dropped', '1']) stage.east.produce(keys, value, bytes);
      await stage.pass(30_000);
      expect(stage.west.messages().map(({ value }) => value)).toEqual(['0', 'lost', 'lost', '1']);
      expect(stage.reports).toMatchObject([{ code: 'reusedPositions', after: '0:0', upTo: '0:2' }]);
    },
  );

  it('is reported if its clock was set back twice, and the new batch looks like the lost one', async () => {
    const stage = newStage();
    stage.start();
    for (const skewMs of [7_200_000, 3_600_000, 60]) {
      stage.east.skewMs = skewMs;
      await stage.copy('kept');
    }
    const restore = stage.east.backUp();
    await stage.copy('lost');
    const upTo = positionIn(stage, 3);
    restore();
    await stage.copy('new');
    await stage.pass(30_000);
    expect(stage.reports[0]).toMatchObject({ code: 'sourceRestored', upTo });
  });

  it('is reported again if a second restore goes back further before a new batch is copied', async () => {
    const stage = newStage();
    stage.start();
    const restores: (() => void)[] = [];
    for (const value of numbers(3)) {
      restores.unshift(stage.east.backUp());
      await stage.copy(value);
    }
    const [first, second, upTo] = [0, 1, 2].map((index) => positionIn(stage, index));
    for (const restore of restores.slice(0, 2)) {
      restore();
      await stage.pass(30_000);
    }
    expect(stage.reports).toMatchObject([
      { code: 'sourceRestored', after: second, upTo },
      { code: 'sourceRestored', after: first, upTo },
    ]);
  });

  it('is reported with a plain list if its reads are slower than the next save of the progress', async () => {
    const stage = newStage();
    stage.start();
    await stage.copy('0');
    const restore = stage.east.backUp();
    stage.east.produce(['anna'], 'lost');
    await stage.pass(500);
    const upTo = positionIn(stage, 1);
    restore();
    stage.faults.read = async (...input) => {
      await stage.time.wait(1_500);
      return stage.real.read(...input);
    };
    await stage.pass(30_000);
    expect(stage.reports).toMatchObject([{ code: 'sourceRestored', upTo }]);
  });

  it('is reported with its range if it has undone a seal, and the cursor of a lost batch is stored afterwards', async () => {
    const stage = newStage(HALVES);
    stage.start();
    await stage.copy('0');
    const restore = stage.east.backUp();
    stage.east.reshape([0x8000, 0xc000]);
    await stage.pass(3_000);
    stage.east.produce(['anna'], 'lost');
    await stage.pass(1_200);
    stage.east.produce(['anna'], 'lost too');
    await stage.pass(200);
    const upTo = positionIn(stage, 2);
    restore();
    const progress = stage.east.rows.progress.get('0 west');
    stage.east.rows.progress.set('0 west', { ...progress, cursor: upTo });
    await stage.pass(30_000);
    expect(stage.reports).toMatchObject([{ code: 'sourceRestored' }, { code: 'sourceRestored', segmentId: 0, upTo }]);
  });

  it('has its progress stored again although the search for its lost batch hangs', async () => {
    const stage = newStage();
    stage.start();
    await stage.copy('0');
    const restore = stage.east.backUp();
    await stage.copy('lost');
    restore();
    stage.faults.read = (...input) => (input[2] === 1 ? never() : stage.real.read(...input));
    await stage.copy('1');
    await stage.pass(10_000);
    expect(stage.east.rows.progress.get('0 west')?.cursor).toBe(positionIn(stage, 1));
  });

  it('takes a deleted batch that a second restore brings back for no new one', async () => {
    const stage = newStage();
    stage.namesDeletions = true;
    stage.faults.saveProgress = never;
    stage.start();
    await stage.copy('0');
    const beforeDeletion = stage.east.backUp();
    stage.east.delete(0, () => true);
    const afterDeletion = stage.east.backUp();
    await stage.copy('lost');
    for (const restore of [afterDeletion, beforeDeletion]) {
      restore();
      await stage.pass(30_000);
    }
    expect(stage.codes().filter((code) => code !== 'callOverdue')).toEqual(['sourceRestored']);
  });

  it('is reported without a lower end if the stored cursor is that of a lost batch', async () => {
    const stage = newStage();
    const loop = stage.start();
    await stage.copy('0');
    const restore = stage.east.backUp();
    await stage.copy('lost');
    const progress = new Map(stage.east.rows.progress);
    await stage.copy('lost too');
    const upTo = positionIn(stage, 2);
    loop.stop();
    restore();
    stage.east.rows = { ...stage.east.rows, progress };
    stage.start();
    await stage.pass(1_000);
    expect(stage.reports).toMatchObject([{ code: 'sourceRestored', after: undefined, upTo }]);
  });

  it('is reported if the copy of a lost batch arrives after its segment is drained', async () => {
    const stage = newStage();
    const first = stage.start();
    await stage.copy('0');
    const restore = stage.east.backUp();
    const late: Parameters<typeof stage.real.store>[0][] = [];
    stage.faults.store = (request) => {
      late.push(request);
      return never();
    };
    await stage.copy('lost');
    const upTo = positionIn(stage, 1);
    first.stop();
    restore();
    stage.faults = {};
    stage.east.reshape(HALVES);
    stage.start({ maxReplicaLagMs: undefined });
    await stage.pass(3_000);
    for (const request of late) await stage.real.store(request);
    await stage.pass(30_000);
    expect(stage.reports).toMatchObject([{ code: 'sourceRestored', after: undefined, upTo }]);
  });

  describe('whose lost batch arrives with a late request, after a restart with a clock that is behind', () => {
    async function dropBatch() {
      const stage = newStage();
      const first = stage.start();
      await stage.copy('0');
      await stage.pass(3_000);
      const restore = stage.east.backUp();
      let deliver = async (): Promise<unknown> => undefined;
      stage.faults.store = (request) => {
        deliver = () => stage.real.store(request);
        return never();
      };
      await stage.copy('lost');
      const upTo = positionIn(stage, 1);
      first.stop();
      restore();
      stage.faults = {};
      stage.east.skewMs = -5_000;
      stage.start();
      await stage.pass(1_000);
      await deliver();
      await stage.copy('dropped');
      return { stage, upTo };
    }

    it('is reported by the next check', async () => {
      const { stage, upTo } = await dropBatch();
      await stage.pass(30_000);
      expect(stage.west.values()).toEqual(['0', 'lost']);
      expect(stage.reports).toMatchObject([{ code: 'sourceRestored', after: undefined, upTo }]);
    });

    // The loop has then seen one answer "duplicate" and a window at its own last copy, just as beside a second loop.
    it('is not reported if a later copy precedes that check, which is a known fault', async () => {
      const { stage } = await dropBatch();
      await stage.pass(2_000);
      await stage.copy('1');
      await stage.pass(30_000);
      expect([stage.west.values(), stage.reports]).toEqual([['0', 'lost', '1'], []]);
    });
  });

  describe('that has lost a copy from another cluster last, and whose clock is behind', () => {
    /** The stored cursor is that of the lost copy, because the loop saves it after the failover. */
    async function failOver(namesDeletions: boolean, lost: readonly string[]) {
      const stage = newStage();
      const { east } = stage;
      stage.namesDeletions = namesDeletions;
      const loop = stage.start();
      await stage.copy('0');
      const restore = east.backUp();
      for (const value of lost) await stage.copy(value);
      east.append(0, [{ key: 'anna', value: 'copy', origin: 'north' }]);
      await stage.pass(1_500);
      const { progress } = east.rows;
      restore();
      east.rows = { ...east.rows, progress };
      east.skewMs = -2_000;
      const positions = east.everWritten.map(({ position }) => formatSourcePosition(position));
      return { stage, loop, positions };
    }

    it.each([
      ['a running loop', 'with deletedUpTo', 0],
      ['a running loop', 'with deletedUpTo', 11_000],
      ['a running loop', 'with a plain list', 0],
      ['a new process', 'with deletedUpTo', 0],
      ['a new process', 'with a plain list', 11_000],
    ])('is reported once by %s, %s, for a new batch after %i ms', async (who, host, afterMs) => {
      const { stage, loop, positions } = await failOver(host === 'with deletedUpTo', []);
      if (who === 'a new process') {
        loop.stop();
        stage.start();
      }
      if (afterMs > 0) await stage.pass(afterMs);
      expect(stage.reports).toEqual([]);
      stage.east.skewMs -= afterMs;
      await stage.copy('dropped');
      await stage.pass(30_000);
      expect(stage.west.values()).toEqual(['0']);
      expect(stage.reports).toMatchObject([{ code: 'reusedPositions', after: positions[0], upTo: positions[1] }]);
    });

    it('is reported if it has also lost a batch of its own before that copy', async () => {
      const { stage, positions } = await failOver(true, ['lost']);
      stage.east.skewMs = -3_500;
      await stage.copy('dropped');
      await stage.pass(30_000);
      expect(stage.reports).toMatchObject([{ code: 'sourceRestored', after: undefined, upTo: positions[1] }]);
    });
  });
});

describe('a healthy cluster', () => {
  it.each([
    ['after its copy', {}],
    ['during an outage', { store: never }],
  ])('draws no report if its last batch shrinks %s', async (_, faults) => {
    const stage = newStage();
    stage.faults = faults;
    stage.start();
    await stage.copy('0');
    await stage.pass(3_000);
    const shrunk = stage.east.log(0).map((batch) => ({ ...batch, data: [] }));
    stage.east.rows.logs.set(0, shrunk);
    await stage.pass(30_000);
    expect(stage.reports).toEqual([]);
  });

  it('draws no report if only its first read of a batch has a stamp', async () => {
    const stage = newStage();
    stage.faults.read = async (...input) => {
      const batches = await stage.real.read(...input);
      return input[2] > 1 ? batches : batches.map((batch) => ({ ...batch, stamp: undefined }));
    };
    stage.start();
    for (const value of numbers(3)) await stage.copy(value);
    expect([stage.west.values(), stage.reports]).toEqual([numbers(3), []]);
  });

  it('draws no report if a view arrives after later copies were confirmed', async () => {
    const stage = newStage();
    stage.start();
    await stage.copy('0');
    stage.faults.describe = async (request) => {
      const view = await stage.real.describe(request);
      await stage.time.wait(5_000);
      return view;
    };
    for (let i = 1; i < 20; i++) {
      await stage.copy(`${i}`);
      expect(stage.west.values(), 'no copy waits for a second view').toEqual(numbers(i + 1));
    }
    expect(stage.codes()).toEqual([]);
  });

  it('draws no report if one view misses the windows of a segment that is pruned meanwhile', async () => {
    const stage = newStage();
    const loop = stage.start();
    await stage.copy('0');
    loop.stop();
    stage.faults.describe = async (request) => {
      stage.faults = {};
      return (await stage.real.describe(request)).map((segment) => ({ ...segment, windows: [] }));
    };
    stage.start();
    await stage.copy('1');
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(2), []]);
  });

  it('draws no report if a slow response has an older layout than a later response', async () => {
    const stage = newStage();
    stage.start();
    await stage.copy('0');
    stage.faults.layout = async () => {
      stage.faults = {};
      const { layout } = stage.east.rows;
      await stage.time.wait(5_000);
      return layout;
    };
    await stage.pass(200);
    stage.east.reshape(HALVES);
    await stage.copy('1');
    expect(stage.west.values()).toEqual(numbers(2));
    await stage.pass(10_000);
    expect(stage.codes()).toEqual([]);
  });

  it('draws no report if the source deletes each batch as soon as it is confirmed', async () => {
    const stage = newStage();
    const loop = stage.start();
    for (let i = 0; i < 100; i++) {
      stage.east.produce(['anna'], `${i}`);
      await stage.pass(200);
      expect(loop.status().isCaughtUp).toBe(true);
      // The last batch is deleted too, but the next position must rise.
      const log = stage.east.log(0);
      log.splice(0, log.length);
    }
    await stage.pass(30_000);
    expect([stage.west.values(), stage.codes()]).toEqual([numbers(100), []]);
  });

  it('draws no report if the destination deletes the windows of a pruned segment whose keys have had later copies', async () => {
    const stage = newStage();
    stage.start();
    await stage.copy('0');
    stage.east.reshape([], 2);
    await stage.copy('1');
    stage.east.prune(0);
    await stage.pass(1_000);
    expect(stage.west.rows.windows.delete('0 pulsar.repl.east.0@1000')).toBe(true);
    await stage.pass(30_000);
    expect(stage.codes()).toEqual([]);
  });

  it('draws no report if the read of a segment fails because another process has pruned it', async () => {
    const stage = newStage();
    stage.east.reshape(HALVES);
    stage.faults.read = async (...args) => {
      stage.faults = {};
      await stage.time.wait(2_000);
      return stage.real.read(...args);
    };
    stage.start();
    await stage.pass(0);
    const other = stage.start();
    await stage.pass(1_900);
    expect(other.isDrained(stage.east.segment(0))).toBe(true);
    other.stop();
    stage.east.prune(0);
    await stage.copy('0');
    expect([stage.west.values(), stage.codes()]).toEqual([['0'], []]);
  });
});

it('a copy that both clusters have lost in their failovers is only a possible loss by deletion', async () => {
  const stage = newStage();
  const restoreBoth = [stage.east.backUp(), stage.west.backUp()];
  stage.start({ maxReplicaLagMs: undefined });
  await stage.copy('0');
  restoreBoth[0]?.();
  await stage.pass(15_000);
  restoreBoth[1]?.();
  await stage.pass(15_000);
  const losses = stage.reports.filter(({ code }) => code === 'trimmed');
  expect(losses.map(({ message }) => message)).toEqual([expect.stringContaining('can be missing')]);
});
