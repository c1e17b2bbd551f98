/** Deliberate errors in what a cut-over prepares. `npm run test:more -- mutants prepared:` runs them. */
import type { Mutant } from './mutants.js';

const POSITION = 'supervisor/core/subscriptions/cutover/moved-position.ts';

const CHANGES: readonly Omit<Mutant, 'seeds' | 'options'>[] = [
  {
    what: 'a gap in the acknowledgements is ignored',
    file: 'supervisor/core/subscriptions/plan.ts',
    from: '[before, position]',
    to: '[undefined, position]',
    breaks: ['consumers'],
  },
  {
    what: 'a partly acknowledged batch counts as consumed',
    file: POSITION,
    from: "this.rests?.remaining(entry, '')",
    to: "'none'",
    breaks: ['consumers'],
  },
  {
    what: 'the stop reads only the new entries',
    file: 'supervisor/core/subscriptions/cutover/partition-pass.ts',
    from: '!this.isSettledAfter(one, known)',
    to: 'false',
    breaks: ['consumers'],
  },
  {
    what: 'a guessed position is trusted',
    file: POSITION,
    from: 'source.includes(prepared.source)',
    to: 'true',
    breaks: ['consumers'],
  },
  {
    what: 'a stretch with an open original counts as consumed',
    file: 'supervisor/core/subscriptions/cutover/source-cursor.ts',
    from: 'rangeAt(this.openIn(partition), ...bounds) !== undefined',
    to: 'false',
    breaks: ['consumers'],
  },
  {
    what: 'a silent broker counts as the end of a backlog',
    file: 'supervisor/runtime/cutover/search-backlog.ts',
    from: 'counts.delivered >= ((await count()) ?? Number.POSITIVE_INFINITY)',
    to: 'true',
    breaks: ['consumers'],
  },
  {
    what: 'the entries of a deleted segment count as open',
    file: 'supervisor/runtime/cutover/position-pass.ts',
    from: "? 'none' : 'all'",
    to: "? 'none' : 'none'",
    breaks: ['consumers'],
  },
  {
    what: 'a slice reads past the copies of the next one',
    file: 'supervisor/core/comparison/slice.ts',
    from: '(this.held.has(id) ? this.held : seen)',
    to: 'seen',
    breaks: ['cutover'],
  },
];

export const POSITION_MUTANTS: readonly Mutant[] = CHANGES.map((one) => ({
  ...one,
  what: `prepared: ${one.what}`,
  seeds: 200,
  options: { scenario: 'cutover', steps: 10 },
}));
