/** Starts a PostgreSQL server in a temporary folder, on a free port, for tests and benchmarks. */
import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';

export const NOT_INSTALLED =
  'there is no PostgreSQL server: run `apt-get install postgresql`, or put `initdb` on the PATH';
const DEBIAN = '/usr/lib/postgresql';

export interface PostgresServer {
  readonly url: string;
  /** Ends all processes of the server without a checkpoint, and starts it again. It then recovers from its log. */
  crashAndRestart(): Promise<void>;
  /** Ends the server, and deletes its data. */
  stop(): Promise<void>;
}

/** The folder that has `initdb` and `postgres`. */
export function findPostgres(): string | undefined {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).sort((a, b) => Number(b) - Number(a)) : [];
  const folders = [...(process.env.PATH ?? '').split(delimiter), ...versions.map((name) => join(DEBIAN, name, 'bin'))];
  return folders.find((folder) => ['initdb', 'postgres'].every((program) => existsSync(join(folder, program))));
}

/** `settings` are those of postgresql.conf. */
export async function startPostgres(settings: Readonly<Record<string, string>> = {}): Promise<PostgresServer> {
  const programs = findPostgres();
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
  const all = { port, listen_addresses: '127.0.0.1', unix_socket_directories: '', ...settings };
  const options = Object.entries(all).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
  let server: ChildProcess;
  const start = () => {
    server = spawn(join(programs, 'postgres'), ['-D', 'data', ...options], {
      ...how,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    return ready(server);
  };
  const quit = () => server.kill('SIGQUIT');
  const end = async () => {
    if (quit()) await once(server, 'exit');
  };
  process.once('exit', quit);
  await start();
  return {
    url: `postgres://isthmus:${password}@127.0.0.1:${port}/postgres`,
    crashAndRestart: () => end().then(start),
    stop: async () => {
      process.off('exit', quit);
      await end();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

function ready(server: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let log = '';
    server.stderr?.on('data', (text: Buffer) => {
      log = log.slice(-2_000) + text;
      if (log.includes('ready to accept connections')) resolve();
    });
    server.once('error', reject).once('exit', () => reject(new Error(`PostgreSQL has ended at its start:\n${log}`)));
  });
}

const idOfNobody = (flag: string) => Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }));

async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), 'close');
  return port;
}
