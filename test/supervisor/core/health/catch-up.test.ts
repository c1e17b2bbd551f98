/** A catch-up, from the facts of its segments to the line that the operator reads. */
import { readFileSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { catchUpLines, joinCatchUps } from '../../../../src/pulsar/cli/status/catch-up.js';
import {
  type CatchUp,
  CatchUpMeter,
  type DirectionFacts,
  type Judgement,
  judgeHealth,
  lagOfSegments,
  type SegmentFacts,
} from '../../../../src/supervisor/core/health/index.js';

interface Course {
  readonly segment?: (topic: number) => Partial<SegmentFacts>;
  /** Entries of 100 KiB in a second, for each of 120 topics. */
  readonly copied?: number;
  readonly written?: number;
  readonly busy?: number;
  /** Until this second, only ten topics lag. */
  readonly fewUntil?: number;
  /** For each further move that has not started, whether it waits for its turn. */
  readonly unstarted?: readonly boolean[];
}

const ON_LINK = { limitedBy: 'link' } as const;

function after100Seconds({
  segment = () => ON_LINK,
  copied = 1,
  written = 0,
  busy = 0.3,
  fewUntil = 0,
  unstarted = [],
}: Course) {
  const meter = new CatchUpMeter();
  let catchUps: readonly CatchUp[] = [];
  let judged: Pick<Judgement, 'state' | 'problems'> = { state: new Map(), problems: [] };
  for (let second = 0; second <= 100; second += 5) {
    const nowMs = second * 1_000;
    const directions = Array.from({ length: second < fewUntil ? 10 : 120 }, (_, i): DirectionFacts => {
      const place = { topic: `t${i}`, from: 'east', to: 'west' };
      const figures = { backlog: 300 + second * (written - copied), lagMs: 200_000 };
      const segments: SegmentFacts[] = [
        { segmentId: 0, state: 'running', waitingFor: { for: 'results' }, lanes: [], ...figures, ...segment(i) },
      ];
      const entries = second * copied;
      return {
        ...place,
        segments,
        isPaused: false,
        lag: lagOfSegments(place, segments, true, nowMs),
        copied: { entries, bytes: entries * 102_400 },
      };
    });
    for (const [i, isQueued] of unstarted.entries()) {
      const place = { topic: `new${i}`, from: 'east', to: 'west' };
      directions.push({
        ...place,
        isQueued,
        segments: [],
        isPaused: false,
        lag: lagOfSegments(place, [], true, nowMs),
      });
    }
    catchUps = meter.measure(directions, nowMs, nowMs * busy);
    judged = judgeHealth(
      judged.state,
      { nowMs, clusters: [], obstacles: [], topics: [], reported: [], directions, catchUps },
      nowMs,
    );
  }
  return { catchUps, problems: judged.problems.map(({ code, place }) => `${code} ${place.topic ?? 'all'}`) };
}

it('a catch-up of many topics is one line and one warning, in the terminal and on the page', () => {
  const { catchUps, problems } = after100Seconds({});
  const text =
    '24,000 entries left (about 2.3 GiB), 11.7 MiB/s, about 3 min 20 s to go, limited by the link or the destination';
  expect([catchUpLines({ catchUps }), problems]).toEqual([[`catch-up east -> west: ${text}`], ['lagging all']]);
  const page = ['formats', 'catch-ups'].map((name) => readFileSync(`src/pulsar/cli/status/page/${name}.js`, 'utf8'));
  expect(runInNewContext(`${page.join('')}catchUps.map(catchUpText).join()`, { catchUps })).toBe(text);
});

it('moves that wait for their turn raise no alarm and leave the backlog unknown, but a start that hangs raises one', () => {
  const { catchUps, problems } = after100Seconds({ unstarted: [true, false, true] });
  expect(problems).toEqual(['lagUnknown new1', 'lagging all']);
  expect(catchUpLines({ catchUps })[0]).toContain('backlog unknown, 11.7 MiB/s');
});

it('the rate of a catch-up leaves out the time before most of its topics lagged', () => {
  expect(catchUpLines(after100Seconds({ fewUntil: 80 }))[0]).toContain('11.7 MiB/s, about 3 min 20 s to go');
});

it('a catch-up names no end while applications write faster than it copies', () => {
  expect(catchUpLines(after100Seconds({ written: 2 }))[0]).toContain('11.7 MiB/s, the backlog does not shrink');
});

it.each<[CatchUp['limitedBy'], string, Course]>([
  ['cpu', 'the process is never idle', { busy: 0.97 }],
  ['memory', 'all segments wait for memory', { segment: () => ({ limitedBy: 'memory' }) }],
  [
    'link',
    'a few segments fill the link and the memory',
    { segment: (i) => (i < 9 ? ON_LINK : { limitedBy: 'memory' }) },
  ],
  ['rate', 'the segments wait for the rate', { segment: () => ({ waitingFor: { for: 'rateLimit' } }) }],
  ['rebatching', 'the segments wait to divide batches', { segment: () => ({ waitingFor: { for: 'budget' } }) }],
  ['source', 'the segments wait for entries', { segment: () => ({ waitingFor: { for: 'entries' } }) }],
])('the limit of a catch-up is %s if %s', (limitedBy, _, course) => {
  expect(after100Seconds(course).catchUps).toMatchObject([{ limitedBy }]);
});

it.each<[string, boolean, Partial<SegmentFacts>, number]>([
  ['waits for its turn', false, { ...ON_LINK, stillMs: 200_000 }, 1],
  ['waits for its turn while nothing moves', true, { ...ON_LINK, stillMs: 200_000 }, 0],
  ['has had no turn for an hour', true, { ...ON_LINK, stillMs: 3_600_000 }, 1],
  ['gets no answer', true, { stillMs: 200_000 }, 1],
])('in a catch-up, a segment that %s is stalled: %s', (_, isStalled, first, copied) => {
  const { problems } = after100Seconds({ copied, segment: (i) => (i === 0 ? first : ON_LINK) });
  expect(problems.includes('stalled t0')).toBe(isStalled);
});

it('the figures of several processes are added, unless one of them lacks a figure', () => {
  const one = after100Seconds({});
  expect(joinCatchUps([one, {}, one]).catchUps).toMatchObject([{ backlog: 48_000, remainingMs: 200_000 }]);
  const starting = { from: 'east', to: 'west', limitedBy: 'cpu', backlog: 1 } as const;
  expect(catchUpLines(joinCatchUps([{ catchUps: [starting] }, one]))).toEqual([
    'catch-up east -> west: 24,001 entries left, rate not measured yet, limited by the link or the destination',
  ]);
});
