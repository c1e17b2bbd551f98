/** Deliberate errors in the code that reports what a source has deleted. */
import type { Mutant, TestedMutant } from './mutants.js';

const LOSSY = { hosts: 'none', faults: ['evict', 'outage'] } as const;

export const SIMULATED_LOSS_MUTANTS: readonly Mutant[] = [
  {
    what: 'a deleted ledger is passed without a report',
    file: 'supervisor/core/replication/segment/source-gaps.ts',
    from: 'this.record(loss);',
    to: '',
    breaks: ['reports'],
    seeds: 300,
    options: LOSSY,
  },
  {
    what: 'every deleted ledger is reported as a certain loss',
    file: 'supervisor/runtime/restores/gaps.ts',
    from: "answer === 'lost' ? 'certain' : 'possible'",
    to: "'certain'",
    breaks: ['reports'],
    seeds: 200,
    options: LOSSY,
  },
  {
    what: 'a segment is pruned before it is drained, without a report',
    file: 'supervisor/runtime/replicator/deleted-segments.ts',
    from: 'if (stored === undefined || stored.drained) return { record: stored };',
    to: 'return { record: stored && { ...stored, drained: true } };',
    breaks: ['reports'],
    seeds: 300,
    options: LOSSY,
  },
];

const inLedgers = (what: string, file: string, from: string, to: string): TestedMutant => ({
  what,
  file: `pulsar/adapter/source/${file}`,
  from,
  to,
  test: 'pulsar/adapter/source/ledgers.slow.test.ts',
});

export const TESTED_LOSS_MUTANTS: readonly TestedMutant[] = [
  inLedgers(
    'a reader at the start of a later ledger counts as having passed nothing',
    'segment-lock.ts',
    'const upTo = boundAt(start);',
    'const upTo = entryAt(start);',
  ),
  {
    what: 'the notes do not show that a restored destination lacks a deleted ledger',
    file: 'supervisor/runtime/restores/gaps.ts',
    from: '!first || !isAfter(last, from) || !hasReached(upTo, first)',
    to: 'true',
    test: 'pulsar/adapter/source/ledgers.slow.test.ts',
  },
  {
    what: 'a deleted ledger is reported although nothing can have deleted a message',
    file: 'supervisor/core/replication/continuity/decision.ts',
    from: "row({ gap: ['unknown'], absence: ['brief'] }, 'continues',",
    to: "row({ gap: ['unknown'] }, 'maybeLost',",
    test: 'pulsar/adapter/source/ledgers.slow.test.ts',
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
    '!this.feed.passEmpty(upTo)',
    'false',
  ),
  inLedgers(
    'a topic that is acknowledged up to an empty ledger counts as empty',
    'source.ts',
    ': lock.lastAcknowledged();',
    ': undefined;',
  ),
];
