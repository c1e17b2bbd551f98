import * as fc from 'fast-check';
import { comparePositions, formatSourcePosition, parseSourcePosition } from 'isthmus/dedup-keys';
import { nextPosition, type SourcePosition } from 'isthmus/send-queue';
import { describe, expect, it } from 'vitest';
import { errorOf } from '../../modules/error-of.js';

const LAST_ID = 2n ** 63n - 1n;
const LATEST_MS = 8_640_000_000_000_000;

describe('nextPosition', () => {
  it.each([
    ['the first batch gets the time', undefined, 5000, '5000:0'],
    ['a later time begins a new count', '5000:7', 5001, '5001:0'],
    ['the same time goes on counting', '5000:7', 5000, '5000:8'],
    ['an earlier time goes into the entry id', '5000:7', 4000, '5000:4000000'],
    ['the same earlier time goes on counting', '5000:4000000', 4000, '5000:4000001'],
    ['a time that falls further decides the step', '5000:4000000', 3000, '5000:4000091'],
    ['another such time gives another position', '5000:4000000', 3020, '5000:4000014'],
    ['a position without a time is followed by the time', '0:41', 5000, '5000:0'],
    ['the latest time fits the entry id', `${LAST_ID}:0`, LATEST_MS, `${LAST_ID}:${LATEST_MS}000`],
  ])('%s', (_proof, last, nowMs, expected) => {
    const position = nextPosition(last === undefined ? undefined : parseSourcePosition(last), nowMs);
    expect(formatSourcePosition(position)).toBe(expected);
  });

  it('returns a position after the last one, whatever the clock says', async () => {
    const id = fc.oneof(fc.bigInt(0n, 5n), fc.bigInt(0n, LAST_ID - 100n));
    const time = fc.oneof(fc.nat(5), fc.integer({ min: 0, max: LATEST_MS }));
    await fc.assert(
      fc.property(fc.record({ ledgerId: id, entryId: id }), time, (last, nowMs) => {
        expect(comparePositions(nextPosition(last, nowMs), last)).toBeGreaterThan(0);
      }),
    );
  });

  it('passes the positions that a failover has lost, also if earlier writes had a clock that was ahead', async () => {
    const course = fc.record({
      aheadMs: fc.constantFrom(0, 50, 3_600_000),
      writesAhead: fc.integer({ min: 1, max: 3 }),
      pausesMs: fc.array(fc.nat(20), { minLength: 1 }),
      lost: fc.nat(),
      downtimeMs: fc.integer({ min: 1, max: 100 }),
    });
    await fc.assert(
      fc.property(course, ({ aheadMs, writesAhead, pausesMs, lost, downtimeMs }) => {
        const startMs = 1_800_000_000_000;
        const log: SourcePosition[] = [];
        for (let i = 0; i < writesAhead; i++) log.push(nextPosition(log.at(-1), startMs + aheadMs));
        let nowMs = startMs;
        for (const pauseMs of pausesMs) {
          nowMs += pauseMs;
          log.push(nextPosition(log.at(-1), nowMs));
        }

        // In the one millisecond in which the clock reaches the wrong time, no rule can tell that time from the present.
        fc.pre(nowMs + downtimeMs !== startMs + aheadMs);
        const lastKept = log.at(-2 - (lost % pausesMs.length));
        const next = nextPosition(lastKept, nowMs + downtimeMs);
        expect(log.filter((position) => comparePositions(position, next) >= 0)).toEqual([]);
      }),
    );
  });

  it.each([
    [undefined, 1.5, 'invalidArgument', 'nowMs is 1.5'],
    [undefined, -1, 'invalidArgument', 'nowMs is -1'],
    [undefined, LATEST_MS + 1, 'invalidArgument', `nowMs is ${LATEST_MS + 1}`],
    [undefined, '5000', 'invalidArgument', 'nowMs is "5000"'],
    [null, 5000, 'invalidPosition', 'source position null'],
    [{ ledgerId: '7', entryId: '0' }, 5000, 'invalidPosition', 'must be bigint'],
    [{ ledgerId: 7n, entryId: 0n, part: 1 }, 5000, 'invalidPosition', 'no part index'],
    [{ ledgerId: 5000n, entryId: LAST_ID }, 5000, 'invalidPosition', 'ids must be 0..2^63-1'],
  ])('refuses the last position %o with the time %o', (last, nowMs, code, text) => {
    const error = errorOf(() => nextPosition(last as never, nowMs as never));
    expect(error.code).toBe(code);
    expect(error.message).toContain(text);
  });
});
