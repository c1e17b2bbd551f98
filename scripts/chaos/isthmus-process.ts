/** An isthmus process beside a cluster. It reaches the other clusters through links, and logs with traces to a file. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../free-ports.js';
import { NAMESPACE, type RunCluster } from './clusters.js';
import { Link } from './link.js';
import { type Routes, routing } from './routing.js';

const ONE_WAY_MS = 40;
/** A process gets this long to end after SIGTERM, as under Kubernetes. */
const STOP_MS = 30_000;

export class IsthmusProcess {
  /** Describes each end of the process that the run did not cause. */
  readonly crashes: string[] = [];
  private child: ChildProcess | undefined;
  private isClosed = false;

  private constructor(
    readonly name: string,
    private readonly folder: string,
    private readonly port: number,
    private readonly links: ReadonlyMap<string, Link>,
    private readonly routes: Routes,
  ) {}

  static async prepare(
    name: string,
    clusters: readonly RunCluster[],
    shared: Readonly<Record<string, unknown>>,
    folder: string,
    near: boolean,
  ): Promise<IsthmusProcess> {
    const links = new Map<string, Link>();
    const routes: Record<number, number> = {};
    for (const cluster of clusters.filter((one) => one.name !== name)) {
      const link = new Link(ONE_WAY_MS);
      links.set(cluster.name, link);
      for (const port of cluster.ports) routes[port] = await link.relayTo(port);
    }
    const { port } = await freePorts('port');
    const config = { ...shared, name: `beside-${name}`, http: { port }, ...(near && { nearCluster: name }) };
    writeFileSync(join(folder, `process-${name}.json`), JSON.stringify(config, undefined, 2));
    const prepared = new IsthmusProcess(name, folder, port, links, routes);
    process.setMaxListeners(0).once('exit', () => prepared.child?.kill('SIGKILL'));
    return prepared;
  }

  linkTo(cluster: string): Link {
    const link = this.links.get(cluster);
    if (link === undefined) throw new Error(`the process beside ${this.name} has no link to ${cluster}`);
    return link;
  }

  /** Starts `program`, and starts it again if it ends by itself, as a service manager would. */
  start(program: string): void {
    if (this.isClosed) return;
    const file = join(this.folder, `process-${this.name}`);
    const log = openSync(`${file}.log`, 'a');
    const routed = routing(this.routes);
    const args = [
      '--trace-warnings',
      ...routed.args,
      program,
      'run',
      '--config',
      `${file}.json`,
      '--log',
      'json',
      '--trace',
      `${NAMESPACE}/*`,
    ];
    const child = spawn(process.execPath, args, { env: routed.env, stdio: ['ignore', log, log] });
    closeSync(log);
    this.child = child;
    child.once('exit', async (code, signal) => {
      if (this.child !== child) return;
      this.crashes.push(`the process beside ${this.name} ended with ${code ?? signal} at ${new Date().toISOString()}`);
      await sleep(1_000);
      if (this.child === child) this.start(program);
    });
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.child?.kill(signal);
  }

  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const { child } = this;
    this.child = undefined;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const limit = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
    child.kill(signal);
    await once(child, 'exit');
    clearTimeout(limit);
  }

  /** Returns a page of the process, such as `status.json`, or undefined if the process does not answer. */
  async get(path: string): Promise<string | undefined> {
    try {
      const response = await fetch(`http://127.0.0.1:${this.port}/${path}`, { signal: AbortSignal.timeout(20_000) });
      const text = await response.text();
      return response.ok ? text : undefined;
    } catch {
      return undefined;
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.end('SIGKILL');
    for (const link of this.links.values()) link.close();
  }
}
