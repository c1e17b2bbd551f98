import { admitCopies, type CopyRequest, copiesBySegment, type SegmentCopies } from 'isthmus/send-queue';
import { describe, expect, it } from 'vitest';
import type { Batch } from './cluster.js';
import { HALVES, never, newStage, numbers } from './stage.js';

const DEFAULT_LAG = { maxReplicaLagMs: undefined, pollMs: 500 };

describe('a request that arrives after a failover of the destination', () => {
  async function repeatAfterFailover(generations: number, checksAncestors: boolean) {
    const stage = newStage([], HALVES);
    stage.checksAncestors = checksAncestors;
    const requests: CopyRequest<Batch>[] = [];
    stage.faults.store = (request) => {
      requests.push(request);
      return stage.real.store(request);
    };
    const loop = stage.start(DEFAULT_LAG);
    await stage.copy('ordered');
    const restore = stage.west.backUp();
    await stage.copy('paid');
    stage.east.reshape(HALVES);
    await stage.copy('packed');
    if (generations > 1) stage.east.reshape([0x4000, 0x8000]);
    await stage.pass(1_000);
    restore();
    await stage.real.store(requests.at(-1) as CopyRequest<Batch>);
    await stage.pass(90_000);
    expect([loop.status().isCaughtUp, loop.isDrained(stage.east.segment(0))]).toEqual([true, true]);
    return stage.west.values();
  }

  it.each([
    ['parent', 1],
    ['grandparent', 2],
  ])('does not overtake the lost copies of a %s', async (_, generations) => {
    expect(await repeatAfterFailover(generations, true)).toEqual(['ordered', 'paid', 'packed']);
  });

  it('loses no copy of a grandparent on a receiver that checks no ancestors', async () => {
    expect(await repeatAfterFailover(2, false)).toEqual(['ordered', 'packed', 'paid']);
  });

  it('does not overtake either parent of a merged segment', async () => {
    const stage = newStage(HALVES);
    stage.start();
    await stage.copy('0');
    const restore = stage.west.backUp();
    await stage.copy('0', ['dan']);
    stage.east.reshape([]);
    stage.faults.store = (request) => {
      stage.faults = {};
      restore();
      return stage.real.store(request);
    };
    await stage.copy('1', ['anna', 'dan']);
    expect([stage.west.values(), stage.west.values('dan')]).toEqual([numbers(2), numbers(2)]);
  });
});

it('an offer names no ancestor whose keys have had later copies, because the host may have deleted its windows', async () => {
  const stage = newStage([], [0x4000, 0x8000]);
  stage.start();
  await stage.copy('0', ['carla', 'anna']);
  stage.east.reshape(HALVES);
  await stage.copy('1', ['carla']);
  stage.west.reshape(HALVES);
  const offers: object[] = [];
  stage.faults.store = (request) => {
    offers.push(...request.copies.map(({ offer }) => offer));
    return stage.real.store(request);
  };
  await stage.copy('2', ['carla']);
  expect(stage.west.values('carla')).toEqual(numbers(3));
  expect(offers.at(-1)).toMatchObject({ ancestors: [{ range: { start: 0x4000, end: 0x7fff } }] });
});

describe('a receiver that expects one element for each segment', () => {
  type Element = SegmentCopies<Batch>;
  const bySegment = (elements: Element[]) => [...new Map(elements.map((one) => [one.segmentId, one])).values()];

  it.each<[string, (elements: Element[]) => Element[], boolean]>([
    ['reads the window for the producer of the request', (elements) => elements, true],
    ['decides on the elements in another order', (elements) => elements.toReversed(), false],
    ['keeps the last element for each segment', bySegment, false],
    ['keeps the first element for each segment', (elements) => bySegment(elements.toReversed()), false],
  ])('gets the copies of a child if it %s', async (_, select, usesRequest) => {
    const stage = newStage();
    const { west } = stage;
    stage.faults.store = async (request) =>
      select(copiesBySegment(request)).map((copies) => {
        const { segmentId } = copies;
        const producer = usesRequest ? request.producer : copies.producer;
        const key = `${segmentId} ${producer}`;
        const segment = { createdAtMs: west.segment(segmentId).createdAtMs, isSealed: false };
        const { batches, snapshot, response } = admitCopies(copies, segment, west.rows.windows.get(key)?.snapshot);
        for (const batch of batches) west.append(segmentId, batch);
        if (snapshot) west.rows.windows.set(key, { segmentId, producer, snapshot });
        return response;
      });
    const loop = stage.start();
    await stage.copy('0');
    stage.east.reshape(HALVES);
    await stage.copy('1');
    expect([west.values(), loop.status().isCaughtUp]).toEqual([numbers(2), true]);
    expect(stage.codes().filter((code) => code !== 'callFailed')).toEqual([]);
  });
});

describe('a receiver that forgets its windows', () => {
  async function forget(fault: 'write' | 'read') {
    const stage = newStage();
    if (fault === 'write') {
      stage.faults.store = (request) => stage.real.store(request).finally(() => stage.west.rows.windows.clear());
    } else {
      stage.faults.describe = async (request) =>
        (await stage.real.describe(request)).map((one) => ({ ...one, windows: [] }));
    }
    const loop = stage.start(DEFAULT_LAG);
    for (let second = 0; second < 200; second++) {
      stage.east.produce(['anna'], `${second}`);
      await stage.pass(1_000);
      if (!stage.codes().includes('refused')) continue;
      const failure = expect.stringContaining('Check that it stores each snapshot');
      expect(loop.status()).toMatchObject({ isCaughtUp: false, segments: [{ blockedBy: 'destination', failure }] });
    }
    return { stage, loop };
  }

  it.each(['write', 'read'] as const)('on each %s is stopped after a few repeats, and named', async (fault) => {
    const { stage } = await forget(fault);
    expect(stage.codes()).toEqual(['restored', 'restored', 'restored', 'refused', 'restored', 'refused']);
    expect(stage.west.values().filter((value) => value === '0')).toHaveLength(fault === 'write' ? 5 : 1);
  });

  it.each(['write', 'read'] as const)('on each %s gets all messages when it is fixed', async (fault) => {
    const { stage, loop } = await forget(fault);
    stage.faults = {};
    await stage.pass(fault === 'write' ? 150_000 : 20_000);
    expect([[...new Set(stage.west.values())], loop.status().isCaughtUp]).toEqual([numbers(200), true]);
  });

  it('is not confused with a destination that goes back to one backup again and again', async () => {
    const stage = newStage();
    const restore = stage.west.backUp();
    stage.start();
    for (let i = 0; i < 10; i++) {
      await stage.copy(`${i}`);
      expect(stage.west.values()).toEqual(numbers(i + 1));
      restore();
    }
    expect(new Set(stage.codes())).toEqual(new Set(['restored']));
  });
});

describe('a restored destination', () => {
  it('gets further copies if a new segment has the id and the keys of a lost one, and its parent has the lost copy', async () => {
    const stage = newStage([0x8000, 0xc000]);
    const { west } = stage;
    stage.start({ checkEveryMs: 3_600_000 });
    await stage.copy('0', ['dan']);
    west.reshape([0xc000]);
    await stage.copy('1', ['dan']);
    const restore = west.backUp();
    const requests: CopyRequest<Batch>[] = [];
    stage.faults.store = (request) => {
      requests.push(request);
      return stage.real.store(request);
    };
    west.reshape(HALVES);
    await stage.copy('2', ['dan']);
    restore();
    // The parent had refused this request, and gets it again late.
    await stage.real.store(requests[0] as CopyRequest<Batch>);
    west.reshape(HALVES);
    await stage.copy('3', ['dan']);
    expect([west.values('dan'), stage.reports]).toEqual([numbers(4), []]);
  });

  it('is not healed again by a slow loop whose view is older than the healing of a second loop', async () => {
    const stage = newStage();
    stage.start(DEFAULT_LAG);
    await stage.copy('0');
    const restore = stage.west.backUp();
    await stage.copy('1');
    restore();
    stage.faults.read = async (...input) => {
      const isOfHealing = input[1] === undefined;
      if (isOfHealing) {
        stage.faults = {};
        stage.start(DEFAULT_LAG);
        await stage.time.wait(20_000);
      }
      return stage.real.read(...input);
    };
    await stage.pass(40_000);
    expect(stage.west.values()).toEqual(numbers(2));
    expect([stage.codes(), stage.east.rows.progress.get('0 west')]).toMatchObject([['restored'], { heals: 1 }]);
  });

  it('gets the batch that one of its segments has refused, although the other segment is healed from a later position', async () => {
    const stage = newStage([], HALVES);
    stage.faults.store = async (request) => {
      const [taken = [], refused = []] = [0, 1].map((id) => request.copies.filter(({ segmentId }) => segmentId === id));
      const responses = await stage.real.store({ ...request, copies: taken });
      return [...responses, { segmentId: 1, answers: refused.map(() => 'sealed' as const) }];
    };
    stage.east.produce(['dan'], '0');
    stage.east.produce(['anna'], '0');
    stage.start();
    await stage.pass(1_000);
    const restore = stage.west.backUp();
    await stage.copy('1');
    await stage.pass(5_000);
    expect(stage.west.values()).toEqual(numbers(2));
    restore();
    await stage.pass(11_000);
    stage.faults = {};
    await stage.pass(11_000);
    expect([stage.west.values('dan'), stage.west.values()]).toEqual([['0'], numbers(2)]);
  });

  it('is healed on an idle topic with more segments than one request of the check names', async () => {
    const stage = newStage(Array.from({ length: 69 }, (_, i) => (i + 1) * 900));
    stage.start({ pollMs: 1_000 });
    await stage.copy('0', numbers(1_000));
    const restore = stage.west.backUp();
    await stage.copy('1', numbers(1_000));
    restore();
    await stage.pass(11_000);
    expect(stage.west.messages()).toHaveLength(2_000);
  });

  it('lets the host delete nothing after a check that has found its loss', async () => {
    const stage = newStage();
    const restore = stage.west.backUp();
    const loop = stage.start({ maxReplicaLagMs: 5_000 });
    await stage.copy('0');
    await stage.pass(10_000);
    restore();
    stage.faults.describe = (request) => {
      stage.faults.describe = never;
      return stage.real.describe(request);
    };
    await stage.pass(12_000);
    expect(loop.deletableUpTo(0)).toBeUndefined();
    expect(stage.east.rows.progress.get('0 west')).not.toHaveProperty('lasting');
  });
});

describe('a source whose positions return', () => {
  it('is reported if the restore has removed only a copy, which deletedUpTo need not name', async () => {
    const stage = newStage();
    stage.namesDeletions = true;
    stage.start();
    const restore = stage.east.backUp();
    stage.east.skewMs = 3_600_000;
    stage.east.append(0, [{ key: 'anna', value: 'copy', origin: 'north' }]);
    await stage.pass(5_000);
    restore();
    stage.east.skewMs = 0;
    await stage.pass(10_000);
    await stage.copy('dropped');
    await stage.pass(10_000);
    expect(stage.reports).toMatchObject([{ code: 'reusedPositions', after: undefined, upTo: '3601000:0' }]);
  });

  it.each([
    ['goes on', 30, ['sourceRestored', 'reusedPositions']],
    ['stops', 3, ['sourceRestored']],
  ])('gets reports that each cover all dropped messages, if its producer %s', async (_, count, codes) => {
    const stage = newStage();
    stage.start();
    await stage.copy('kept');
    const restore = stage.east.backUp();
    for (let i = 0; i < 15; i++) await stage.copy('lost');
    restore();
    stage.east.skewMs = -22_000;
    for (const value of numbers(count)) await stage.copy(value);
    await stage.pass(20_000);

    const dropped = stage.east.log(0).filter(({ data }) => !stage.west.values().includes(data[0]?.value as string));
    expect(dropped.length).toBeGreaterThanOrEqual(3);
    expect(stage.codes()).toEqual(codes);
    for (const { after, upTo } of stage.reports) {
      const [from = 0, to = 0] = [after, upTo].map((text) => Number(text?.split(':')[0]));
      expect(dropped.filter(({ position }) => !(position.ledgerId > from && position.ledgerId <= to))).toEqual([]);
    }
  });
});

describe('a source that reads from a replica that lags', () => {
  it('has the last batch of a sealed segment copied and reported, before the segment may be pruned', async () => {
    const stage = newStage();
    stage.faults.read = async (...input) => {
      const batches = await stage.real.read(...input);
      return batches.filter(({ position }) => position.ledgerId <= stage.time.nowMs - 1_000);
    };
    const loop = stage.start(DEFAULT_LAG);
    await stage.copy('ordered');
    stage.east.produce(['anna'], 'paid');
    stage.east.reshape(HALVES);
    await stage.pass(65_000);
    expect([stage.west.values(), loop.isDrained(stage.east.segment(0))]).toEqual([['ordered', 'paid'], false]);
    expect(stage.reports).toMatchObject([
      { code: 'callFailed', message: expect.stringContaining('Read from the primary') },
    ]);
    await stage.pass(20_000);
    expect(loop.isDrained(stage.east.segment(0))).toBe(true);
  });
});
