import { expect, it } from 'vitest';
import {
  type Coverage,
  expectedDirections,
  type TopicSigns,
  verdictOf,
} from '../../../../src/supervisor/core/comparison/index.js';

const PARTS = {
  good: { type: 'checked', hasFault: false },
  faulty: { type: 'checked', hasFault: true },
  empty: { type: 'notApplicable', reason: 'empty' },
  unread: { type: 'notChecked', reason: 'no answer' },
} as const satisfies Record<string, Coverage>;

it.each([
  [['good', 'empty'], 'equal', 0],
  [['empty'], 'equal', 0],
  [[], 'cannotTell', 3],
  [['good', 'unread'], 'cannotTell', 3],
  [['unread', 'faulty', 'good'], 'different', 1],
] as const)('the parts %j give the verdict %s and the exit code %i', (names, verdict, exitCode) => {
  const parts = names.map((name) => PARTS[name]);
  expect(verdictOf(parts, 3)).toEqual({ verdict, exitCode });
});

const PRESENT = { type: 'present', cursors: [], auditedTo: [], auditedFrom: [] } as const;
const UNREAD = { type: 'unread', reason: 'no answer' } as const;

it.each<[string, string, TopicSigns, TopicSigns]>([
  ['a cursor', 'b replicated', { ...PRESENT, cursors: ['b'] }, { type: 'absent' }],
  ['only the opposite one', 'b notApplicable', PRESENT, { ...PRESENT, cursors: ['a'], policy: ['a', 'b'] }],
  ['no topic on its source', 'b notApplicable', { type: 'absent' }, { ...PRESENT, origins: ['a'] }],
  ['only a policy', 'b stopped', { ...PRESENT, policy: ['a', 'b'] }, PRESENT],
  ['only an audit on its source', 'b stopped', { ...PRESENT, auditedTo: ['b'] }, { type: 'absent' }],
  ['only an audit on its destination', 'b stopped', PRESENT, { ...PRESENT, auditedFrom: ['a'] }],
  ['only copies', 'b stopped', PRESENT, { ...PRESENT, origins: ['a'] }],
  ['a silent source', 'b notChecked', UNREAD, PRESENT],
  ['no cursor and a silent destination', 'b notChecked', PRESENT, UNREAD],
  ['an unknown destination', 'b notApplicable,c notChecked', { ...PRESENT, cursors: ['c'] }, PRESENT],
  ['swapped names', 'b notApplicable,a notChecked', { ...PRESENT, cursors: ['a'] }, PRESENT],
])('a direction with %s ends as: %s', (_, expected, a, b) => {
  const all = expectedDirections(new Map(Object.entries({ a, b })));
  expect(all.flatMap(({ from, to, type }) => (from === 'a' ? `${to} ${type}` : [])).join()).toBe(expected);
});
