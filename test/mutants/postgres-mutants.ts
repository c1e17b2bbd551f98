/** Deliberate bugs in the PostgreSQL destination, each with a test that needs no server. */
import type { TestedMutant } from './mutants.js';

const CLIENTS = 'forwarding/postgres/clients.test.ts';
const DECISIONS = 'forwarding/postgres/decisions.test.ts';
const TRANSACTION = 'forwarding/postgres/transaction.test.ts';
const WRITER = 'forwarding/postgres/writer.test.ts';

export const POSTGRES_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'destination: a transaction commits although only some windows were swapped',
    file: 'forwarding/postgres/rows.ts',
    from: 'return changes.every(',
    to: 'return changes.some(',
    test: DECISIONS,
  },
  {
    what: 'destination: a missing partition of a table sets good records aside',
    file: 'forwarding/postgres/failures.ts',
    from: ' || isPartitionMissing) return',
    to: ') return',
    test: DECISIONS,
  },
  {
    what: 'destination: a swap that was sent ahead counts for another window',
    file: 'forwarding/postgres/plan.ts',
    from: ' && other.before === before',
    to: '',
    test: DECISIONS,
  },
  {
    what: 'destination: the first part of an offer ends its shard',
    file: 'forwarding/postgres/offer-parts.ts',
    from: ' ended: undefined,',
    to: '',
    test: DECISIONS,
  },
  {
    what: 'destination: the offers of one shard use several connections at once',
    file: 'forwarding/postgres/shard-lanes.ts',
    from: 'this.#busy.get(source) ?? {',
    to: '{',
    test: DECISIONS,
  },
  {
    what: 'destination: lists do not shrink after a timeout',
    file: 'forwarding/postgres/list-sizes.ts',
    from: 'const SHRINK = 8',
    to: 'const SHRINK = 1',
    test: WRITER,
  },
  {
    what: 'destination: each retry of a blocked record writes the whole list',
    file: 'forwarding/postgres/writer.ts',
    from: 'this.#sizes.block(shard);',
    to: ';',
    test: WRITER,
  },
  {
    what: 'destination: onRejected gets a good record after another process has stored the bad one',
    file: 'forwarding/postgres/database.ts',
    from: ' && first === rejected.record',
    to: '',
    test: TRANSACTION,
  },
  {
    what: 'destination: a running copy does not notice lost progress',
    file: 'forwarding/postgres/database.ts',
    from: 'if (!hasPlace) await',
    to: 'if (false) await',
    test: TRANSACTION,
  },
  {
    what: 'destination: a connection to a read-only server is kept',
    file: 'forwarding/postgres/database.ts',
    from: 'if (isOfConnection(cause)) connection.discard();',
    to: 'if (false) connection.discard();',
    test: TRANSACTION,
  },
  {
    what: 'destination: a late query with a callback gets a rejected promise',
    file: 'forwarding/postgres/guarded-client.ts',
    from: 'if (notify !== undefined) return',
    to: 'if (false) return',
    test: CLIENTS,
  },
  {
    what: 'destination: a write that succeeds only in parts is not reported',
    file: 'forwarding/postgres/writer.ts',
    from: 'if (report !== undefined) throw report;',
    to: '',
    test: WRITER,
  },
  {
    what: 'destination: only some SQLSTATE classes start a search for the record',
    file: 'forwarding/postgres/writer.ts',
    from: '!mayDependOnRecords(cause)',
    to: '!isTypicalOfRecords(cause)',
    test: WRITER,
  },
  {
    what: 'destination: each retry halves the list while a table is missing',
    file: 'forwarding/postgres/writer.ts',
    from: "probe === 'unused' &&",
    to: 'false &&',
    test: WRITER,
  },
  {
    what: 'destination: a probe sets a child aside whose parent comes next',
    file: 'forwarding/postgres/writer.ts',
    from: "probe === 'due' && isTypicalOfRecords(outcome.cause)",
    to: 'false',
    test: WRITER,
  },
  {
    what: 'destination: lists begin with one record after a missing table is back',
    file: 'forwarding/postgres/writer.ts',
    from: "name === 'onRejected' || isTypicalOfRecords(cause)",
    to: 'true',
    test: WRITER,
  },
  {
    what: 'destination: a missing table blames a good record',
    file: 'forwarding/postgres/writer.ts',
    from: '!this.#singledOut.has(shard)',
    to: 'false',
    test: WRITER,
  },
  {
    what: 'destination: a row policy counts as a missing privilege',
    file: 'forwarding/postgres/failures.ts',
    from: 'return routine !== ROW_POLICY',
    to: 'return true',
    test: WRITER,
  },
  {
    what: 'destination: each step of a search opens a new connection',
    file: 'forwarding/postgres/database.ts',
    from: 'outcome.count > 1 &&',
    to: 'false &&',
    test: TRANSACTION,
  },
  {
    what: 'destination: transaction_timeout does not shorten lists',
    file: 'forwarding/postgres/failures.ts',
    from: 'code === TRANSACTION_TIMEOUT',
    to: 'false',
    test: WRITER,
  },
  {
    what: 'destination: lists grow back beyond transaction_timeout',
    file: 'forwarding/postgres/list-sizes.ts',
    from: 'Math.min(this.timeoutMs, serverTimeoutMs)',
    to: 'this.timeoutMs',
    test: WRITER,
  },
];
