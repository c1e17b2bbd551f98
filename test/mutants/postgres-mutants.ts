/** Deliberate bugs in the PostgreSQL destination, each with a test that needs no server. */
import type { TestedMutant } from './mutants.js';

const CLIENTS = 'adapters/postgres/clients.test.ts';
const DECISIONS = 'adapters/postgres/decisions.test.ts';
const TRANSACTION = 'adapters/postgres/transaction.test.ts';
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
    to: ';',
    test: WRITER,
  },
  {
    what: 'destination: onRejected gets a good record after another process has stored the bad one',
    file: 'adapters/postgres/destination/database.ts',
    from: ' && first === rejected.record',
    to: '',
    test: TRANSACTION,
  },
  {
    what: 'destination: a running copy does not notice lost progress',
    file: 'adapters/postgres/destination/database.ts',
    from: 'if (!hasPlace) await',
    to: 'if (false) await',
    test: TRANSACTION,
  },
  {
    what: 'destination: a connection to a read-only server is kept',
    file: 'adapters/postgres/destination/database.ts',
    from: 'if (isOfConnection(cause)) connection.discard();',
    to: 'if (false) connection.discard();',
    test: TRANSACTION,
  },
  {
    what: 'destination: a late query with a callback gets a rejected promise',
    file: 'adapters/postgres/destination/guarded-client.ts',
    from: 'if (notify !== undefined) return',
    to: 'if (false) return',
    test: CLIENTS,
  },
  {
    what: 'destination: a write that succeeds only in parts is not reported',
    file: 'adapters/postgres/destination/writer.ts',
    from: 'if (report !== undefined) throw report;',
    to: '',
    test: WRITER,
  },
  {
    what: 'destination: only some SQLSTATE classes start a search for the record',
    file: 'adapters/postgres/destination/writer.ts',
    from: '!mayDependOnRecords(cause)',
    to: '!isTypicalOfRecords(cause)',
    test: WRITER,
  },
  {
    what: 'destination: each retry halves the list while a table is missing',
    file: 'adapters/postgres/destination/writer.ts',
    from: "probe === 'unused' &&",
    to: 'false &&',
    test: WRITER,
  },
  {
    what: 'destination: a probe sets a child aside whose parent comes next',
    file: 'adapters/postgres/destination/writer.ts',
    from: "probe === 'due' && isTypicalOfRecords(outcome.cause)",
    to: 'false',
    test: WRITER,
  },
  {
    what: 'destination: lists begin with one record after a missing table is back',
    file: 'adapters/postgres/destination/writer.ts',
    from: "name === 'onRejected' || isTypicalOfRecords(cause)",
    to: 'true',
    test: WRITER,
  },
  {
    what: 'destination: a missing table blames a good record',
    file: 'adapters/postgres/destination/writer.ts',
    from: '!this.#singledOut.has(shard)',
    to: 'false',
    test: WRITER,
  },
  {
    what: 'destination: a row policy counts as a missing privilege',
    file: 'adapters/postgres/destination/failures.ts',
    from: 'return routine !== ROW_POLICY',
    to: 'return true',
    test: WRITER,
  },
  {
    what: 'destination: each step of a search opens a new connection',
    file: 'adapters/postgres/destination/database.ts',
    from: 'outcome.count > 1 &&',
    to: 'false &&',
    test: TRANSACTION,
  },
  {
    what: 'destination: transaction_timeout does not shorten lists',
    file: 'adapters/postgres/destination/failures.ts',
    from: 'code === TRANSACTION_TIMEOUT',
    to: 'false',
    test: WRITER,
  },
  {
    what: 'destination: lists grow back beyond transaction_timeout',
    file: 'adapters/postgres/destination/list-sizes.ts',
    from: 'Math.min(this.timeoutMs, serverTimeoutMs)',
    to: 'this.timeoutMs',
    test: WRITER,
  },
];
