/** `testBroker` must find each planted bug in `changes` of a store, and pass the correct variants. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { journalAround, journalWith, type Quirks } from './brokers/changes/journal.js';
import { setupWith, type Variant } from './brokers/changes/setup.js';
import { tutorial } from './brokers/tutorial-bugs.js';
import { verdictOn } from './brokers/verdict.js';

/** The check of `changes` comes before the histories, so one history is enough. */
function verdictOnStore(variant: Variant): Promise<string> {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  return verdictOn(setupWith(variant), { seeds: 1 });
}

const quirky = (quirks: Quirks, rest?: Partial<Variant>): Variant => ({ journal: journalWith(quirks), ...rest });
const around = (...args: Parameters<typeof journalAround>): Variant => ({ journal: journalAround(...args) });
const returning = (fields: object) => around(async (correct) => ({ ...(await correct()), ...fields }));

const NAMES_ALL = 'must name each topic';
const LATE_COMMIT = 'A sequence number or a time from before the commit is not enough';
const ONE_MOMENT = 'Take the token and the topics from one moment';
const CONSUMES_NOTHING = 'must consume nothing';
const CANNOT_TELL = 'Return `topics: undefined` for a token from before a failover';

const BUGS: [bug: string, variant: Variant, found: string, rule: string][] = [
  [
    'leaves out the writes',
    quirky({ ignores: ['write', 'other'] }),
    'leaves out a write to the topic "orders" without any fault',
    NAMES_ALL,
  ],
  [
    'leaves out the writes, but names each record and copy',
    quirky({ ignores: ['write'] }),
    'leaves out a write to the topic "orders" without any fault',
    NAMES_ALL,
  ],
  [
    'leaves out the copies',
    quirky({ ignores: ['copy', 'other'] }),
    'leaves out a copy in the topic "orders"',
    NAMES_ALL,
  ],
  [
    'names only the last changed topic',
    quirky({ namesOnlyLast: true }),
    'leaves out a write to the topic "audit" without any fault',
    NAMES_ALL,
  ],
  [
    'leaves out the creation by a client',
    quirky({ ignores: ['creation', 'other'] }),
    'leaves out the creation of the topic "audit" without any fault',
    NAMES_ALL,
  ],
  [
    'leaves out the creation by the replication',
    quirky({ ignores: ['createTopic', 'other'] }),
    'leaves out the creation of the topic "audit2" without any fault',
    NAMES_ALL,
  ],
  [
    'leaves out a deletion',
    quirky({ ignores: ['deletion', 'other'] }),
    'leaves out the deletion of the topic "audit" without any fault',
    NAMES_ALL,
  ],
  [
    'leaves out a new generation',
    quirky({ ignores: ['generation', 'other'] }),
    'leaves out a new generation of the topic "audit" without any fault',
    NAMES_ALL,
  ],
  [
    'leaves out a new layout',
    quirky({ ignores: ['layout', 'other'] }),
    'leaves out a new layout of the topic "orders" without any fault',
    NAMES_ALL,
  ],
  [
    'numbers a write before its commit',
    quirky({ numbersEarly: ['write'] }),
    'leaves out a write to the topic "orders" after statement 2 of `produce` has waited for a later write and a call of `changes`',
    LATE_COMMIT,
  ],
  [
    'numbers each change before its commit, and has no hook',
    quirky({ numbersEarly: ['write', 'createTopic'] }, { without: ['intercept', 'backUp'] }),
    'leaves out the creation of the topic "audit3" after a transaction has waited for a later write and a call of `changes`',
    LATE_COMMIT,
  ],
  [
    'records a change before its transaction',
    quirky({ records: 'before' }),
    'leaves out the creation of the topic "audit3" after a transaction has waited for a later write and a call of `changes`',
    LATE_COMMIT,
  ],
  [
    'records a write after its commit',
    quirky({ records: 'after' }),
    'leaves out a write to the topic "orders" while statement 3 of `produce` waits',
    LATE_COMMIT,
  ],
  [
    'reads the list before the token',
    quirky({ first: 'list' }),
    'leaves out a write to the topic "orders" after statement 2 of `changes` has waited for that write',
    ONE_MOMENT,
  ],
  [
    'reads the list before the token, and has no hook',
    quirky({ first: 'list' }, { without: ['intercept', 'backUp'] }),
    'leaves out a write to the topic "orders" after that write has raced with calls of `changes`',
    ONE_MOMENT,
  ],
  [
    'deletes the changes that it has named',
    quirky({ deletes: 'named' }),
    'leaves out a write to the topic "orders" in a second call with the same token',
    CONSUMES_NOTHING,
  ],
  [
    'deletes the changes before the token of a reader',
    quirky({ deletes: 'earlier' }),
    'leaves out a write to the topic "orders" in a second call with the same token',
    CONSUMES_NOTHING,
  ],
  [
    'names only the changes of its own process',
    quirky({ keptIn: 'firstProcess' }),
    'leaves out a write to the topic "orders" on `secondStore`',
    'must see the same changes',
  ],
  [
    'forgets its changes in a crash',
    quirky({ keptIn: 'process' }),
    'leaves out a write to the topic "audit" after a crash',
    'Keep the changes in the store',
  ],
  [
    'asks a replica',
    quirky({ keptIn: 'replica' }),
    'leaves out a write to the topic "orders" while the replica lags',
    'must ask the primary',
  ],
  [
    'has only a count in its token',
    quirky({ prefix: 'none' }),
    'returns a list for a token from before a failover under the running broker',
    CANNOT_TELL,
  ],
  [
    'has only a count in its token, and no life',
    quirky({ prefix: 'none' }, { hasLives: false }),
    'returns a list for a token from before a failover under the running broker',
    CANNOT_TELL,
  ],
  [
    'accepts the token of an earlier life',
    quirky({ prefix: 'restores' }, { hasLifeOfEachStart: true }),
    'returns a list for a token of an earlier life after a crash',
    CANNOT_TELL,
  ],
  [
    'returns a list without a token',
    returning({ topics: [] }),
    'returns a list without a token',
    'if `since` is undefined',
  ],
  [
    'throws for an unknown token',
    around(async (correct, since) => {
      const result = await correct();
      if (since !== undefined && result.topics === undefined) throw new Error('unknown token');
      return result;
    }),
    'fails for a token from before a failover under the running broker: unknown token',
    'return a new token and `topics: undefined`',
  ],
];

const WRONG_FORMS: [form: string, variant: Variant, message: string][] = [
  ['a result that is no object', around(async () => []), 'the result of `changes` is []: must be an object'],
  ['a token that is a number', returning({ token: 7 }), '`token` in the result of `changes` is 7: must be a string'],
  [
    'topics in a set',
    returning({ topics: new Set() }),
    '`topics` in the result of `changes` is of the type Set: must be an array',
  ],
  [
    'rows in place of names',
    returning({ topics: [{ name: 'a' }] }),
    'a topic in the result of `changes` is {"name":"a"}: must be a string',
  ],
  [
    '`changes` that is no function',
    quirky({}, { store: { changes: true } }),
    '`changes` of the store is true: must be a function',
  ],
  ...[0, 1.5, '8'].map((topicsAtOnce): [string, Variant, string] => [
    `${JSON.stringify(topicsAtOnce)} as \`topicsAtOnce\``,
    quirky({}, { store: { topicsAtOnce } }),
    `\`topicsAtOnce\` of the store is ${JSON.stringify(topicsAtOnce)}: must be a safe integer of 1 or more`,
  ]),
];

let calls = 0;

const CORRECT: [store: string, variant: Variant][] = [
  ['names just the changed topics, and has `topicsAtOnce`', quirky({}, { store: { topicsAtOnce: 1 } })],
  ['also names the topics with a record, and reads the token first', quirky({ ignores: [], first: 'token' })],
  [
    'names each topic twice, and one that it does not have',
    around(async (correct) => {
      const { token, topics } = await correct();
      return { token, topics: topics && [...topics, 'unknown', ...topics] };
    }),
  ],
  [
    'returns no list in two of three calls',
    around(async (correct) => ({ ...(await correct()), ...(calls++ % 3 > 0 && { topics: undefined }) })),
  ],
  [
    'keeps its changes in memory, and takes a new life at each start',
    quirky({ keptIn: 'process' }, { hasLifeOfEachStart: true }),
  ],
  ['has no life, and counts its restores', quirky({ prefix: 'restores' }, { hasLives: false })],
];

describe('testBroker', () => {
  it.each(BUGS)('rejects a store whose `changes` %s', async (_, variant, found, rule) => {
    const [first, second] = (await verdictOnStore(variant)).split('\n');
    expect(first).toBe(`changes: \`changes\` ${found}.`);
    expect(second).toContain(rule);
  });

  it.each(WRONG_FORMS)('rejects a store with %s', async (_, variant, message) => {
    expect(await verdictOnStore(variant)).toBe(message);
  });

  it.each(CORRECT)('passes a store that %s', async (_, variant) => {
    expect(await verdictOnStore(variant)).toBe('accepted');
  });

  it("passes the tutorial's store with a `changes` that never returns a list", async () => {
    const member = "changes: async () => ({ token: '', topics: undefined }),";
    const setup = await tutorial([
      'examples/replication/5-tutorial/cluster-store.ts',
      'listGenerations:',
      `${member} listGenerations:`,
    ]);
    expect(await verdictOn(setup, { seeds: 1 })).toBe('accepted');
  });
});
