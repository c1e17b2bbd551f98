/** How the destination divides lists, on windows in memory. */
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import type { Database } from '../../../src/forwarding/postgres/database.js';
import { Timeout } from '../../../src/forwarding/postgres/failures.js';
import { checkedSettings } from '../../../src/forwarding/postgres/options.js';
import { planOf } from '../../../src/forwarding/postgres/plan.js';
import { Writer } from '../../../src/forwarding/postgres/writer.js';
import { HOST, ONLY_POOL, rowOf, rowsAt, serverError, spanOf } from './offers.js';

/** `write` returns its error, or how long it has taken. */
function stageOf(write: (records: number[]) => Error | number, onRejected?: () => void, serverTimeoutMs?: number) {
  const rows = new Map(rowsAt({ a: -1, b: 49 }).map((row) => [row.source, row]));
  const stored: (number | string)[] = [];
  const sizes: number[] = [];
  const transact: Database<number>['transact'] = async (offers, _, rejected) => {
    const { batches, changes, answers } = planOf(offers, [...rows.values()], ONLY_POOL, HOST);
    const records = rejected ? [] : batches.flatMap((batch) => batch.records);
    const [first = 0] = records;
    const count = records.length;
    if (count > 0) sizes.push(count);
    const result = write(records);
    if (result instanceof Error)
      return { type: 'failed', name: 'write', cause: result, count, first, shard: `${batches[0]?.source}` };
    for (const change of changes) rows.set(change.source, rowOf(change));
    stored.push(...(rejected ? [`rejected ${rejected.record}`] : records));
    return { type: 'committed', answers, written: count, elapsedMs: result, serverTimeoutMs };
  };
  const settings = checkedSettings<number, unknown>(
    { name: 'n', startsEmpty: [], source: HOST, write: async () => 0, onRejected },
    1,
  );
  return { writer: new Writer({ transact }, settings, { now: () => 0 }), stored, sizes };
}

const ROW_POLICY = serverError('42501', { routine: 'ExecWithCheckOptions' });

const refusing = (bad: readonly number[]) => (records: number[]) =>
  records.some((record) => bad.includes(record)) ? serverError('22P02') : 0;

it('each record is stored or rejected once and in order, wherever the bad records are', () =>
  fc.assert(
    fc.asyncProperty(fc.array(fc.nat(99), { maxLength: 60 }), fc.nat(49), fc.nat(49), async (bad, known, cut) => {
      const { writer, stored } = stageOf(refusing(bad), () => undefined);
      await writer.store([spanOf('a', -1, known)], 0);
      const answers = await writer.store([spanOf('a', -1, cut), spanOf('a', cut, 49), spanOf('b', 49, 99)], 0);
      expect(answers).toEqual([{ has: `${Math.max(known, cut)}` }, { has: '49' }, { has: '99' }]);
      expect(stored).toEqual(spanOf('', -1, 99).records.map((id) => (bad.includes(id) ? `rejected ${id}` : id)));
    }),
  ));

it('each write halves the records among which a rejected record is', async () => {
  const { writer, sizes } = stageOf(refusing([63]), () => undefined);
  await writer.store([spanOf('a', -1, 63)], 0);
  expect(sizes).toEqual([64, 32, 16, 8, 4, 2, 1, 1]);
});

it('the search for a bad record does not reject a child whose parent comes next', async () => {
  const write = (records: number[]) => {
    if (records.includes(1_000)) return serverError('22P02');
    return Number(records.at(-1)) % 2 === 0 ? serverError('23503') : 0;
  };
  const { writer, stored } = stageOf(write, () => undefined);
  await writer.store([spanOf('a', -1, 1_000)], 0);
  expect(stored.filter((entry) => typeof entry === 'string')).toEqual(['rejected 1000']);
});

it('the records before a blocked record are stored, and ever more retries write that record alone', async () => {
  const bad = [600];
  const { writer, stored, sizes } = stageOf(refusing(bad));
  const offer = spanOf('a', -1, 999);
  const withLists: number[] = [];
  for (let retry = 0; retry < 40; retry++) {
    await expect(writer.store([offer], 0)).rejects.toThrow('position 600 of "a"');
    if (sizes.splice(0).join() !== '1') withLists.push(retry);
  }
  expect(stored).toEqual(offer.records.slice(0, 600));
  expect(withLists).toEqual([0, 1, 2, 4, 8, 16, 32]);
  bad.pop();
  await writer.store([offer], 0);
  await writer.store([spanOf('a', 999, 1_999)], 0);
  expect(sizes).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 145, 1_000]);
});

it.each([
  ["an error of the host's code", new Error('a bug')],
  ['an exception of a trigger', serverError('P0001')],
  ['an error of an extension', serverError('XX000')],
  ['a row policy', ROW_POLICY],
  ['the code of a conflict from a trigger', serverError('40001', { routine: 'exec_stmt_raise' })],
  ['a missing table that only it needs', serverError('42P01')],
  ['an error that write swallows', serverError('25P02')],
])('a record that fails with %s blocks its shard, and does not go to onRejected', async (_, error) => {
  const { writer, stored } = stageOf(
    (records) => (records.includes(2) ? error : 0),
    () => undefined,
  );
  for (const _retry of [1, 2])
    await expect(writer.store([spanOf('a', -1, 3)], 0)).rejects.toThrow(
      'write has failed for the record at position 2',
    );
  expect(stored).toEqual([0, 1]);
});

it.each([
  ['a rejection', serverError('22P02')],
  ['a timeout', new Timeout()],
])('a record blocks its shard if onRejected fails with %s', async (_, cause) => {
  const failed = { type: 'failed', count: 1, first: 0, shard: 'a' } as const;
  const transact = vi
    .fn<Database<number>['transact']>()
    .mockResolvedValueOnce({ ...failed, name: 'write', cause: serverError('22P02') })
    .mockResolvedValueOnce({ ...failed, name: 'onRejected', cause });
  const settings = checkedSettings<number, unknown>(
    { name: 'n', startsEmpty: [], source: HOST, write: vi.fn(), onRejected: vi.fn() },
    1,
  );
  const storing = new Writer({ transact }, settings, { now: () => 0 }).store([spanOf('a', -1, 0)], 0);
  await expect(storing).rejects.toThrow('onRejected has failed for the record at position 0');
});

it('lists shrink after a timeout, stay short while write is slow, and then grow back', async () => {
  let recordMs = 100;
  const { writer, sizes } = stageOf(({ length }) => (length * recordMs > 30_000 ? new Timeout() : length * recordMs));
  await expect(writer.store([spanOf('a', -1, 639)], 0)).rejects.toThrow(Timeout);
  await writer.store([spanOf('a', -1, 639)], 0);
  expect(sizes.splice(0)).toEqual([640, 80, 150, 150, 150, 110]);
  recordMs = 1;
  await writer.store([spanOf('a', 639, 2_889)], 0);
  expect(sizes).toEqual([150, 300, 600, 1_200]);
});

it('a write that succeeds only in parts is reported after its records are stored', async () => {
  const { writer, stored } = stageOf(({ length }) => (length > 1 ? serverError('21000') : 0));
  await expect(writer.store([spanOf('a', -1, 39)], 0)).rejects.toThrow(/only in smaller parts.*21000/);
  expect(stored).toHaveLength(40);
});

it.each(['55P03', '40P01', '40001', '25006', '53100', '57P01', '08006'])(
  'the error %s neither divides nor shrinks a list',
  async (code) => {
    const { writer, sizes } = stageOf(() => serverError(code));
    for (const _ of [1, 2]) await expect(writer.store([spanOf('a', -1, 99)], 0)).rejects.toThrow(code);
    expect(sizes).toEqual([100, 100]);
  },
);

it("lists grow back only to half of the server's transaction_timeout", async () => {
  const write = ({ length }: number[]) => (length > 2_000 ? serverError('25P04') : length);
  const { writer, sizes } = stageOf(write, undefined, 2_000);
  await expect(writer.store([spanOf('a', -1, 3_999)], 0)).rejects.toThrow('25P04');
  await writer.store([spanOf('a', -1, 3_999)], 0);
  expect(sizes).toEqual([4_000, 500, 1_000, 1_000, 1_000, 500]);
});

it('a record with an unknown error is named, and exactly the records before it are stored, wherever it is', () =>
  fc.assert(
    fc.asyncProperty(fc.nat(99), fc.constantFrom(ROW_POLICY, serverError('42601')), async (bad, error) => {
      const { writer, stored, sizes } = stageOf(
        (records) => (records.includes(bad) ? error : 0),
        () => undefined,
      );
      const store = () => writer.store([spanOf('a', -1, 49), spanOf('b', 49, 99)], 0);
      await expect(store()).rejects.toThrow(`position ${bad} of`);
      sizes.length = 0;
      await expect(store()).rejects.toThrow(`position ${bad} of`);
      expect(sizes.length).toBeLessThanOrEqual(2);
      expect(stored).toEqual(spanOf('', -1, bad - 1).records);
    }),
  ));

it.each([
  ['a missing table', serverError('42P01')],
  ['a missing privilege', serverError('42501', { routine: 'aclcheck_error' })],
  ['a syntax error', serverError('42601', { position: '8' })],
])('%s costs two writes for each retry, blames no record, and leaves lists whole after its fix', async (_, error) => {
  let result: Error | number = error;
  const { writer, sizes } = stageOf(() => result);
  for (let retry = 0; retry < 3; retry++) await expect(writer.store([spanOf('a', -1, 999)], 0)).rejects.toBe(error);
  result = 0;
  await writer.store([spanOf('a', -1, 999)], 0);
  expect(sizes).toEqual([1_000, 1, 1_000, 1, 1_000, 1, 1_000]);
});

it('a missing table blames no record in a shard whose bad record has since been stored', async () => {
  const error = serverError('42P01');
  let bad = [2];
  const { writer } = stageOf((records) => (records.some((record) => bad.includes(record)) ? error : 0));
  await expect(writer.store([spanOf('a', -1, 3)], 0)).rejects.toThrow('position 2');
  bad = [4, 5];
  await writer.store([spanOf('a', -1, 3)], 0);
  await expect(writer.store([spanOf('a', 3, 5)], 0)).rejects.toBe(error);
});

it('the probe after a passing failure does not reject a child whose parent comes next', async () => {
  const write = vi
    .fn((records: number[]): Error | number => (records.length === 1 ? serverError('23503') : 0))
    .mockReturnValueOnce(serverError('42P01'));
  const { writer, stored } = stageOf(write, () => undefined);
  await writer.store([spanOf('a', -1, 1)], 0);
  expect(stored).toEqual([0, 1]);
});
