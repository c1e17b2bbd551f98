/** Starts the program `nats-server`. */
import { spawn, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { LOOPBACK } from './loopback.js';
import type { Stage } from './stage.js';

const PROGRAM = process.env.NATS_SERVER ?? 'nats-server';
// Debian installs the server outside the path of ordinary users.
const env = { ...process.env, PATH: `${process.env.PATH}${delimiter}/usr/sbin` };

export function natsVersion(): string {
  const version = /\d+\.\d+\.\d+/.exec(spawnSync(PROGRAM, ['-v'], { env, encoding: 'utf8' }).stdout ?? '')?.[0];
  if (version !== undefined) return version;
  throw new Error(
    `cannot run ${PROGRAM}: on Debian, run \`apt-get install nats-server\`, or set NATS_SERVER to its path`,
  );
}

export interface NatsPorts {
  readonly clients: number;
  readonly leafNodes: number;
}

/** The server has JetStream with its defaults. It accepts leaf nodes, or is a leaf node of the server at `hubPort`. */
export function startNats(stage: Stage, name: string, hubPort?: number): Promise<NatsPorts> {
  // Later versions compress the traffic of leaf nodes by default, which only costs time on this link.
  const compression = natsVersion().startsWith('2.9.') ? {} : { compression: 'off' };
  const config = {
    server_name: name,
    listen: `${LOOPBACK}:-1`,
    jetstream: { store_dir: join(stage.folder, name), domain: name },
    leafnodes:
      hubPort === undefined
        ? { listen: `${LOOPBACK}:-1`, no_advertise: true, ...compression }
        : { remotes: [{ url: `nats-leaf://${LOOPBACK}:${hubPort}`, ...compression }] },
  };
  const file = join(stage.folder, `${name}.conf`);
  writeFileSync(file, JSON.stringify(config, undefined, 2));
  const server = spawn(PROGRAM, ['--config', file], { env, stdio: ['ignore', 'ignore', 'pipe'] });
  stage.addServer(server);

  return new Promise((resolve, reject) => {
    let log = '';
    const portFor = (kind: string) => Number(new RegExp(`${kind} connections on \\S+:(\\d+)`).exec(log)?.[1]);
    server.stderr.on('data', (text) => {
      log += text;
      if (log.includes('Server is ready')) resolve({ clients: portFor('client'), leafNodes: portFor('leafnode') });
    });
    server.once('error', reject).once('exit', () => reject(new Error(`nats-server has ended:\n${log}`)));
  });
}
