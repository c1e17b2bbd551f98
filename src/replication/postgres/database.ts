/** A schema of PostgreSQL as the database of a ready store. */
import type { StoreChanges } from '../index.js';
import { type Database, GaveWay, type Locked, type OldLog, type Statements } from '../ready-store/index.js';
import { type PoolConnections, resultOf, stateOf } from './connections.js';
import type { CopiesHook } from './copies-hook.js';
import { GIVE_WAY_MS, Locks } from './locks.js';
import type { Defaults } from './schema.js';
import { type Place, statementsOn } from './statements.js';
import { NOW } from './write-functions.js';

/** These classes of SQLSTATE prove a rollback, and one topic can be their cause: data, constraint, conflict, limit, lock, and RAISE. */
const OF_ONE_TOPIC = /^(22|23|40|54|55|P0)/;
const LOCK_NOT_AVAILABLE = '55P03';
const SNAPSHOT = /^\d+:\d+:[\d,]*$/;

export interface Parts {
  readonly connections: PoolConnections;
  readonly defaults: Defaults;
  readonly place: Place;
  readonly copiesHook: CopiesHook | undefined;
}

export function databaseOf(parts: Parts): Omit<Database, 'listen' | 'close'> {
  const { connections, place } = parts;
  const { schema, literal } = place;
  const locks = new Locks(connections, place);
  const select = async <Result>(text: string): Promise<Result> => resultOf(await connections.script(text));
  const list = <Element>(element: string, from: string): Promise<Element[]> =>
    select(`SELECT coalesce(json_agg(${element}), '[]') AS result FROM ${from}`);

  return {
    ...sharedStatements(parts),
    lock: (topic) => lockedOn(parts, locks, topic),
    listTopics: () => list('name', `${schema}.topics WHERE is_live`),
    listLaidOut: () => list('name', `${schema}.topics WHERE layout IS NOT NULL`),
    listGenerations: () =>
      list(`json_build_object('name', name, 'generation', generation)`, `${schema}.topics WHERE generation > 0`),
    changes: (since) => changesSince(parts, since),
    loadState: () => select(`SELECT to_json(state) AS result FROM ${schema}.ready_store`),
    saveState: (text) => connections.script(`UPDATE ${schema}.ready_store SET state = ${literal(text)}`),
    async replaceState(previous, text) {
      const rows = await connections.script(`UPDATE ${schema}.ready_store SET state = ${literal(text)}
        WHERE state IS NOT DISTINCT FROM ${previous === null ? 'NULL' : literal(previous)} RETURNING version`);
      return rows.length > 0;
    },
    now: () => select(`SELECT ${NOW} AS result`),
    oldLogs: (upTo) =>
      list<OldLog>(
        `json_build_object('logId', id, 'segmentId', segment_id,
          'topic', CASE WHEN topic IS NOT NULL THEN json_build_object('name', topic, 'generation', generation) END) ORDER BY id`,
        `${schema}.logs LEFT JOIN ${schema}.topics ON name = topic WHERE topic IS NULL OR (starts_after < ${upTo} AND
          (SELECT last FROM ${schema}.runs WHERE log_id = id AND last > starts_after ORDER BY last LIMIT 1) <= ${upTo})`,
      ),
    trim: (trims) => select(`SELECT ${schema}.trim_logs(${literal(JSON.stringify(trims))}) AS result`),
  };
}

/** If one topic makes a shared write fail, each of its topics goes on alone, with its lock. */
function sharedStatements({ connections, defaults, place, copiesHook }: Parts): Statements {
  const { timeoutMs } = connections;
  const limits = { readMs: timeoutMs, writeMs: Math.min(GIVE_WAY_MS, timeoutMs) };
  // At SERIALIZABLE, the statements of the store would make transactions of the application fail.
  const session = defaults.isReadCommitted ? connections : connections.inTransactions;
  const statements = statementsOn(session, place, limits);
  const isOfOneTopic = (error: unknown): boolean => OF_ONE_TOPIC.test(stateOf(error) ?? '');

  const write: Statements['write'] = async (changes) => {
    let isInHook = false;
    try {
      if (copiesHook === undefined || changes.every(({ parts }) => parts.length === 0)) {
        return await statements.write(changes);
      }
      return await connections.transaction(async (borrowed) => {
        const areStored = await statementsOn(borrowed, place, limits).write(changes);
        isInHook = true;
        await copiesHook(borrowed, changes, areStored);
        isInHook = false;
        return areStored;
      });
    } catch (error) {
      if (isInHook || isOfOneTopic(error)) return changes.map(() => false);
      throw error;
    }
  };
  const append: Statements['append'] = (appends) =>
    statements.append(appends).catch((error: unknown) => {
      if (isOfOneTopic(error)) return appends.map(() => ({ type: 'needsLock' }) as const);
      throw error;
    });
  return { ...statements, write, append };
}

async function lockedOn({ place, copiesHook }: Parts, locks: Locks, topic: string): Promise<Locked> {
  const borrowed = await locks.take(topic);
  let state: 'open' | 'failed' | 'committed' | 'released' = 'open';
  // After a failure, COMMIT would roll back without an error. After the release, the connection has another user.
  async function whileOpen<Result>(work: () => Promise<Result>): Promise<Result> {
    if (state !== 'open') throw new Error('the transaction has ended');
    return work().catch((error: unknown) => {
      if (state === 'open') state = 'failed';
      throw stateOf(error) === LOCK_NOT_AVAILABLE ? new GaveWay(error) : error;
    });
  }
  const query: typeof borrowed.query = (text, values) => whileOpen(() => borrowed.query(text, values));
  const copy: typeof borrowed.copy = (text, onRow) => whileOpen(() => borrowed.copy(text, onRow));
  const statements = statementsOn({ query, copy }, place);

  return {
    ...statements,
    write: (changes) =>
      whileOpen(async () => {
        const areStored = await statements.write(changes);
        await copiesHook?.({ ...borrowed, query }, changes, areStored);
        return areStored;
      }),
    async keys(name, prefix) {
      const text = `SELECT key FROM ${place.schema}.topic_records WHERE topic = $1 AND starts_with(key, $2)`;
      return (await query(text, [name, prefix])).map(({ key }) => key ?? '');
    },
    async commit() {
      await query('COMMIT');
      state = 'committed';
    },
    release() {
      borrowed.release(state === 'committed');
      state = 'released';
    },
  };
}

/**
 * A token is the life and a snapshot, so a transaction that commits late is not missed. A restore can bring ids of transactions from another
 * server, and those count only when this server has reached them.
 */
async function changesSince({ connections, place }: Parts, since: string | undefined): Promise<StoreChanges> {
  const { schema, literal } = place;
  const [life = '', snapshot = ''] = since?.split('/') ?? [];
  const names = `SELECT coalesce(json_agg(name), '[]') FROM ${schema}.topics
    WHERE NOT pg_visible_in_snapshot(changed, ${literal(snapshot)}) AND pg_visible_in_snapshot(changed, now)`;
  const rows = await connections.script(`SELECT json_build_object('token', life || '/' || now,
      'topics', ${SNAPSHOT.test(snapshot) ? `CASE WHEN life::text = ${literal(life)} THEN (${names}) END` : 'NULL'}) AS result
    FROM ${schema}.present_life() AS life, pg_current_snapshot() AS now`);
  const { token, topics } = resultOf<{ token: string; topics: string[] | null }>(rows);
  return { token, topics: topics ?? undefined };
}
