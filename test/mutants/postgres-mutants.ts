/** Deliberate bugs in the PostgreSQL destination, each with a test that needs no server. */
import type { TestedMutant } from './mutants.js';

const DECISIONS = 'adapters/postgres/decisions.test.ts';
const WRITER = 'adapters/postgres/writer.test.ts';

export const POSTGRES_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'destination: a transaction commits although only some windows were swapped',
    file: 'adapters/postgres/destination/rows.ts',
    from: 'return changes.every(',
    to: 'return changes.some(',
    test: DECISIONS,
  },
  {
    what: 'destination: a missing partition of a table sets good records aside',
    file: 'adapters/postgres/destination/failures.ts',
    from: ' || isPartitionMissing) return',
    to: ') return',
    test: DECISIONS,
  },
  {
    what: 'destination: a swap that was sent ahead counts for another window',
    file: 'adapters/postgres/destination/plan.ts',
    from: ' && other.before === before',
    to: '',
    test: DECISIONS,
  },
  {
    what: 'destination: the first part of an offer ends its shard',
    file: 'adapters/postgres/destination/parts.ts',
    from: ' ended: undefined,',
    to: '',
    test: DECISIONS,
  },
  {
    what: 'destination: the offers of one shard use several connections at once',
    file: 'adapters/postgres/destination/lanes.ts',
    from: 'this.#busy.get(source) ?? {',
    to: '{',
    test: DECISIONS,
  },
  {
    what: 'destination: lists do not shrink after a timeout',
    file: 'adapters/postgres/destination/list-sizes.ts',
    from: 'const SHRINK = 8',
    to: 'const SHRINK = 1',
    test: WRITER,
  },
  {
    what: 'destination: each retry of a blocked record writes the whole list',
    file: 'adapters/postgres/destination/writer.ts',
    from: 'this.#sizes.block(shard);',
    to: '',
    test: WRITER,
  },
];
