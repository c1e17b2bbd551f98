/** Starts a PostgreSQL server in a temporary folder, on a free port, for tests and benchmarks. */
import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { chownSync, existsSync, mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import pg from 'pg';
import { freePort } from '../free-ports.js';

export const NOT_INSTALLED =
  'there is no PostgreSQL server: run `apt-get install postgresql`, or put `initdb` on the PATH';
const DEBIAN = '/usr/lib/postgresql';

/** A second server that follows the log of the first. */
export interface PostgresReplica {
  readonly url: string;
  /** Resolves when the replica gets no more of the log, so that it lags from then on. */
  stopStreaming(): Promise<void>;
  /** Ends the primary without a checkpoint, and promotes the replica. */
  takeOver(): Promise<void>;
}

export interface PostgresServer {
  readonly url: string;
  /** Creates an empty database, and returns its URL. */
  createDatabase(name: string): Promise<string>;
  /** Ends all processes of the server without a checkpoint, and starts it again. It then recovers from its log. */
  crashAndRestart(): Promise<void>;
  /** Takes a base backup. The returned function crashes the server, and starts it from that backup, as a failover to a replica that lags. */
  backUp(): Promise<() => Promise<void>>;
  /** Starts a streaming replica. `stop` ends it too. */
  startReplica(): Promise<PostgresReplica>;
  /** Dumps one database. The returned function puts the dump back with `pg_restore --clean`, while the server runs. */
  dump(database: string): Promise<() => Promise<unknown>>;
  /**
   * Starts PgBouncer in transaction mode before all databases of the server. `stop` ends it too. `login` is a further role.
   * `settings` are further lines of its configuration, which win over the defaults.
   */
  startPooler(
    login?: {
      readonly name: string;
      readonly password: string;
    },
    settings?: readonly string[],
  ): Promise<{ readonly url: string; log(): string }>;
  /** Ends the server, and deletes its data. */
  stop(): Promise<void>;
}

/** The folder that has `initdb` and `postgres`, of at least this major version if one is given. */
export function findPostgres(minVersion?: number): string | undefined {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).sort((a, b) => Number(b) - Number(a)) : [];
  const folders = [...(process.env.PATH ?? '').split(delimiter), ...versions.map((name) => join(DEBIAN, name, 'bin'))];
  return folders
    .filter((folder) => ['initdb', 'postgres'].every((program) => existsSync(join(folder, program))))
    .find((folder) => minVersion === undefined || versionOf(folder) >= minVersion);
}

function versionOf(programs: string): number {
  return Number(/\d+/.exec(execFileSync(join(programs, 'postgres'), ['--version'], { encoding: 'utf8' }))?.[0]);
}

/** `settings` are those of postgresql.conf. `programs` is the folder that has `initdb` and `postgres`. */
export async function startPostgres(
  settings: Readonly<Record<string, string>> = {},
  programs = findPostgres(),
): Promise<PostgresServer> {
  if (programs === undefined) throw new Error(NOT_INSTALLED);
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-postgres-'));
  // PostgreSQL refuses to run as root.
  const user = process.getuid?.() === 0 ? { uid: idOfNobody('-u'), gid: idOfNobody('-g') } : undefined;
  if (user !== undefined) chownSync(folder, user.uid, user.gid);
  const how = { ...user, cwd: folder, env: { PATH: process.env.PATH, LC_ALL: 'C' } };
  const password = randomUUID();
  writeFileSync(join(folder, 'password'), password, { mode: 0o644 });
  const init = ['--pgdata=data', '--username=isthmus', '--pwfile=password', '--auth=password', '--encoding=UTF8'];
  await promisify(execFile)(join(programs, 'initdb'), [...init, '--no-sync'], how);

  const port = await freePort();
  const launch = (dataFolder: string, at: number) => {
    const all = { port: at, listen_addresses: '127.0.0.1', unix_socket_directories: '', ...settings };
    const options = Object.entries(all).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
    return spawn(join(programs, 'postgres'), ['-D', dataFolder, ...options], {
      ...how,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
  };
  let server: ChildProcess;
  let data = 'data';
  let backups = 0;
  const poolers: ChildProcess[] = [];
  const replicas: ChildProcess[] = [];
  const start = () => {
    server = launch(data, port);
    return ready(server, 'ready to accept connections');
  };
  const quit = () => {
    for (const one of [server, ...replicas]) one.kill('SIGQUIT');
  };
  const end = async (one = server) => {
    if (one.kill('SIGQUIT')) await once(one, 'exit');
  };
  process.once('exit', quit);
  await start();
  const urlOf = (at: number, database = 'postgres') => `postgres://isthmus:${password}@127.0.0.1:${at}/${database}`;
  const runTool = (name: string, call: readonly string[]) =>
    promisify(execFile)(join(dirname(realpathSync(join(programs, 'initdb'))), name), call, how);
  const baseBackup = async (...flags: string[]) => {
    const backup = `backup-${++backups}`;
    const call = [`--dbname=${urlOf(port)}`, `--pgdata=${backup}`, '--checkpoint=fast', '--no-sync', ...flags];
    await runTool('pg_basebackup', call);
    return backup;
  };
  return {
    url: urlOf(port),
    createDatabase: async (name) => {
      await query(urlOf(port), `CREATE DATABASE ${pg.escapeIdentifier(name)}`);
      return urlOf(port, name);
    },
    backUp: async () => {
      const backup = await baseBackup();
      return async () => {
        await end();
        data = backup;
        await start();
      };
    },
    startReplica: async () => {
      const backup = await baseBackup('--write-recovery-conf');
      const own = await freePort();
      const replica = launch(backup, own);
      replicas.push(replica);
      await ready(replica, 'started streaming WAL');
      const url = urlOf(own);
      return {
        url,
        stopStreaming: async () => {
          await query(url, "ALTER SYSTEM SET primary_conninfo = ''");
          await query(url, 'SELECT pg_reload_conf()');
          while ((await query(url, 'SELECT FROM pg_stat_wal_receiver')).length > 0) await sleep(20);
        },
        takeOver: async () => {
          await end();
          const [result] = await query(url, 'SELECT pg_promote()');
          if (!result?.pg_promote) throw new Error('the replica was not promoted within a minute');
        },
      };
    },
    dump: async (database) => {
      const file = `dump-${++backups}`;
      const target = `--dbname=${urlOf(port, database)}`;
      await runTool('pg_dump', [target, '--format=custom', `--file=${file}`]);
      return () => runTool('pg_restore', [target, '--clean', file]);
    },
    startPooler: async (login, settings = []) => {
      const own = await freePort();
      const logins = [{ name: 'isthmus', password }, ...(login === undefined ? [] : [login])];
      const users = logins.map((one) => `"${one.name}" "${one.password}"\n`).join('');
      writeFileSync(join(folder, 'users'), users, { mode: 0o644 });
      writeFileSync(join(folder, 'pooler.ini'), poolerSettings(port, own) + settings.join('\n'), { mode: 0o644 });
      const env = { ...how.env, PATH: `${how.env.PATH}${delimiter}/usr/sbin` };
      const pooler = spawn('pgbouncer', ['pooler.ini'], { ...how, env, stdio: ['ignore', 'ignore', 'pipe'] });
      poolers.push(pooler);
      process.once('exit', () => pooler.kill());
      let log = '';
      pooler.stderr.on('data', (text: Buffer) => {
        log += text;
      });
      await ready(pooler, 'process up').catch((cause: unknown) => {
        throw new Error('PgBouncer does not start: run `apt-get install pgbouncer`', { cause });
      });
      return { url: urlOf(own), log: () => log };
    },
    crashAndRestart: () => end().then(start),
    stop: async () => {
      process.off('exit', quit);
      for (const pooler of poolers) pooler.kill();
      await Promise.all([server, ...replicas].map((one) => end(one)));
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** Returns the rows of one statement, from a connection of its own. */
export async function query(url: string, text: string, values?: unknown[]): Promise<pg.QueryResultRow[]> {
  const client = new pg.Client(url);
  await client.connect();
  return (await client.query(text, values).finally(() => client.end())).rows;
}

const poolerSettings = (serverPort: number, port: number) => `[databases]
* = host=127.0.0.1 port=${serverPort}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = ${port}
unix_socket_dir =
auth_type = plain
auth_file = users
pool_mode = transaction
default_pool_size = 5
`;

/** Resolves when the server has written `sign` to its standard error. */
export function ready(server: ChildProcess, sign: string): Promise<void> {
  return new Promise((resolve, reject) => {
    let log = '';
    server.stderr?.on('data', (text: Buffer) => {
      log = log.slice(-2_000) + text;
      if (log.includes(sign)) resolve();
    });
    server.once('error', reject).once('exit', () => reject(new Error(`the server has ended at its start:\n${log}`)));
  });
}

const idOfNobody = (flag: string) => Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }));
