/** Provides the program `nats-server`. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const MODULE = 'github.com/nats-io/nats-server/v2@latest';
const FOLDER = fileURLToPath(new URL('../../node_modules/.cache/isthmus-race', import.meta.url));
/** Earlier versions do not have `persist_mode`. */
const LEAST_MINOR_VERSION = 12;
const OWN_PROGRAM = `set NATS_SERVER to the path of nats-server 2.${LEAST_MINOR_VERSION} or later`;

export interface NatsProgram {
  readonly path: string;
  readonly version: string;
}

/** Builds the latest release, unless NATS_SERVER names a program. */
export function provideNats(): NatsProgram {
  const path = process.env.NATS_SERVER || buildLatest();
  const output = spawnSync(path, ['-v'], { encoding: 'utf8' }).stdout ?? '';
  const [version, major, minor] = /(\d+)\.(\d+)\.\d+/.exec(output) ?? [];
  if (version === undefined) throw new Error(`cannot run ${path}: ${OWN_PROGRAM}`);
  if (Number(major) === 2 && Number(minor) < LEAST_MINOR_VERSION) {
    throw new Error(`${path} has the version ${version}: unset NATS_SERVER, or ${OWN_PROGRAM}`);
  }
  return { path, version };
}

function buildLatest(): string {
  console.log(`Building ${MODULE}. The first build can take a few minutes.`);
  const env = { ...process.env, GOBIN: FOLDER };
  const { error, status } = spawnSync('go', ['install', MODULE], { env, stdio: 'inherit' });
  if (error !== undefined) throw new Error(`the race needs Go to build nats-server: install Go, or ${OWN_PROGRAM}`);
  if (status !== 0) throw new Error(`\`go install ${MODULE}\` has failed: fix the error above, or ${OWN_PROGRAM}`);
  return join(FOLDER, 'nats-server');
}
