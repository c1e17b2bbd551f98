/** Runs the program in `src/pulsar/cli` as a separate process, so that the demo and the tests can start, observe and kill it. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { build } from 'tsup';
import type { StatusDocument } from '../../src/pulsar/cli/status/index.js';
import { type Routes, routing } from '../chaos/routing.js';
import { freePort } from '../free-ports.js';
import type { Cluster } from './brokers.js';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/**
 * Builds and packs the program, unless ISTHMUS_TARBALL names its package, and installs it into a new folder as users do. From then
 * on, `ReplicatorProcess` runs it from there, even in child processes. Returns a function that deletes the folder.
 */
export async function installProgram(): Promise<() => void> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-program-'));
  const remove = () => rmSync(folder, { recursive: true, force: true });
  try {
    if (process.env.ISTHMUS_TARBALL === undefined) await build({ silent: true, clean: false });
    await promisify(execFile)(process.execPath, [join(ROOT, 'scripts/package/install-packed.mjs'), folder]);
  } catch (error) {
    remove();
    throw error;
  }
  process.env.ISTHMUS_INSTALLED = folder;
  return remove;
}

/** The folder into which `installProgram` has installed the program. */
export function installedIn(): string {
  const { ISTHMUS_INSTALLED: folder } = process.env;
  if (folder === undefined) throw new Error('call installProgram first');
  return folder;
}

export interface ReplicatorSettings {
  readonly clusters: readonly Cluster[];
  readonly topics?: readonly string[];
  readonly name?: string;
  readonly more?: Readonly<Record<string, unknown>>;
  /** The folder in which the program is installed. Default: that of `installProgram`. */
  readonly installed?: string;
  /** The file `dist/cli/index.js` of a build that is not installed. It replaces `installed`. */
  readonly program?: string | undefined;
  /** Leads the connections of `isthmus run` through relays: it maps the ports of clusters to those of their relays. */
  readonly routes?: Routes;
}

export class ReplicatorProcess {
  private readonly folder = mkdtempSync(join(tmpdir(), 'isthmus-replicator-'));
  readonly file = join(this.folder, 'config.json');
  private config: Readonly<Record<string, unknown>>;
  private child: ChildProcess | undefined;
  private output = '';
  private exit: Promise<unknown> = Promise.resolve();

  private constructor(
    private readonly settings: ReplicatorSettings,
    private readonly port: number,
  ) {
    const { clusters, topics = [], name = 'replicator', more = {} } = settings;
    const described = clusters.map((cluster) => [
      cluster.name,
      { serviceUrls: [cluster.serviceUrl], adminUrls: [cluster.adminUrl] },
    ]);
    this.config = { name, clusters: Object.fromEntries(described), topics, http: { port }, ...more };
    this.configure({});
  }

  /** Changes settings in the configuration file. The running isthmus process applies them without a restart. */
  configure(changed: Readonly<Record<string, unknown>>): void {
    this.config = { ...this.config, ...changed };
    writeFileSync(this.file, JSON.stringify(this.config));
  }

  static async start(settings: ReplicatorSettings): Promise<ReplicatorProcess> {
    const replicator = new ReplicatorProcess(settings, await freePort());
    await replicator.restart();
    return replicator;
  }

  /** Runs an `isthmus` subcommand until it exits. Returns its exit code and output. */
  static async run(
    settings: ReplicatorSettings,
    command: 'check' | 'run' | 'reset',
    ...flags: readonly string[]
  ): Promise<{ readonly code: number | null; readonly output: string }> {
    const replicator = new ReplicatorProcess(settings, await freePort());
    replicator.spawn(command, flags);
    await replicator.exit;
    rmSync(replicator.folder, { recursive: true, force: true });
    return { code: replicator.child?.exitCode ?? null, output: replicator.output };
  }

  get program(): string {
    const { program, installed } = this.settings;
    return program ?? join(installed ?? installedIn(), 'node_modules/isthmus/dist/cli/index.js');
  }

  private spawn(command: string, flags: readonly string[] = []): void {
    const { program } = this;
    const { args, env } = routing(this.settings.routes);
    const child = spawn(process.execPath, [...args, program, command, ...flags, '--config', this.file], {
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (text: Buffer) => {
        this.output += text.toString();
      });
    }
    this.exit = once(child, 'close');
    this.child = child;
  }

  /** Runs an `isthmus` subcommand with the configuration file of this replicator process. Returns its exit code and output. */
  call(...args: readonly string[]): Promise<{ readonly code: number; readonly output: string }> {
    return this.callWatching(() => undefined, ...args);
  }

  /** Like `call`, and reports each text about the command's progress at once. */
  async callWatching(
    onProgress: (text: string) => void,
    ...args: readonly string[]
  ): Promise<{ readonly code: number; readonly output: string }> {
    const { program } = this;
    const limit = { timeout: 150_000, killSignal: 'SIGKILL' } as const;
    return new Promise((resolve, reject) => {
      execFile(process.execPath, [program, ...args, '--config', this.file], limit, (error, stdout, stderr) => {
        if (error?.killed) reject(new Error(`isthmus ${args.join(' ')} did not end:\n${stdout}${stderr}`));
        else resolve({ code: error === null ? 0 : Number(error.code), output: stdout + stderr });
      }).stderr?.on('data', onProgress);
    });
  }

  /** Restarts the isthmus process, even after a kill. Resolves when its status endpoint responds. */
  async restart(): Promise<void> {
    this.spawn('run');
    for (;;) {
      const { child } = this;
      if (child?.exitCode !== null) throw new Error(`the replicator has ended:\n${this.output}`);
      if ((await this.status().catch(() => undefined)) !== undefined) return;
      await sleep(100);
    }
  }

  get pid(): number | undefined {
    return this.child?.pid;
  }

  /** The URL of the status endpoint of the isthmus process. */
  get url(): string {
    return `http://127.0.0.1:${this.port}/`;
  }

  async status(query = ''): Promise<StatusDocument> {
    const response = await fetch(`${this.url}status.json${query}`, { signal: AbortSignal.timeout(5_000) });
    return (await response.json()) as StatusDocument;
  }

  get log(): string {
    return this.output;
  }

  /** Waits until the status of the isthmus process fulfils a condition. */
  async until(
    what: string,
    isSo: (status: StatusDocument) => boolean | Promise<boolean>,
    limitMs = 60_000,
  ): Promise<StatusDocument> {
    const startMs = Date.now();
    for (;;) {
      const status = await this.status().catch(() => undefined);
      if (status !== undefined && (await isSo(status))) return status;
      if (Date.now() > startMs + limitMs) {
        const details = [...(status ? troubles(status) : []), JSON.stringify(status), this.output.slice(-4_000)];
        throw new Error(`not within ${limitMs} ms: ${what}\n${details.join('\n')}`);
      }
      await pauseSince(startMs);
    }
  }

  async kill(signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT' = 'SIGKILL'): Promise<void> {
    this.child?.kill(signal);
    if (signal === 'SIGKILL') await this.exit;
  }

  /** Ends the process with SIGTERM, and returns its exit code. */
  async stop(): Promise<number | null> {
    const { child } = this;
    if (child !== undefined && child.exitCode === null && child.signalCode === null) {
      child.kill('SIGTERM');
      const limit = setTimeout(() => child.kill('SIGKILL'), 30_000);
      await this.exit;
      clearTimeout(limit);
    }
    rmSync(this.folder, { recursive: true, force: true });
    return child?.exitCode ?? null;
  }
}

/** Waits before the next poll. The pause grows with the wait, so that polls do not take the cores from a slow machine. */
export function pauseSince(startMs: number): Promise<void> {
  return sleep(Math.min(1_000, 100 + (Date.now() - startMs) / 10));
}

/** Short lines for the segments that have work left, and for the problems. */
function troubles({ topics, problems = [] }: StatusDocument): readonly string[] {
  const segments = topics
    .flatMap(({ directions }) => directions)
    .flatMap(({ from, segments }) =>
      segments
        .filter(({ state, backlog }) => (backlog ?? (state === 'drained' ? 0 : 1)) > 0)
        .map(({ segmentId, state, backlog, waitingFor }) => `${from}/${segmentId} ${state} ${backlog}: ${waitingFor}`),
    );
  return [...segments, ...problems.map(({ code, cause }) => `${code}: ${cause}`)];
}

export function isConverged(status: StatusDocument): boolean {
  return status.topics.length > 0 && status.topics.every(({ convergence }) => convergence.state === 'converged');
}

/** True if nothing is left to replicate, according to the status. */
export function isCaughtUp(status: StatusDocument): boolean {
  // A new process reports no segments at first, so an empty list does not mean that everything is replicated.
  const lines = status.topics.flatMap(({ directions }) => directions.map(({ segments }) => segments));
  return (
    lines.length > 0 &&
    lines.every(
      (segments) =>
        segments.length > 0 &&
        segments.every(
          ({ state, backlog, unsettledEntries }) => state === 'drained' || (backlog === 0 && unsettledEntries === 0),
        ),
    )
  );
}
