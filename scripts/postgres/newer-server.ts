/** Starts a PostgreSQL server for a test that needs a newer version than the machine may have. */
import { execFile } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findPostgres, type PostgresServer, startPostgres } from './server.js';

/** Takes an installed server of at least this major version. Otherwise installs that version from conda-forge, until `stop`. */
export async function startNewerPostgres(
  version: number,
  settings: Readonly<Record<string, string>> = { fsync: 'off' },
): Promise<PostgresServer> {
  const installed = findPostgres(version);
  if (installed !== undefined) return startPostgres(settings, installed);

  const folder = mkdtempSync(join(tmpdir(), `isthmus-postgres-${version}-`));
  const remove = () => rmSync(folder, { recursive: true, force: true });
  // The server may run as another user.
  chmodSync(folder, 0o755);
  const prefix = join(folder, 'env');
  const create = ['create', '--yes', '--quiet', '--prefix', prefix, '--override-channels', '--channel', 'conda-forge'];
  await promisify(execFile)('micromamba', [...create, `postgresql=${version}`]).catch((cause: unknown) => {
    remove();
    const remedy = 'put its `initdb` or a working `micromamba` on the PATH';
    throw new Error(`PostgreSQL ${version} or later is missing, and could not be installed: ${remedy}`, { cause });
  });
  const server = await startPostgres(settings, join(prefix, 'bin'));
  return { ...server, stop: () => server.stop().finally(remove) };
}
