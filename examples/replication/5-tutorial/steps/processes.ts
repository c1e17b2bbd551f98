/** Runs each cluster as a process of `server.ts`, with its store and its log in one folder. */
import { type ChildProcess, fork } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import type { Broker } from '../broker.js';
import { connect } from '../http.js';

const SERVER = new URL('../server.ts', import.meta.url);

export interface ClusterProcess {
  readonly name: string;
  readonly address: string;
  readonly broker: Broker;
  /** Resolves when the process serves requests. */
  start(): Promise<void>;
  /** Ends the process as `kill -9` does. */
  kill(): Promise<void>;
}

/** Gives each name a free port. Returns a function that describes the cluster of a name, without starting it. */
export async function planClusters(
  folder: string,
  names: readonly string[],
  server: URL | string = SERVER,
): Promise<(name: string) => ClusterProcess> {
  const ports = await freePorts(names.length);
  const members = names.map((name, i) => `${name}=${ports[i]}`);

  return (name) => {
    const logFile = join(folder, `${name}.log`);
    const address = `http://127.0.0.1:${ports[names.indexOf(name)]}`;
    let child: ChildProcess | undefined;
    return {
      name,
      address,
      broker: connect(name, address),
      async start() {
        const log = openSync(logFile, 'a');
        const started = fork(server, [name, join(folder, name), ...members], {
          stdio: ['ignore', 'pipe', log, 'ipc'],
          // These folders have no replicas and no backups, so a step need not wait for each deletion.
          env: { ...process.env, MAX_REPLICA_LAG_MS: '0', RETENTION_MS: '0' },
        });
        closeSync(log);
        child = started;
        // The server prints one line, when it is ready.
        await new Promise((resolve, reject) => {
          started.stdout?.once('data', resolve);
          started.once('error', reject);
          started.once('exit', () => reject(new Error(`${name} has ended: ${readFileSync(logFile, 'utf8')}`)));
        });
      },
      async kill() {
        if (child?.kill('SIGKILL')) await once(child, 'exit');
      },
    };
  };
}

/** The ports lie below those that the system hands out, so that no other program gets one while its cluster is down. */
async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = randomInt(10_000, 20_000);
    const probe = createServer().listen(port, '127.0.0.1');
    try {
      await once(probe, 'listening');
      await once(probe.close(), 'close');
      ports.add(port);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    }
  }
  return [...ports];
}
