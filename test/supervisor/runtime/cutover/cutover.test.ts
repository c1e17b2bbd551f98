/** How long a cut-over waits before it stops the producers. The simulator checks what it does under faults. */
import { cutOver } from 'isthmus';
import type { SourcePosition } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import type { AuditPorts, CutoverPorts, CutoverRecord } from '../../../../src/supervisor/ports/index.js';
import { codecs } from '../../../support/codecs.js';
import { Stage } from '../audit/stage.js';

/** Cuts over a topic without subscriptions. Returns the stages that were entered, with their times from the start. */
async function cut(stage: Stage, compared: AuditPorts = stage.ports(), more: Partial<CutoverPorts> = {}) {
  const { clock } = stage;
  const begunAtMs = clock.now();
  const entered: [CutoverRecord['stage'] | undefined, number][] = [];
  const steps: string[] = [];
  const ports = {
    compared,
    subscriptions: async () => [],
    load: async () => undefined,
    enter: async (record) => void entered.push([record?.stage, clock.now() - begunAtMs]),
    whyUnfenced: async () => undefined,
    ...more,
  } as CutoverPorts;
  const cutting = cutOver(ports, { clock, codecs, onStep: (text) => steps.push(text) });
  const error = await stage.finish(cutting.then(() => undefined, String));
  return { error, entered, steps, tookMs: clock.now() - begunAtMs };
}

async function copied(count: number): Promise<Stage> {
  const stage = new Stage();
  stage.start();
  stage.writeMany(count);
  await stage.advance();
  return stage;
}

describe('a cut-over before its fence', () => {
  it('fails after two minutes if the move copies nothing, and stops no producer', async () => {
    const stage = await copied(5);
    await stage.stop();
    stage.writeMany(3);
    const { error, entered, tookMs } = await cut(stage);
    expect(error).toContain('the move has not copied 3 messages in time');
    expect(entered).toEqual([]);
    expect(Math.floor(tookMs / 10_000)).toBe(12);
  });

  it('waits longer for a move that is slow', async () => {
    const stage = await copied(5);
    const { clock } = stage;
    const ports = stage.ports();
    const positions = stage.a.entries(0).map(({ position }) => position);
    const begunAtMs = clock.now();
    const load = async () => {
      const settled = positions[Math.min(4, Math.floor((clock.now() - begunAtMs) / 100_000))] as SourcePosition;
      return new Map(Array.from(await ports.cursors.load(), ([id, record]) => [id, { ...record, settled }]));
    };
    const { error, entered } = await cut(stage, { ...ports, cursors: { load } });
    expect(error).toBeUndefined();
    expect(entered.map(([name, atMs]) => [name, Math.floor(atMs / 10_000)])).toEqual([
      ['fencing', 40],
      ['done', 40],
    ]);
  });

  it.each([
    ['are short', [40, 1], 41],
    ['stay long', [40, 20, 20], 80],
    ['become shorter', [64, 32, 16, 8, 4, 2], 124],
    ['would be short the next time', [40, 60, 10, 5], 110],
  ])('sets the fence when more comparisons gain nothing, if they %s', async (_, rounds, fencedAfterSeconds) => {
    const stage = await copied(5);
    const ports = stage.ports();
    const seconds = [...rounds];
    const end: typeof ports.source.end = async (segment) => {
      await stage.clock.sleep((seconds.shift() ?? 0) * 1_000, new AbortController().signal);
      return ports.source.end(segment);
    };
    const { entered } = await cut(stage, { ...ports, source: { ...ports.source, end } });
    expect(entered[0]).toEqual(['fencing', fencedAfterSeconds * 1_000]);
  });

  it('reports the warnings of its ports first', async () => {
    const stage = await copied(1);
    const { steps } = await cut(stage, stage.ports(), { warnings: async () => ['no right is taken'] });
    expect(steps[0]).toBe('warning: no right is taken');
  });
});

it('a cut-over succeeds if each comparison under its fence takes longer than its patience', async () => {
  const stage = await copied(5);
  const ports = stage.ports();
  const end: typeof ports.source.end = async (segment) => {
    await stage.clock.sleep(40_000, new AbortController().signal);
    return ports.source.end(segment);
  };
  const { error, entered } = await cut(stage, { ...ports, source: { ...ports.source, end } });
  expect([error, entered.map(([name]) => name)]).toEqual([undefined, ['fencing', 'done']]);
});

describe('a cut-over that leaves behind what can lose a message', () => {
  it.each([
    ['at its start', 0, []],
    ['when the consumers have stopped', 1, []],
    ['under the fence', 2, ['fencing', undefined]],
  ])('stops if it finds that %s, and lets the producers go on', async (_, goodCalls, stages) => {
    const stage = await copied(1);
    let calls = 0;
    const item = { kind: 'replicators', what: 'a replicator', fate: 'leftBehind', canLose: true } as const;
    const { error, entered } = await cut(stage, stage.ports(), {
      leftBehind: async () => (calls++ < goodCalls ? [] : [item]),
      load: async () => (calls > 2 ? ({ stage: 'fencing' } as CutoverRecord) : undefined),
    });
    expect(error).toContain('accept: [replicators]');
    expect(entered.map(([name]) => name)).toEqual(stages);
  });
});

it('a subscription that is created under the fence stops the cut-over', async () => {
  let isFenced = false;
  const { error, entered } = await cut(await copied(5), undefined, {
    subscriptions: async () => (isFenced ? [{ name: 'late', consumers: 0, backlog: 5 }] : []),
    async whyUnfenced() {
      isFenced = true;
      return undefined;
    },
  });
  expect(error).toContain('the subscription late was created during the cut-over');
  expect(entered.map(([stage]) => stage)).not.toContain('done');
});

describe('a cut-over whose source lists no consumer any more', () => {
  /** The consumer is away from the second look on, and returns after `awayMs`. */
  async function cutWith(unused: 'never' | 'whileAway' | 'always', awayMs: number) {
    const stage = await copied(1);
    const { clock } = stage;
    let leftAtMs: number | undefined;
    let isAway = false;
    const lockedAfterMs: number[] = [];
    const lock = async () => {
      lockedAfterMs.push(clock.now() - Number(leftAtMs));
      throw new Error('busy');
    };
    const ended = await cut(stage, undefined, {
      source: { lock } as unknown as CutoverPorts['source'],
      async subscriptions() {
        isAway = leftAtMs !== undefined && clock.now() < leftAtMs + awayMs;
        leftAtMs ??= clock.now();
        return [{ name: 'work', consumers: isAway ? 0 : 1, backlog: 0 }];
      },
      unusedSinceLoad: async () => (unused === 'always' || (unused === 'whileAway' && isAway) ? ['work'] : []),
    });
    return { ...ended, lockedAfterS: lockedAfterMs[0] && Math.floor(lockedAfterMs[0] / 1_000) };
  }

  it('does not lock out consumers that reconnect after an unload', async () => {
    const { error, lockedAfterS } = await cutWith('whileAway', 8_000);
    expect([error, lockedAfterS]).toEqual([expect.stringContaining('consumers still use work'), undefined]);
  });

  it.each([
    ['at once if the consumers have left a loaded topic', 'never', 0],
    ['at once if the consumers have never asked for messages', 'always', 0],
    ['after 10 s if the topic was unloaded', 'whileAway', 10],
  ] as const)('goes on %s, and reports a repeated failure once', async (_, unused, seconds) => {
    const { lockedAfterS, steps } = await cutWith(unused, Number.POSITIVE_INFINITY);
    expect(lockedAfterS).toBe(seconds);
    expect(steps.filter((text) => text.startsWith('trying again'))).toEqual(['trying again: busy']);
  });
});
