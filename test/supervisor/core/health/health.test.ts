import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  BacklogAge,
  type Condition,
  type DirectionFacts,
  type HealthFacts,
  type HealthState,
  judgeHealth,
} from '../../../../src/supervisor/core/health/index.js';

describe('BacklogAge', () => {
  it('the true age of the oldest entry is never above the stated one, and the measured age is at most one poll below it', async () => {
    const second = fc.record({ written: fc.nat(3), replicated: fc.nat(3) });
    await fc.assert(
      fc.property(fc.array(second, { maxLength: 200, size: 'max' }), (seconds) => {
        const age = new BacklogAge();
        const writtenAt: number[] = [];
        let done = 0;
        for (const [now, { written, replicated }] of seconds.entries()) {
          writtenAt.push(...Array(written).fill(now));
          done = Math.min(writtenAt.length, done + replicated);
          if (now % 5 === 0) age.measured(writtenAt.length - done, done, now, now);
          const { waitedMs, completeAgoMs = Number.POSITIVE_INFINITY } = age.figures(done, now);
          const truth = now - (writtenAt[done] ?? now);
          expect([truth <= completeAgoMs, waitedMs <= truth, truth - waitedMs < 5]).toEqual([true, true, true]);
        }
      }),
    );
  });

  it('after a day of growing backlog, the age of an entry in its middle is too high by less than one percent of the day', () => {
    const age = new BacklogAge();
    for (let poll = 1; poll <= 2_880; poll++) age.measured(poll, 0, poll * 30_000, poll * 30_000);
    const errorMs = age.figures(1_440, 86_400_000).waitedMs - 1_439 * 30_000;
    expect(errorMs).toBeGreaterThanOrEqual(0);
    expect(errorMs).toBeLessThan(864_000);
  });
});

describe('judgeHealth', () => {
  const NOTHING = { nowMs: 0, clusters: [], obstacles: [], directions: [], topics: [], reported: [] };
  const place = { topic: 't', from: 'a', to: 'b' };
  const blocked: Condition = { code: 'directionBlocked', place, cause: 'no answer' };
  const unusable: Condition = { code: 'clusterUnusable', place: { cluster: 'b' }, cause: 'refused' };

  /** Judges every 5 s for two minutes, and returns the changes. */
  function changes(at: (second: number) => readonly Condition[]): readonly string[] {
    let state: HealthState = new Map();
    return Array.from({ length: 25 }, (_, i) => 5 * i).flatMap((second) => {
      const judged = judgeHealth(state, { ...NOTHING, reported: at(second) }, second * 1_000);
      state = judged.state;
      return [
        ...judged.began.map(({ code }) => `${second} +${code}`),
        ...judged.ended.map(({ code }) => `${second} -${code}`),
      ];
    });
  }
  const codesOf = (facts: Partial<HealthFacts>) =>
    judgeHealth(new Map(), { ...NOTHING, ...facts }, 0).problems.map(({ code }) => code);

  it('a failure that flickers and changes its cause begins once and ends once', () => {
    const flickering = (second: number) =>
      second <= 80 && second % 10 === 0 ? [{ ...blocked, cause: `${second}` }] : [];
    expect(changes(flickering)).toEqual(['30 +directionBlocked', '90 -directionBlocked']);
  });

  it('an effect does not begin while its cause lasts, but begins if it outlasts the cause', () => {
    expect(changes((second) => (second <= 60 ? [blocked, unusable] : [blocked]))).toEqual([
      '0 +clusterUnusable',
      '65 -clusterUnusable',
      '90 +directionBlocked',
    ]);
  });

  it('a problem of a third cluster hides nothing', () => {
    expect(changes(() => [blocked, { ...unusable, place: { cluster: 'c' } }])).toContain('30 +directionBlocked');
  });

  it.each([
    ['certain', undefined, 1, ['messagesLost']],
    ['certain', undefined, 25, ['messagesLost']],
    ['possible', 'a time to live', 1, ['messagesMaybeLost']],
    ['possible', undefined, 1, ['messagesMaybeLost']],
  ] as const)('a %s loss with the cause %s gives after %i hours: %j', (certainty, cause, hours, codes) => {
    const losses = [{ segmentId: 0, certainty, cause, atMs: 0 }];
    const direction: DirectionFacts = { ...place, lag: undefined, isPaused: false, segments: [], losses };
    expect(codesOf({ nowMs: hours * 3_600_000, directions: [direction] })).toEqual(codes);
  });

  it('a difference of the audit and a missing direction are problems, the worst first', () => {
    const topic = {
      ...{ topic: 't', clusters: [], subscriptions: [] },
      missingDirections: [{ from: 'a', via: 'b', to: 'c' }],
      audits: [{ ...place, difference: '1 message missing' }],
    };
    expect(codesOf({ topics: [topic] })).toEqual(['copiesDiffer', 'directionMissing']);
  });
});
