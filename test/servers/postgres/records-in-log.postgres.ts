/** With `onError: console.error`, the log of a destination has no value of a record. */
import { format, inspect } from 'node:util';
import { binaryArray } from 'isthmus/adapters/postgres';
import { beforeEach, expect, it } from 'vitest';
import { copy, type Options, offer, open, ordersOf, Stage } from './destination-stage.js';

const stage = new Stage();
const TOKEN = '8f3a61c2d97b';
const RECORDS = ordersOf(1, () => TOKEN);

beforeEach(async () => {
  await stage.sql(`create table accounts (email text not null, token text unique);
    insert into accounts values ('anna', '${TOKEN}');
    create function refuse(token text) returns int language plpgsql as $$ begin raise 'bad %', token; end $$`);
});

const running =
  (sql: string, value = TOKEN): Options['write'] =>
  (client) =>
    client.query(sql, [value]);

/** Like Drizzle, this wraps each error, and puts the parameters into the message and into a field. */
const wrapping =
  (write: Options['write']): Options['write'] =>
  (client, records) =>
    write(client, records).catch((cause: unknown) => {
      throw Object.assign(new Error(`Failed query\nparams: ${TOKEN}`, { cause }), { params: [TOKEN] });
    });

function innermost(error: unknown): Error {
  return error instanceof Error && error.cause === undefined ? error : innermost((error as Error).cause);
}

it.each<[string, Options['write'], string, object]>([
  ['a missing value', running('insert into accounts values (null, $1)'), 'column "email"', { detail: TOKEN }],
  ['a repeated key', running("insert into accounts values ('', $1)"), '"accounts_token_key"', { detail: TOKEN }],
  ['broken JSON', running('select $1::jsonb', `{"token":"${TOKEN}",`), 'for type json', { where: TOKEN }],
  ['a bad number', running('select $1::int'), 'for type integer ... (SQLSTATE 22P02)', { originalMessage: TOKEN }],
  ['a bad tsquery', running('select $1::tsquery', `${TOKEN} & &`), 'in tsquery', { originalMessage: TOKEN }],
  ['an exception of a trigger', running('select refuse($1)'), 'SQLSTATE P0001', { originalMessage: TOKEN }],
  ['a wrapped bad number', wrapping(running('select $1::int')), 'for type integer', { code: '22P02' }],
  ['a wrapped missing table', wrapping(running('insert into gone values ($1)')), '"gone" does', { code: '42P01' }],
  ['a wrapped error of the client', wrapping(() => Promise.reject(new Error('read timeout'))), 'read timeout', {}],
  ['JSON.parse', async () => JSON.parse(TOKEN), 'cannot be parsed', { originalMessage: 'JSON' }],
  ['BigInt', async () => BigInt(TOKEN), 'cannot be parsed', { originalMessage: TOKEN }],
  ['binaryArray', async () => binaryArray('int4', [TOKEN as never]), 'does not fit int4', {}],
])('the reports of %s name the fault, and only code can read the record', async (_, write, text, fields) => {
  const reports = copy(RECORDS, await open(stage.url, { write, onRejected: undefined }));
  await expect.poll(() => reports.join(), { interval: 5 }).toContain(text);
  for (const report of reports) expect(format(report) + inspect(report, { depth: null })).not.toContain(TOKEN);
  const cause = innermost(reports.at(-1));
  for (const [field, value] of Object.entries(fields)) expect(Reflect.get(cause, field)).toContain(value);
});

it('onRejected can print its error, and can store the whole text of the server', async () => {
  const errors: Parameters<NonNullable<Options['onRejected']>>[2][] = [];
  const onRejected: Options['onRejected'] = (_client, _record, error) => errors.push(error);
  await offer(await open(stage.url, { write: running('select $1::int'), onRejected }), RECORDS);
  expect(errors.map(({ originalMessage }) => originalMessage)).toEqual([expect.stringContaining(TOKEN)]);
  expect(format(errors) + JSON.stringify(errors)).not.toContain(TOKEN);
});
