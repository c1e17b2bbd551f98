import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseOptions } from '../../../scripts/chaos/options.js';
import { ALL_KINDS, drawSchedule, targetOf } from '../../../scripts/chaos/schedule.js';

const THREE_MINUTES = 180_000;

describe('drawSchedule', () => {
  it('a seed always gives the same schedule, and another seed gives another', () => {
    expect(drawSchedule(1, THREE_MINUTES, ALL_KINDS)).toEqual(drawSchedule(1, THREE_MINUTES, ALL_KINDS));
    expect(drawSchedule(1, THREE_MINUTES, ALL_KINDS)).not.toEqual(drawSchedule(2, THREE_MINUTES, ALL_KINDS));
  });

  it('faults are of the requested kinds, end in time, and never overlap on one target', async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.subarray(ALL_KINDS), (seed, kinds) => {
        const endsMs = new Map<string, number>();
        for (const fault of drawSchedule(seed, THREE_MINUTES, kinds)) {
          expect(kinds).toContain(fault.kind);
          expect(fault.other).not.toBe(fault.cluster);
          expect(fault.atMs).toBeGreaterThanOrEqual(endsMs.get(targetOf(fault)) ?? 0);
          expect(fault.atMs + fault.forMs).toBeLessThanOrEqual(THREE_MINUTES);
          endsMs.set(targetOf(fault), fault.atMs + fault.forMs);
        }
      }),
      { numRuns: 20 },
    );
  });

  it('a long run has no fault in its fourth minute, and has faults again after it', () => {
    const faults = drawSchedule(1, 420_000, ALL_KINDS);
    expect(faults.filter(({ atMs, forMs }) => atMs + forMs > THREE_MINUTES && atMs < 240_000)).toEqual([]);
    expect(faults.at(-1)?.atMs).toBeGreaterThan(400_000);
  });

  it('the default run has every kind of fault', () => {
    const { seeds, minutes, kinds } = parseOptions([]);
    const drawn = seeds.flatMap((seed) => drawSchedule(seed, minutes * 60_000, kinds));
    expect(new Set(drawn.map(({ kind }) => kind))).toEqual(new Set(ALL_KINDS.filter((kind) => kind !== 'restore')));
  });
});

describe('parseOptions', () => {
  it('lists of seeds and of kinds are read', () => {
    const options = parseOptions(['--seed', '4,5', '--faults', 'split,merge,unload', '--without', 'merge']);
    expect(options).toMatchObject({ seeds: [4, 5], kinds: ['unload', 'split'] });
  });

  it.each([
    [['--seed', '1,x'], '--seed is "x"'],
    [['--minutes', '0'], '--minutes is "0": it must be a whole number from 1 to 60'],
    [['--faults', 'flood'], '--faults has "flood"'],
    [['--defects', 'split'], '--defects has "split": the names are loss, duplicate'],
    [['--minutes', '60'], 'would write 2160000 messages'],
  ])('the invalid call %j is refused with its value', (args, message) => {
    expect(() => parseOptions(args)).toThrow(message);
  });
});
