import { expect, it } from 'vitest';
import { canPrune, createLayout, type Segment, splitSegment } from '../../../../src/modules/layout/index.js';

const nowMs = 1_700_000_000_000;
const split = splitSegment(createLayout({ segments: 1, nowMs }), 0, { nowMs });
const SEALED = split.segments.get(0) as Segment;
const ACTIVE = split.segments.get(1) as Segment;

const ROWS: readonly (readonly [what: string, answers: readonly (boolean | undefined)[], canBePruned: boolean])[] = [
  ['a sealed segment must stay while no subscription is known', [], false],
  ['a sealed segment may be deleted when all subscriptions have acknowledged its entries', [true, true, true], true],
  [
    'a sealed segment must stay while one subscription has not acknowledged all its entries',
    [true, false, true],
    false,
  ],
  ['a sealed segment must stay while the state of one subscription is unknown', [true, undefined, true], false],
  ['a sealed segment must stay while the state of its only subscription is unknown', [undefined], false],
];

it.each(ROWS)(
  'a sealed segment is deleted only after all subscriptions have acknowledged its entries: %s',
  (_what, answers, canBePruned) => {
    expect(canPrune(SEALED, answers)).toBe(canBePruned);
  },
);

it('a segment cannot be pruned if it is active, has no child segments, or still has a parent segment', () => {
  expect(canPrune(ACTIVE, [true])).toBe(false);
  expect(canPrune({ ...SEALED, childIds: [] }, [true])).toBe(false);
  expect(canPrune({ ...SEALED, parentIds: [7] }, [true])).toBe(false);
});
