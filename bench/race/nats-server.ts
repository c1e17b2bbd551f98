/** Starts the program `nats-server`. */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LOOPBACK } from './loopback.js';
import type { Stage } from './stage.js';

export interface NatsPorts {
  readonly clients: number;
  readonly leafNodes: number;
}

/** The server has JetStream with its defaults. It accepts leaf nodes, or is a leaf node of the server at `hubPort`. */
export function startNats(stage: Stage, program: string, name: string, hubPort?: number): Promise<NatsPorts> {
  // Compression would only cost time on a link without a limit.
  const compression = 'off';
  const config = {
    server_name: name,
    listen: `${LOOPBACK}:-1`,
    jetstream: { store_dir: join(stage.folder, name), domain: name },
    leafnodes:
      hubPort === undefined
        ? { listen: `${LOOPBACK}:-1`, no_advertise: true, compression }
        : { remotes: [{ url: `nats-leaf://${LOOPBACK}:${hubPort}`, compression }] },
  };
  const file = join(stage.folder, `${name}.conf`);
  writeFileSync(file, JSON.stringify(config, undefined, 2));
  const server = spawn(program, ['--config', file], { stdio: ['ignore', 'ignore', 'pipe'] });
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
