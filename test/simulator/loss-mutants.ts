/** Deliberate errors in the code that reports what a source has deleted. */
import type { Mutant, TestedMutant } from './mutants.js';

const LOSSY = { hosts: 'none', faults: ['evict', 'outage'] } as const;

export const SIMULATED_LOSS_MUTANTS: readonly Mutant[] = [
  {
    what: 'a deleted ledger is passed without a report',
    file: 'core/replication/segment/source-gaps.ts',
    from: 'if (loss !== undefined) this.record(loss);',
    to: '',
    breaks: ['reports'],
    seeds: 300,
    options: LOSSY,
  },
  {
    what: 'every deleted ledger is reported as a certain loss',
    file: 'runtime/replicator/losses.ts',
    from: "held === 'entries', record)",
    to: 'true, record)',
    breaks: ['reports'],
    seeds: 200,
    options: LOSSY,
  },
  {
    what: 'a segment is pruned before it is drained, without a report',
    file: 'runtime/replicator/losses.ts',
    from: 'if (stored === undefined || stored.drained) return { record: stored };',
    to: 'return { record: stored && { ...stored, drained: true } };',
    breaks: ['reports'],
    seeds: 300,
    options: LOSSY,
  },
];

const inLedgers = (what: string, file: string, from: string, to: string): TestedMutant => ({
  what,
  file: `adapters/pulsar/source/${file}`,
  from,
  to,
  test: 'adapters/pulsar/ledgers.test.ts',
});

export const TESTED_LOSS_MUTANTS: readonly TestedMutant[] = [
  inLedgers(
    'a reader at the start of a later ledger counts as having passed nothing',
    'segment-lock.ts',
    'const upTo = boundAt(start);',
    'const upTo = entryAt(start);',
  ),
  {
    what: 'a brief absence also excuses the ledgers that were deleted before it',
    file: 'adapters/pulsar/source/segment-lock.ts',
    from: ' && !isAfter(this.options.readUpTo, after)',
    to: '',
    test: 'adapters/pulsar/source.test.ts',
  },
  inLedgers(
    'a reader that a time to live has moved is trusted',
    'segment-lock.ts',
    'return !isLedgerChange;',
    'return false;',
  ),
  inLedgers(
    'the cursor does not follow the subscription into a new ledger',
    'segment-lock.ts',
    'this.feed.passEmpty(upTo);',
    'void upTo;',
  ),
  inLedgers(
    'a topic that is acknowledged up to an empty ledger counts as empty',
    'source.ts',
    ': lock.lastAcknowledged();',
    ': undefined;',
  ),
];
