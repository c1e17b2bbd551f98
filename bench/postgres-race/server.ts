/** A server of PostgreSQL that flushes each commit, and the databases of the trials. */
import { existsSync, readFileSync } from 'node:fs';
import pg from 'pg';
import { startNewerPostgres } from '../../scripts/postgres/newer-server.js';
import { query } from '../../scripts/postgres/server.js';
import { cpuMsOf } from '../race/cpu-time.js';

const VERSION = 18;
const SETTINGS = {
  fsync: 'on',
  wal_level: 'logical',
  shared_buffers: '256MB',
  // No checkpoint and no vacuum falls into a trial.
  checkpoint_timeout: '1h',
  max_wal_size: '4GB',
  min_wal_size: '1GB',
  autovacuum: 'off',
  // The launcher sleeps so long between two starts of a worker. No trial counts that sleep.
  wal_retrieve_retry_interval: '50ms',
};

/** The `application_name` of the benchmark's own connections, which produce, observe and check. */
const BENCHMARK = 'benchmark';
const MS_PER_TICK = 10;

export interface Database {
  readonly url: string;
  /** The connections of the benchmark itself. */
  readonly pool: pg.Pool;
  drop(): Promise<void>;
}

export interface Server {
  readonly version: string;
  readonly port: number;
  /** A server has one such database at a time. */
  createDatabase(connections?: number): Promise<Database>;
  /** The CPU time of all its processes, except those of the benchmark's own connections. It is NaN without the /proc of Linux. */
  cpuMs(): Promise<number>;
  stop(): Promise<void>;
}

export async function startServer(): Promise<Server> {
  const server = await startNewerPostgres(VERSION, SETTINGS);
  const admin = poolOf(server.url, 1);
  const [facts] = await query(
    server.url,
    "SELECT current_setting('server_version') AS version, pg_read_file('postmaster.pid') AS lock",
  );
  const postmaster = Number.parseInt(facts?.lock, 10);
  return {
    version: facts?.version,
    port: Number(new URL(server.url).port),
    async createDatabase(connections) {
      const url = await server.createDatabase('trial');
      const pool = poolOf(url, connections);
      async function drop(): Promise<void> {
        await pool.end();
        await admin.query('DROP DATABASE trial');
      }
      return { url, pool, drop };
    },
    async cpuMs() {
      const { rows } = await admin.query('SELECT pid FROM pg_stat_activity WHERE application_name = $1', [BENCHMARK]);
      return cpuMsOfTree(postmaster, new Set(rows.map(({ pid }) => pid)));
    },
    stop: () => admin.end().finally(server.stop),
  };
}

/** Its connections stay open, because the CPU time of a process that has ended cannot be left out. */
function poolOf(url: string, max?: number): pg.Pool {
  const pool = new pg.Pool({ connectionString: url, application_name: BENCHMARK, idleTimeoutMillis: 0, max });
  // After a failed trial, the end of the server breaks the idle connections.
  return pool.on('error', () => undefined);
}

async function cpuMsOfTree(parent: number, excluded: ReadonlySet<number>): Promise<number> {
  const list = `/proc/${parent}/task/${parent}/children`;
  if (!existsSync(list)) return Number.NaN;
  const children = readFileSync(list, 'utf8').trim().split(' ').map(Number);
  const counted = [parent, ...children.filter((pid) => !excluded.has(pid))];
  // A child that has just ended counts among the ended children, which are read afterwards.
  const times = await Promise.all(counted.map((pid) => cpuMsOf(pid).catch(() => 0)));
  return times.reduce((sum, ms) => sum + (ms || 0), cpuMsOfEndedChildren(parent));
}

/** These are the fields `cutime` and `cstime`. */
function cpuMsOfEndedChildren(parent: number): number {
  const stat = readFileSync(`/proc/${parent}/stat`, 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return MS_PER_TICK * (Number(fields[13]) + Number(fields[14]));
}
