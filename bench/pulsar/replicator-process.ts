/** Runs the program in `src/pulsar/cli` as a separate process, bundled as users bundle it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Routes, routing } from '../../scripts/chaos/routing.js';
import type { Cluster } from '../../scripts/real-brokers/brokers.js';
import type { StatusDocument } from '../../src/pulsar/cli/status/index.js';

const PROGRAM = fileURLToPath(new URL('../../dist/cli/index.js', import.meta.url));
const START_MS = 60_000;
const STOP_MS = 60_000;

export interface ReplicatorOptions {
  readonly clusters: readonly Cluster[];
  /** The namespace whose scalable topics are replicated. New topics are included when they exist on both clusters. */
  readonly namespace: string;
  /** The replication directions, for example `a -> b`. Default: all directions. */
  readonly directions?: string;
  /** The folder for a CPU profile, which V8 writes when the process ends. */
  readonly profileFolder?: string | undefined;
  /** Maps the ports of distant clusters to those of their relays. Default: all connections are direct. */
  readonly routes?: Routes;
  /** More settings of the configuration file. */
  readonly settings?: Readonly<Record<string, unknown>>;
  /** The main file of the program. Default: the one in `dist`. */
  readonly program?: string | undefined;
}

export class ReplicatorProcess {
  private output = '';
  /** The address of the status page, which the program prints. */
  private url: string | undefined;
  private readonly child: ChildProcess;
  private readonly folder = mkdtempSync(join(tmpdir(), 'isthmus-bench-'));

  constructor(options: ReplicatorOptions) {
    const { clusters, namespace, directions, profileFolder, routes, settings, program = PROGRAM } = options;
    const described = clusters.map(({ name, serviceUrl, adminUrl }) => [
      name,
      { serviceUrls: [serviceUrl], adminUrls: [adminUrl] },
    ]);
    const config = {
      name: 'bench',
      clusters: Object.fromEntries(described),
      topics: [`${namespace}/*`],
      ...(directions === undefined ? {} : { defaults: { directions } }),
      http: { port: 0 },
      ...settings,
    };
    const file = join(this.folder, 'config.json');
    writeFileSync(file, JSON.stringify(config));
    const profile = profileFolder === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profileFolder}`];
    const { args, env } = routing(routes);
    this.child = spawn(process.execPath, [...profile, ...args, program, 'run', '--config', file], {
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream?.on('data', (text: Buffer) => {
        this.output = `${this.output}${text.toString()}`.slice(-10_000);
        this.url ??= /status page: (\S+)/.exec(this.output)?.[1];
      });
    }
  }

  /** Resolves when the process replicates topics. */
  async ready(): Promise<void> {
    const endMs = performance.now() + START_MS;
    while (!this.output.includes('this process leads')) {
      if (this.hasEnded || performance.now() > endMs) {
        const what = this.hasEnded ? 'has ended' : `does not lead after ${START_MS / 1_000} s`;
        throw new Error(`the replicator ${what}:\n${this.output}`);
      }
      await sleep(100);
    }
  }

  /** Resolves when a condition holds for the status. `what` describes the condition for the error after a time limit. */
  async until(what: string, holds: (status: StatusDocument) => boolean, limitMs = START_MS): Promise<void> {
    for (const endMs = performance.now() + limitMs; ;) {
      const askedAtMs = performance.now();
      const status = await this.status().catch(() => undefined);
      if (status !== undefined && holds(status)) return;
      if (this.hasEnded || performance.now() > endMs) throw new Error(`expected that ${what}:\n${this.output}`);
      // The status of a thousand topics is costly, and must not slow their start.
      await sleep(
        Math.min(limitMs / 60, Math.max(Math.min(2_000, limitMs / 240), 20 * (performance.now() - askedAtMs))),
      );
    }
  }

  /** Returns what the program reports about its topics. Rejects while the status page does not answer. */
  async status(query = ''): Promise<StatusDocument> {
    return JSON.parse(await this.get(`status.json${query}`)) as StatusDocument;
  }

  async get(route: string): Promise<string> {
    const response = await fetch(`${this.url}${route}`);
    if (!response.ok) throw new Error(`${route}: ${await response.text()}`);
    return response.text();
  }

  get pid(): number | undefined {
    return this.child.pid;
  }

  get log(): string {
    return this.output;
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    if (!this.hasEnded) {
      const ended = once(this.child, 'exit');
      this.child.kill(signal);
      const limit = setTimeout(() => this.child.kill('SIGKILL'), STOP_MS);
      await ended;
      clearTimeout(limit);
    }
    rmSync(this.folder, { recursive: true, force: true });
  }

  private get hasEnded(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null;
  }
}
