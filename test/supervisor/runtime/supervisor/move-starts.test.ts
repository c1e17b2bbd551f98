import { expect, it } from 'vitest';
import { type EndOfTurn, MoveStarts } from '../../../../src/supervisor/runtime/supervisor/move-starts.js';
import { HandClock } from '../../../support/hand-clock.js';

it('a move gets its turn when an earlier one has opened or failed, or when none has opened for ten seconds', async () => {
  const clock = new HandClock(0);
  const starts = new MoveStarts(clock, undefined);
  const turns: EndOfTurn[] = [];
  const turnsAfter = async (ms: number) => {
    clock.advance(ms);
    await new Promise(setImmediate);
    return turns.length;
  };
  for (let i = 0; i < 100; i++) void starts.turn(new AbortController().signal).then((end) => turns.push(end));
  expect(await turnsAfter(0)).toBe(32);
  turns[0]?.(true);
  turns[1]?.(false);
  expect(await turnsAfter(0)).toBe(34);
  turns[2]?.(true);
  turns[3]?.(true);
  // Of the 32 turns, only the last two have seen no move open.
  expect(await turnsAfter(0)).toBe(36);
  expect(await turnsAfter(10_000)).toBe(38);
  expect(await turnsAfter(10_000)).toBe(70);
});
