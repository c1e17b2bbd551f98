import { expect, it } from 'vitest';
import { lagOfSegments } from '../../../../src/supervisor/core/health/index.js';

const PLACE = { topic: 't/n/x', from: 'east', to: 'west' };
const NOW_MS = 100_000_000;

it.each([
  { ageMs: 0, backlog: 0, state: 'upToDate' },
  { ageMs: 7 * 60_000, backlog: 0, state: 'upToDate' },
  { ageMs: 7 * 60_000 + 1, backlog: 0, state: 'unknown' },
  { ageMs: 7 * 60_000, backlog: 3, state: 'upToDate' },
  { ageMs: 7 * 60_000 + 1, backlog: 3, state: 'unknown' },
])('a direction with a backlog of $backlog and evidence of $ageMs ms ago is $state', ({ ageMs, backlog, state }) => {
  const fresh = { segmentId: 0, backlog: 0, lagMs: 0, completeBeforeMs: NOW_MS };
  const older = { segmentId: 1, backlog, lagMs: 0, completeBeforeMs: NOW_MS - ageMs };
  expect(lagOfSegments(PLACE, [fresh, older], true, NOW_MS)?.state).toBe(state);
});
