import { expect, it } from 'vitest';
import type { LiveMember } from '../../../../src/pulsar/adapter/state/fold.js';
import { chooseFollower } from '../../../../src/pulsar/adapter/state/members.js';

const EAST = { groups: new Set(['orders']), refused: new Set<string>(), heardMs: 0, intervalMs: 1_000, near: 'east' };
const WEST = { ...EAST, near: 'west' };

it.each<[string, Record<string, LiveMember>, string]>([
  ['the process beside the active cluster', { a: WEST, c: EAST, b: EAST }, 'b'],
  ['a distant process, if the source refuses the near one', { a: { ...EAST, refused: EAST.groups }, b: WEST }, 'b'],
  ['only a process that has the topic', { a: { ...EAST, groups: new Set() }, b: WEST }, 'b'],
])('a failover is prepared by %s', (_, members, chosen) => {
  expect(chooseFollower(Object.entries(members), 'orders', { from: 'east', to: 'west' })).toBe(chosen);
});
