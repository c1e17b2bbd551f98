/** Creates the schema of a store, or checks the schema that exists. A refusal changes nothing. */
import { createHash } from 'node:crypto';
import { checkVersion, IsthmusError, messageOf, show } from '../../modules/errors.js';
import { type PoolConnections, type Query, resultOf, stateOf } from './connections.js';
import { lifeFunctionIn } from './life-function.js';
import { readFunctionsIn } from './read-functions.js';
import { KEYS, TABLES, tablesIn, VERSION } from './tables.js';
import { writeFunctionsIn } from './write-functions.js';

/** It has unlogged sequences. */
const OLDEST_SERVER = 15;
const PRIVILEGES = ['SELECT', 'INSERT', 'UPDATE', 'DELETE'];
const OF_SEQUENCE = ['SELECT', 'UPDATE'];
const RELATIONS = [...TABLES, ...KEYS];
const SQLSTATE = { noPrivilege: '42501', noColumn: '42703' };
/** A table, a function or a type of that name exists. */
const DUPLICATE = /^(42P07|42723|42710)$/;

interface Found {
  readonly major: number;
  readonly encoding: string;
  readonly isolation: string;
  readonly isStandby: boolean;
  readonly role: string;
  /** Null if the schema is missing. */
  readonly mayUse: boolean | null;
  /** For each table or key of the store that exists: true if the role has all privileges that it needs. */
  readonly tables: Readonly<Record<string, boolean>> | null;
}

/** What the sessions of the pool do unless a transaction says otherwise. */
export interface Defaults {
  readonly isReadCommitted: boolean;
}

export function channelOf(schema: string): string {
  return `isthmus_${createHash('sha256').update(schema).digest('hex').slice(0, 32)}`;
}

/** `name` consists of letters, digits and underscores. */
export function prepareSchema(connections: PoolConnections, name: string): Promise<Defaults> {
  return connections.use(async ({ client, query }) => {
    if ('native' in client) refuse('the pool is of pg.native, which cannot read a binary COPY: must be a pg.Pool');
    let found = await look(query, connections.settings, name);
    checkServer(found);
    if (found.tables?.ready_store === undefined) {
      await query(beginAlone(connections.settings, name));
      found = await look(query, '', name);
      if (found.tables?.ready_store === undefined) await create(query, name, found);
      await query('COMMIT');
      found = await look(query, connections.settings, name);
    }
    await checkTables(query, connections.settings, name, found);
    await followRename(query, connections.settings, name);
    return { isReadCommitted: found.isolation === 'read committed' };
  });
}

/** The lock lets several processes start at once. */
function beginAlone(settings: string, name: string): string {
  return `BEGIN; ${settings}; SELECT pg_advisory_xact_lock(hashtextextended('${channelOf(name)}', 1))`;
}

function functionsOf(name: string): string {
  const [schema, channel] = [`"${name}"`, channelOf(name)];
  return `${lifeFunctionIn(schema, channel)}${readFunctionsIn(schema)}${writeFunctionsIn(schema, channel)}`;
}

/** The functions of a renamed schema would work on the tables of the former name, which another store can have. */
async function followRename(query: Query, settings: string, name: string): Promise<void> {
  const schema = `"${name}"`;
  const [row] = await query(`${settings}; SELECT schema_name FROM ${schema}.ready_store`);
  if (row?.schema_name === schema) return;
  const functions = functionsOf(name).replaceAll('CREATE FUNCTION', 'CREATE OR REPLACE FUNCTION');
  const update = `UPDATE ${schema}.ready_store SET schema_name = '${schema}'`;
  await query(`${beginAlone(settings, name)}; ${functions} ${update}; COMMIT`).catch((cause: unknown) => {
    if (stateOf(cause) !== SQLSTATE.noPrivilege) throw cause;
    refuse(`the schema ${schema} had the name ${row?.schema_name} before: open the store once as its owner`, cause);
  });
}

async function look(query: Query, settings: string, name: string): Promise<Found> {
  const hasEach = (privileges: readonly string[]) =>
    privileges.map((privilege) => `has_table_privilege(class.oid, '${privilege}')`).join(' AND ');
  const hasAll = `CASE relkind WHEN 'i' THEN true WHEN 'S' THEN ${hasEach(OF_SEQUENCE)} ELSE ${hasEach(PRIVILEGES)} END`;
  const rows = await query(`${settings}; SELECT json_build_object(
      'major', current_setting('server_version_num')::int / 10000,
      'encoding', current_setting('server_encoding'),
      'isolation', current_setting('default_transaction_isolation'),
      'isStandby', pg_is_in_recovery(),
      'role', quote_ident(current_user),
      'mayUse', (SELECT has_schema_privilege(oid, 'USAGE') FROM pg_namespace WHERE nspname = '${name}'),
      'tables', (
        SELECT json_object_agg(relname, ${hasAll}) FROM pg_class AS class JOIN pg_namespace AS space ON space.oid = relnamespace
        WHERE nspname = '${name}' AND relname = ANY ('{${RELATIONS.join(',')}}'))) AS result`);
  return resultOf(rows);
}

function checkServer({ major, encoding, isStandby }: Found): void {
  if (major < OLDEST_SERVER) refuse(`the server is PostgreSQL ${major}: must be ${OLDEST_SERVER} or later`);
  if (encoding !== 'UTF8') refuse(`the database has the encoding ${encoding}: must have UTF8`);
  if (isStandby) refuse('the pool leads to a standby: must lead to the primary');
}

async function create(query: Query, name: string, { mayUse, role }: Found): Promise<void> {
  const schema = `"${name}"`;
  const objects = `${tablesIn(schema)}${functionsOf(name)}`;
  await query(mayUse === null ? `CREATE SCHEMA ${schema}; ${objects}` : objects).catch((cause: unknown) => {
    const state = stateOf(cause) ?? '';
    if (DUPLICATE.test(state)) refuseForeign(name, cause);
    if (state !== SQLSTATE.noPrivilege) throw cause;
    const found = `the role ${role} cannot create the store in the schema ${show(name)} (${messageOf(cause)})`;
    refuse(
      `${found}: let an administrator run CREATE SCHEMA ${schema} AUTHORIZATION ${role}, or open the store once`,
      cause,
    );
  });
}

async function checkTables(query: Query, settings: string, name: string, found: Found): Promise<void> {
  const { mayUse, role, tables } = found;
  const schema = `"${name}"`;
  if (mayUse !== true || Object.values(tables ?? {}).includes(false)) {
    const grants = [
      `GRANT USAGE ON SCHEMA ${schema} TO ${role}`,
      `GRANT ${PRIVILEGES.join(', ')} ON ALL TABLES IN SCHEMA ${schema} TO ${role}`,
      `GRANT ${OF_SEQUENCE.join(', ')} ON ALL SEQUENCES IN SCHEMA ${schema} TO ${role}`,
    ].join('; ');
    refuse(`the role ${role} lacks privileges on the store in the schema ${show(name)}: run ${grants}`);
  }
  const rows = await query(`${settings}; SELECT version AS result, state IS NULL FROM ${schema}.ready_store`).catch(
    (cause: unknown) => (stateOf(cause) === SQLSTATE.noColumn ? refuseForeign(name, cause) : Promise.reject(cause)),
  );
  const remedy = 'Restore the schema as a whole';
  if (rows.length !== 1) refuse(`the table ${name}.ready_store has ${rows.length} rows: must have one. ${remedy}`);
  checkVersion(`the store in the schema ${show(name)}`, resultOf(rows), VERSION);
  const missing = RELATIONS.filter((table) => tables?.[table] === undefined);
  if (missing.length > 0) refuse(`the store in the schema ${show(name)} lacks ${show(missing)}. ${remedy}`);
}

function refuseForeign(name: string, cause: unknown): never {
  const found = `the schema ${show(name)} has objects of another program (${messageOf(cause)})`;
  refuse(`${found}: give the store its own schema, with options.schema`, cause);
}

function refuse(message: string, cause?: unknown): never {
  throw new IsthmusError('invalidState', message, cause === undefined ? undefined : { cause });
}
