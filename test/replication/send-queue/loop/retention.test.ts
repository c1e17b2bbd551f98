import { formatSourcePosition, parseSourcePosition } from 'isthmus/dedup-keys';
import type { StoredProgress, TopicReplication } from 'isthmus/send-queue';
import { describe, expect, it } from 'vitest';
import { isUpTo } from './course-host.js';
import { HALVES, never, newStage, numbers, type Options, type Ports } from './stage.js';

type Stage = ReturnType<typeof newStage>;

const DEFAULT_LAG: Options = { maxReplicaLagMs: undefined, pollMs: 500 };
const down = () => Promise.reject(new Error('down'));
const DOWN: Partial<Ports> = { describe: down, store: down };
const HOSTS = [
  ['with deletedUpTo', true],
  ['with a plain list', false],
] as const;

function stageOf(namesDeletions: boolean, west: readonly number[] = []): Stage {
  const stage = newStage([], west);
  stage.namesDeletions = namesDeletions;
  return stage;
}

const told = ({ reports }: Stage) => reports.filter(({ code }) => code !== 'callFailed');
const positionOf = ({ east }: Stage, value: string) =>
  east.everWritten.find(({ data }) => data[0]?.value === value)?.position;

function textOf(stage: Stage, value: string): string | undefined {
  const position = positionOf(stage, value);
  return position && formatSourcePosition(position);
}

/** The values of east that lie in a range of the report `trimmed`. */
function reportedValues(stage: Stage): string[] {
  const parse = (text: string | undefined) => (text === undefined ? undefined : parseSourcePosition(text));
  const ranges = told(stage).map(({ after, upTo }) => [parse(after), parse(upTo)] as const);
  const reported = stage.east.everWritten.filter(({ position }) => {
    return ranges.some(([after, upTo]) => !isUpTo(position, after) && (upTo === undefined || isUpTo(position, upTo)));
  });
  return reported.flatMap(({ data }) => data.map(({ value }) => value));
}

function deleteReleased({ east }: Stage, loop: TopicReplication, segmentId = 0): number {
  const released = loop.deletableUpTo(segmentId);
  return east.delete(segmentId, ({ position }) => isUpTo(position, released)).length;
}

describe('a source that keeps its batches for a minute', () => {
  async function outage(namesDeletions: boolean, seconds: number, restarts: boolean) {
    const stage = stageOf(namesDeletions);
    const options = { ...DEFAULT_LAG, maxBytesInFlight: 200_000 };
    let loop = stage.start(options);
    await stage.copy('first');
    for (let second = 0; second < seconds + 20; second++) {
      stage.faults = second < seconds ? DOWN : {};
      if (restarts && second === 2) {
        loop.stop();
        loop = stage.start(options);
      }
      for (const i of numbers(5)) stage.east.produce(['anna'], `${second}/${i}`, 10_000);
      await stage.pass(1_000);
      stage.east.delete(0, ({ position }) => position.ledgerId <= stage.time.nowMs - 60_000);
    }
    const arrived = stage.west.values();
    const lost = stage.east.everWritten
      .flatMap(({ data }) => data.map(({ value }) => value))
      .filter((one) => !arrived.includes(one));
    expect(loop.status().isCaughtUp).toBe(true);
    return { stage, lost };
  }

  it.each([
    ['with deletedUpTo', true, false],
    ['with deletedUpTo, across a restart', true, true],
    ['with a plain list', false, false],
    ['with a plain list, across a restart', false, true],
  ])('gets a report of just the batches that a longer outage loses, %s', async (_, namesDeletions, restarts) => {
    const { stage, lost } = await outage(namesDeletions, 120, restarts);
    expect(lost.length).toBeGreaterThan(250);
    expect(reportedValues(stage)).toEqual(lost);
    for (const { code, segmentId, message } of told(stage)) {
      expect([code, segmentId]).toEqual(['trimmed', 0]);
      expect(message).toMatch(namesDeletions ? 'Some messages are missing' : /can be missing.*deletedUpTo/);
    }
  });

  it.each(HOSTS)('gets no report after a shorter outage with a restart, %s', async (_, namesDeletions) => {
    const { stage, lost } = await outage(namesDeletions, 30, true);
    expect([lost, told(stage)]).toEqual([[], []]);
  });
});

describe('a deletion before the copy', () => {
  it.each(HOSTS)('is reported if it happens while no loop runs, %s', async (_, namesDeletions) => {
    const stage = stageOf(namesDeletions);
    const first = stage.start(DEFAULT_LAG);
    await stage.copy('copied');
    first.stop();
    for (const value of numbers(5)) await stage.copy(value);
    stage.east.delete(0, (_, index) => index < 4);
    stage.start(DEFAULT_LAG);
    await stage.pass(30_000);
    expect([stage.west.values(), stage.codes()]).toEqual([['copied', '3', '4'], ['trimmed']]);
    expect(reportedValues(stage)).toEqual(numbers(3));
  });

  it('is reported with a plain list if only an earlier process has read the batch', async () => {
    const stage = stageOf(false);
    const first = stage.start(DEFAULT_LAG);
    await stage.copy('released');
    await stage.pass(90_000);
    stage.faults = DOWN;
    await stage.copy('0');
    await stage.pass(10_000);
    first.stop();
    await stage.copy('1');
    stage.east.delete(0, (_, index) => index < 2);
    stage.faults = {};
    stage.start(DEFAULT_LAG);
    await stage.pass(1_000);
    expect([stage.west.values(), reportedValues(stage)]).toEqual([['released', '1'], ['0']]);
  });

  it.each([
    ['after a restart', 0, 0],
    ['after a restart, behind copies', 0, 5],
    ['in a child that waits for its parent', 1, 0],
  ])('is reported with a plain list if a quiet topic gets writes in an outage, %s', async (_, segmentId, copies) => {
    const stage = stageOf(false);
    const first = stage.start(DEFAULT_LAG);
    await stage.copy('released');
    await stage.pass(90_000);
    stage.faults = DOWN;
    if (segmentId === 0) {
      first.stop();
      stage.start(DEFAULT_LAG);
    } else {
      stage.east.reshape(HALVES);
    }
    for (const value of numbers(copies)) stage.east.append(segmentId, [{ key: 'anna', value, origin: 'west' }]);
    for (const value of ['lost', 'lost too', 'kept']) await stage.copy(value);
    await stage.pass(30_000);
    stage.east.delete(segmentId, ({ data }) => data[0]?.value !== 'kept');
    stage.faults = {};
    await stage.pass(10_000);
    expect(stage.west.values()).toEqual(['released', 'kept']);
    expect(told(stage)).toMatchObject([{ code: 'trimmed', segmentId }]);
    expect(reportedValues(stage).slice(-2)).toEqual(['lost', 'lost too']);
  });

  it('is reported once if it leaves the segment empty, also by two processes', async () => {
    const stage = stageOf(true);
    stage.east.produce(['anna'], '0');
    stage.east.delete(0, () => true);
    for (let i = 0; i < 2; i++) {
      const loop = stage.start();
      await stage.pass(15_000);
      expect(loop.status().isCaughtUp).toBe(true);
      loop.stop();
    }
    expect(stage.reports).toMatchObject([{ code: 'trimmed', after: undefined, upTo: textOf(stage, '0') }]);
  });

  it('is reported before a later batch is sent, so that no crash hides it', async () => {
    const stage = stageOf(true);
    for (const value of numbers(2)) await stage.copy(value);
    stage.east.delete(0, (_, index) => index === 0);
    const told: string[][] = [];
    stage.faults.store = (request) => {
      told.push(stage.codes());
      return stage.real.store(request);
    };
    stage.start();
    await stage.pass(1_000);
    expect(told).toEqual([['trimmed']]);
  });

  it.each(HOSTS)('is reported if a check ends the reader just as it gets its answer, %s', async (_, namesDeletions) => {
    // The two answers race within one moment, so the test tries each distance between them.
    for (let steps = 0; steps < 24; steps++) {
      const stage = stageOf(namesDeletions);
      stage.start({ ...DEFAULT_LAG, checkEveryMs: 5_000 });
      await stage.copy('copied');
      stage.faults.read = down;
      for (const value of ['lost', 'later']) stage.east.produce(['anna'], value);
      stage.east.delete(0, (_, index) => index < 2);
      await stage.pass(1_500);

      // The reader asks twice. Then the check asks, and misses the windows.
      const moment = stage.time.wait(2_500);
      let questions = 0;
      const describe: Ports['describe'] = async (request) => {
        const question = ++questions;
        const view = await stage.real.describe(request);
        if (question !== 2 && question !== 3) return view;
        await moment;
        for (let step = 0; step < (question === 2 ? steps : 8); step++) await Promise.resolve();
        return question === 2 ? view : view.map((segment) => ({ ...segment, windows: [] }));
      };
      stage.faults = { describe };
      await stage.pass(4_000);
      expect([stage.west.values(), reportedValues(stage)], `${steps} steps`).toEqual([['copied', 'later'], ['lost']]);
    }
  });

  it('is reported if a second loop has passed it just before a failover removes its copy', async () => {
    const stage = stageOf(true);
    const restore = stage.west.backUp();
    const slow = stage.start({ pollMs: 600_000 });
    await stage.pass(1_000);
    stage.start();
    await stage.copy('lost');
    stage.east.delete(0, () => true);
    stage.faults.store = (request) => {
      stage.faults = {};
      restore();
      return stage.real.store(request);
    };
    stage.east.produce(['anna'], 'later');
    slow.wake();
    await stage.pass(30_000);
    expect([stage.west.values(), reportedValues(stage)]).toEqual([['later'], ['lost']]);
  });

  it('is reported as a doubt if only one segment of the destination shows a later batch', async () => {
    const stage = stageOf(true, HALVES);
    stage.faults.store = async (request) => {
      await stage.real.store({ ...request, copies: request.copies.filter(({ segmentId }) => segmentId === 0) });
      return never();
    };
    stage.east.produce(['dan'], 'lost');
    stage.east.produce(['anna'], 'stored');
    const first = stage.start();
    await stage.pass(1_000);
    first.stop();
    stage.east.delete(0, () => true);
    stage.faults = {};
    stage.start();
    await stage.pass(1_000);
    expect(stage.reports.map(({ message }) => message)).toEqual([expect.stringContaining('can be missing')]);
    expect(reportedValues(stage)).toContain('lost');
  });

  it('is reported as a doubt if it follows another gap at once, because a second loop can have sent it', async () => {
    const stage = stageOf(true);
    for (const value of numbers(20)) stage.east.produce(['anna'], value);
    // Before each of the first two reads of the reader, retention deletes the batch that is next.
    let gaps = 0;
    stage.faults.read = (segment, after, most, maxBytes) => {
      if (most >= 8 && gaps++ < 2) {
        const next = stage.east.log(0).find(({ position }) => !isUpTo(position, after));
        stage.east.delete(0, ({ position }) => isUpTo(position, next?.position));
      }
      return stage.east.readRetained(segment, after, most, maxBytes);
    };
    stage.start();
    await stage.pass(5_000);
    const verdicts = told(stage).map(({ message }) => /Some messages (are|can be) missing/.exec(message)?.[1]);
    expect(verdicts).toEqual(['are', 'can be']);
  });

  it('is reported exactly if a restore of the destination makes it one', async () => {
    const stage = stageOf(true);
    stage.start();
    await stage.copy('kept');
    const restore = stage.west.backUp();
    for (const value of ['deleted', 'healed']) await stage.copy(value);
    stage.east.delete(0, (_, index) => index < 2);
    restore();
    await stage.pass(11_000);
    expect([stage.west.values(), stage.codes()]).toEqual([
      ['kept', 'healed'],
      ['restored', 'trimmed'],
    ]);
    expect(stage.reports[1]).toMatchObject({ upTo: textOf(stage, 'deleted') });
  });

  it.each([
    [{ batches: [] }, 'the fields of its result is ["batches"]: must be `batches` and `deletedUpTo`'],
    [{ batches: undefined, deletedUpTo: undefined }, '`batches` of its result is undefined'],
    [{ batches: [], deletedUpTo: '7:3' }, 'position'],
  ])('cannot hide behind the result %j', async (result, message) => {
    const stage = newStage();
    stage.faults.read = async () => result as never;
    const loop = stage.start();
    await stage.pass(1_000);
    expect(stage.reports[0]).toMatchObject({ code: 'callFailed', message: expect.stringContaining(message) });
    expect(loop.status().isCaughtUp).toBe(false);
  });
});

describe('a segment that is pruned before it is drained', () => {
  it.each([
    ['a running loop, with its id and its cursor', 'running'],
    ['a new process', 'restarted'],
    ['a process that has never seen the split', 'stopped'],
  ])('is reported once by %s', async (_, state) => {
    const stage = stageOf(true);
    const first = stage.start();
    await stage.copy('copied');
    stage.faults = DOWN;
    if (state === 'stopped') first.stop();
    await stage.copy('lost');
    stage.east.reshape([], 2);
    await stage.copy('later');
    if (state !== 'running') first.stop();
    stage.east.prune(0);
    stage.faults = {};
    const second = state === 'running' ? first : stage.start();
    await stage.pass(20_000);
    second.stop();
    stage.start();
    await stage.pass(1_000);
    expect(stage.west.values()).toEqual(['copied', 'later']);
    const facts = state === 'running' ? { segmentId: 0, after: textOf(stage, 'copied') } : { segmentId: 1 };
    expect(told(stage)).toMatchObject([{ code: 'trimmed', ...facts }]);
  });

  it('is reported by a new process that sees only its child go too', async () => {
    const stage = stageOf(true);
    await stage.copy('lost');
    stage.east.reshape([], 2);
    stage.east.reshape([]);
    stage.east.prune(0);
    stage.faults = DOWN;
    stage.start();
    await stage.pass(1_000);
    stage.east.prune(1);
    stage.faults = {};
    await stage.pass(10_000);
    expect(told(stage)).toMatchObject([
      { segmentId: 1 },
      { segmentId: 2, message: expect.stringContaining('an ancestor') },
    ]);
  });

  it('is not suspected after a failover of the source has removed the progress of its child', async () => {
    const stage = stageOf(true);
    stage.east.reshape([], 2);
    const restore = stage.east.backUp();
    const first = stage.start(DEFAULT_LAG);
    await stage.pass(5_000);
    restore();
    await stage.pass(70_000);
    expect(first.isDrained(stage.east.segment(0))).toBe(true);
    first.stop();
    stage.east.prune(0);
    stage.start();
    await stage.copy('0');
    expect([stage.west.values(), stage.reports]).toEqual([['0'], []]);
  });

  it('is reported again if a failover then removes the copies that it had', async () => {
    const stage = stageOf(true);
    stage.start();
    const restore = stage.west.backUp();
    await stage.copy('copied');
    stage.faults.read = never;
    stage.east.reshape([], 2);
    await stage.pass(1_000);
    stage.east.prune(0);
    await stage.pass(1_000);
    restore();
    await stage.pass(11_000);
    expect(stage.reports.map(({ message }) => message)).toEqual([
      expect.stringContaining('pruned this segment'),
      expect.stringContaining('no longer shows copies of pulsar.repl.east.0@1000'),
    ]);
  });
});

describe('a deletion after the copy', () => {
  it.each(HOSTS)('draws no report if the newest batch goes first, %s', async (_, namesDeletions) => {
    const stage = stageOf(namesDeletions);
    stage.start(DEFAULT_LAG);
    await stage.copy('long-lived');
    for (const afterMs of [0, 5_000, 100_000]) {
      await stage.copy('short-lived');
      await stage.pass(afterMs);
      stage.east.delete(0, (_, index) => index === 1);
      await stage.pass(21_000);
    }
    expect([stage.west.values().length, stage.reports]).toEqual([4, []]);
  });

  it('draws no report from a new process without progress', async () => {
    const stage = stageOf(true);
    const first = stage.start();
    for (const value of numbers(3)) await stage.copy(value);
    first.stop();
    stage.east.delete(0, () => true);
    stage.east.rows.progress.clear();
    stage.start();
    await stage.copy('3');
    expect([stage.west.values(), stage.reports]).toEqual([numbers(4), []]);
  });

  it.each(HOSTS)('draws no report from a second loop that lags, %s', async (_, namesDeletions) => {
    const stage = stageOf(namesDeletions, HALVES);
    let thaw = () => {};
    const frozen = new Promise<void>((resolve) => {
      thaw = resolve;
    });
    stage.faults.store = async (request) => {
      stage.faults = {};
      await frozen;
      return stage.real.store(request);
    };
    stage.start({ ...DEFAULT_LAG, maxBytesInFlight: 1 });
    await stage.copy('0', ['dan']);
    const quick = stage.start(DEFAULT_LAG);
    for (const value of numbers(3)) await stage.copy(value);
    await stage.pass(90_000);
    expect(deleteReleased(stage, quick)).toBe(4);
    quick.stop();
    thaw();
    await stage.copy('3');
    await stage.pass(20_000);
    expect([stage.west.values(), stage.codes().filter((code) => code !== 'callOverdue')]).toEqual([numbers(4), []]);
  });

  it('draws no report from a new process, because a loop that lags keeps the stored cursor', async () => {
    const stage = stageOf(true, HALVES);
    let thaw = () => {};
    stage.faults.store = async (request) => {
      stage.faults = {};
      await new Promise<void>((resolve) => {
        thaw = resolve;
      });
      stage.faults.read = never;
      return stage.real.store(request);
    };
    const slow = stage.start({ ...DEFAULT_LAG, maxBytesInFlight: 1 });
    await stage.copy('0', ['dan']);
    const quick = stage.start(DEFAULT_LAG);
    for (const value of numbers(3)) await stage.copy(value);
    await stage.pass(1_000);
    quick.stop();
    stage.east.delete(0, () => true);
    thaw();
    await stage.pass(2_000);
    slow.stop();
    stage.faults = {};
    stage.start(DEFAULT_LAG);
    await stage.copy('3');
    expect([stage.west.values(), stage.reports]).toEqual([numbers(4), []]);
  });

  it('draws no report if a write of a second loop replaces the progress that has allowed it', async () => {
    const stage = stageOf(true, HALVES);
    const loop = stage.start();
    await stage.copy('0');
    const old = stage.east.rows.progress.get('0 west') as StoredProgress;
    stage.faults.saveProgress = async (segment) => {
      stage.faults = {};
      return stage.real.saveProgress(segment, old);
    };
    stage.east.produce(['anna'], '1');
    for (let tick = 0; tick < 50 && stage.east.log(0).length > 0; tick++) {
      await stage.pass(100);
      deleteReleased(stage, loop);
    }
    loop.stop();
    stage.start();
    await stage.copy('2');
    expect([stage.west.values(), stage.east.log(0).length, stage.reports]).toEqual([numbers(3), 1, []]);
  });

  it('draws no report with a plain list after a failover of the source has removed the record of its release', async () => {
    const stage = stageOf(false);
    const first = stage.start(DEFAULT_LAG);
    await stage.copy('0');
    await stage.pass(50_000);
    const restore = stage.east.backUp();
    await stage.pass(30_000);
    restore();
    expect(deleteReleased(stage, first)).toBe(1);
    await stage.pass(11_000);
    first.stop();
    stage.start(DEFAULT_LAG);
    await stage.copy('1');
    expect([stage.west.values(), stage.reports]).toEqual([numbers(2), []]);
  });

  it('is not allowed while a second loop keeps replacing the stored cursor', async () => {
    const stage = stageOf(false);
    const loop = stage.start();
    await stage.copy('0');
    await stage.pass(2_000);
    const old = stage.east.rows.progress.get('0 west') as StoredProgress;
    stage.faults.saveProgress = (segment) => stage.real.saveProgress(segment, old);
    await stage.copy('1');
    await stage.pass(5_000);
    expect(loop.deletableUpTo(0)).toEqual(positionOf(stage, '0'));
    stage.faults = {};
    await stage.pass(5_000);
    expect(loop.deletableUpTo(0)).toEqual(positionOf(stage, '1'));
  });

  it('keeps the cursor that a second loop has stored while the first was looking for a restore', async () => {
    const stage = stageOf(false);
    stage.start();
    await stage.copy('0');
    const { progress } = stage.east.rows;
    progress.clear();
    stage.faults.read = async (segment, after, maxBatches, maxBytes) => {
      const isSearch = maxBatches === 1;
      if (isSearch) await stage.time.wait(3_000);
      return stage.real.read(segment, after, maxBatches, maxBytes);
    };
    await stage.copy('1');
    const further = { cursor: '9000000:0' };
    progress.set('0 west', further);
    await stage.pass(30_000);
    expect(progress.get('0 west')).toEqual(further);
  });

  it('is no loss with a plain list after a failover that has undone its release and a seal', async () => {
    const stage = newStage(HALVES);
    const loop = stage.start(DEFAULT_LAG);
    await stage.copy('0');
    await stage.pass(50_000);
    const restore = stage.east.backUp();
    stage.east.reshape([0x8000, 0xc000]);
    await stage.pass(30_000);
    restore();
    expect(deleteReleased(stage, loop)).toBe(1);
    await stage.pass(11_000);
    expect([stage.west.values(), stage.codes()]).toEqual([['0'], ['sourceRestored']]);
  });

  it('draws no report with a plain list if a failover takes back both the deletion and its release', async () => {
    const stage = stageOf(false);
    const first = stage.start(DEFAULT_LAG);
    await stage.copy('0');
    await stage.pass(50_000);
    const restore = stage.east.backUp();
    const beforeRelease = new Map(stage.east.rows.progress);
    await stage.pass(30_000);
    expect(deleteReleased(stage, first)).toBe(1);
    first.stop();
    stage.east.rows = { ...stage.east.rows, progress: beforeRelease };
    // The second view is the one that judges the gap.
    let views = 0;
    stage.faults.describe = (request) => {
      if (++views === 2) restore();
      return stage.real.describe(request);
    };
    stage.start(DEFAULT_LAG);
    await stage.pass(11_000);
    expect([stage.east.log(0).length, stage.reports]).toEqual([1, []]);
  });

  it('is no restore with a plain list if a second loop stores progress that still waits for that batch', async () => {
    const stage = stageOf(false);
    stage.faults.store = down;
    const loop = stage.start();
    await stage.copy('0');
    await stage.pass(11_000);
    const waiting = new Map(stage.east.rows.progress);
    stage.faults = {};
    await stage.pass(11_000);
    expect(deleteReleased(stage, loop)).toBe(1);
    stage.east.rows = { ...stage.east.rows, progress: waiting };
    await stage.pass(11_000);
    expect([stage.west.values(), told(stage)]).toEqual([['0'], []]);
  });

  it('draws no report with a plain list from a second loop that lags, if the first has drained the segment', async () => {
    const stage = stageOf(false);
    await stage.copy('0');
    stage.east.reshape([], 2);
    let thaw = () => {};
    stage.faults.read = async (...input) => {
      if (input[1] === undefined) return stage.real.read(...input);
      stage.faults = {};
      await new Promise<void>((resolve) => {
        thaw = resolve;
      });
      return stage.real.read(...input);
    };
    stage.start({ ...DEFAULT_LAG, checkEveryMs: 600_000 });
    await stage.pass(2_000);
    const quick = stage.start(DEFAULT_LAG);
    await stage.pass(50_000);
    const restore = stage.east.backUp();
    await stage.pass(30_000);
    restore();
    expect(deleteReleased(stage, quick)).toBe(1);
    thaw();
    await stage.pass(5_000);
    expect([stage.west.values(), stage.codes().filter((code) => code !== 'callOverdue')]).toEqual([['0'], []]);
  });

  it('draws no report if a failover brings the batch back while the loop looks for it', async () => {
    const stage = stageOf(true);
    stage.start();
    await stage.copy('0');
    await stage.pass(3_000);
    const restore = stage.east.backUp();
    stage.east.delete(0, () => true);
    stage.faults.loadProgress = (segment) => {
      stage.faults = {};
      restore();
      return stage.real.loadProgress(segment);
    };
    await stage.pass(11_000);
    expect([stage.east.values(), stage.reports]).toEqual([['0'], []]);
  });

  it('draws no report if a failover brings back a batch that was deleted before its cursor was stored', async () => {
    const stage = stageOf(true);
    stage.faults.saveProgress = never;
    stage.start();
    await stage.copy('0');
    const restore = stage.east.backUp();
    stage.east.delete(0, () => true);
    await stage.pass(11_000);
    restore();
    await stage.pass(11_000);
    expect([stage.west.values(), stage.reports]).toEqual([['0'], []]);
  });

  it('does not keep a restore of the source from being reported', async () => {
    const stage = stageOf(true);
    stage.start();
    await stage.copy('0');
    stage.east.delete(0, () => true);
    const restore = stage.east.backUp();
    await stage.copy('lost');
    restore();
    await stage.pass(11_000);
    expect(stage.reports).toMatchObject([
      { code: 'sourceRestored', after: textOf(stage, '0'), upTo: textOf(stage, 'lost') },
    ]);
  });
});

describe('progress that release 0.12.0 has stored', () => {
  it.each(HOSTS)('goes on without a report after deletions up to its cursor, %s', async (_, namesDeletions) => {
    const stage = stageOf(namesDeletions, HALVES);
    const first = stage.start();
    await stage.copy('0', ['anna', 'dan']);
    stage.east.reshape([], 2);
    await stage.copy('1');
    first.stop();
    stage.east.prune(0);
    stage.east.delete(1, () => true);
    const [low, high] = [
      { start: 0, end: 0x7fff },
      { start: 0x8000, end: 0xffff },
    ];
    const stored = {
      version: 1,
      producer: 'pulsar.repl.east.1@2500',
      cursor: '2500:0',
      first: '2500:0',
      evidence: [{ range: low, upTo: '2500:0:65535' }],
      inherited: [low, high].map((range) => ({ range, upTo: '1000:0:65535', producer: 'pulsar.repl.east.0@1000' })),
    };
    stage.east.rows.progress.set('1 west', stored as StoredProgress);
    stage.east.produce(['anna', 'dan'], '2');
    const loop = stage.start(DEFAULT_LAG);
    await stage.pass(20_000);
    expect([stage.west.values(), stage.west.values('dan'), stage.reports]).toEqual([numbers(3), ['0', '2'], []]);
    expect(loop.deletableUpTo(1)).toBeUndefined();
  });
});

describe('deletableUpTo', () => {
  it('follows a busy segment by the lag of a replica, and at most two checks more', async () => {
    const stage = stageOf(true);
    const loop = stage.start(DEFAULT_LAG);
    const ages: number[] = [];
    for (let second = 0; second < 150; second++) {
      stage.east.produce(['anna'], `${second}`);
      await stage.pass(1_000);
      const released = loop.deletableUpTo(0);
      if (released !== undefined) ages.push(stage.time.nowMs - Number(released.ledgerId));
    }
    expect(ages.length).toBeGreaterThan(70);
    expect(ages.filter((ms) => ms < 60_000 || ms > 83_000)).toEqual([]);
  });

  it('passes copies from other clusters, and reaches the end of a sealed segment', async () => {
    const stage = stageOf(true);
    const loop = stage.start(DEFAULT_LAG);
    stage.east.append(0, [{ key: 'anna', value: 'copy', origin: 'north' }]);
    await stage.pass(75_000);
    expect(loop.deletableUpTo(0)).toEqual(positionOf(stage, 'copy'));
    await stage.copy('last');
    stage.east.reshape(HALVES);
    await stage.pass(75_000);
    expect([loop.deletableUpTo(0), loop.deletableUpTo(1), loop.deletableUpTo(9)]).toEqual([
      positionOf(stage, 'last'),
      undefined,
      undefined,
    ]);
    loop.stop();
    expect(loop.deletableUpTo(0)).toBeUndefined();
    expect(() => loop.deletableUpTo('0' as never)).toThrow('segmentId is "0"');
  });

  it('allows nothing until the store has the record of that release', async () => {
    const stage = stageOf(false);
    const loop = stage.start(DEFAULT_LAG);
    await stage.copy('0');
    stage.faults.saveProgress = down;
    await stage.pass(90_000);
    expect(loop.deletableUpTo(0)).toBeUndefined();
    stage.faults = {};
    await stage.pass(10_000);
    expect(loop.deletableUpTo(0)).toEqual(positionOf(stage, '0'));
  });

  it('is the stored cursor if no replica lags', async () => {
    const stage = stageOf(true);
    stage.faults.saveProgress = down;
    const loop = stage.start();
    await stage.copy('0');
    expect(loop.deletableUpTo(0)).toBeUndefined();
    stage.faults = {};
    await stage.pass(5_000);
    expect(loop.deletableUpTo(0)).toEqual(positionOf(stage, '0'));
  });

  it.each([
    ['lags by 2 s, and is down for 70 s', 2, 70, true],
    ['lags by 55 s, and is down for 1 s', 55, 1, true],
    ['lags by 55 s, with a plain list', 55, 1, false],
  ])('loses nothing in a failover to a replica that %s', async (_, lagSeconds, downSeconds, namesDeletions) => {
    const stage = stageOf(namesDeletions);
    const loop = stage.start(DEFAULT_LAG);
    let restore = () => {};
    let deleted = 0;
    for (let second = 0; second < 270; second++) {
      if (second === 100 - lagSeconds) restore = stage.west.backUp();
      if (second === 100) restore();
      stage.faults = second >= 100 && second < 100 + downSeconds ? DOWN : {};
      if (second < 100) stage.east.produce(['anna'], `${second}`);
      await stage.pass(1_000);
      deleted += deleteReleased(stage, loop);
    }
    expect([stage.west.values(), told(stage).map(({ code }) => code), deleted]).toEqual([
      numbers(100),
      ['restored'],
      100,
    ]);
  });

  it.each(HOSTS)('lets a new process heal quiet keys without a report of a loss, %s', async (_, namesDeletions) => {
    const stage = stageOf(namesDeletions, HALVES);
    const loop = stage.start(DEFAULT_LAG);
    await stage.copy('old', ['dan']);
    await stage.copy('0');
    await stage.pass(80_000);
    expect(deleteReleased(stage, loop)).toBe(2);
    const restore = stage.west.backUp();
    await stage.copy('new', ['dan']);
    loop.stop();
    restore();
    stage.start(DEFAULT_LAG);
    await stage.pass(1_000);
    expect([stage.west.values('dan'), stage.codes()]).toEqual([['old', 'new'], ['restored']]);
  });

  it('waits again, like isDrained, if a second loop has healed a failover unseen', async () => {
    const stage = stageOf(true);
    const restore = stage.west.backUp();
    const loop = stage.start(DEFAULT_LAG);
    await stage.copy('0');
    stage.east.reshape(HALVES);
    await stage.pass(50_000);
    restore();
    const other = stage.start(DEFAULT_LAG);
    await stage.pass(2_000);
    expect([stage.west.values(), stage.codes()]).toEqual([['0'], ['restored']]);
    other.stop();
    for (let second = 0; second < 58; second++) {
      await stage.pass(1_000);
      expect([loop.isDrained(stage.east.segment(0)), loop.deletableUpTo(0)]).toEqual([false, undefined]);
    }
    await stage.pass(45_000);
    expect([loop.isDrained(stage.east.segment(0)), loop.deletableUpTo(0)]).toEqual([true, positionOf(stage, '0')]);
  });
});
