/** A Java process of a test cluster. A test can stop, kill, pause and restart it. It ends with the process that has started it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { JavaTools } from './java.js';

export interface Server {
  /** The process id of the server; undefined while it does not run. */
  readonly pid: number | undefined;
  /** The log file, with the output of all runs. */
  readonly logFile: string;
  logTail(lines?: number): string;
  /** Ends the process with SIGTERM, and waits for its end. */
  stop(): Promise<void>;
  /** Ends the process with SIGKILL. */
  kill(): Promise<void>;
  /** Suspends the process with SIGSTOP: its connections stay open, but get no answers. */
  pause(): void;
  resume(): void;
  /** Stops the server if it runs, and starts it with the same data and ports. Resolves when it is ready. */
  restart(): Promise<void>;
}

export interface Launch {
  readonly tools: JavaTools;
  /** The folder of the log. It is deleted if this process exits while the server runs. */
  readonly folder: string;
  /** The name of the server in errors, and of its log file. */
  readonly label: string;
  /** Options of the JVM, the class path, the main class and its arguments. */
  readonly args: readonly string[];
  readonly isReady: () => Promise<boolean>;
}

/** Timeouts for starting and stopping a server, in milliseconds. They are long, because several servers may share few cores. */
export const START_MS = 240_000;
const STOP_MS = 20_000;

export class JavaServer implements Server {
  readonly logFile: string;
  #process: ChildProcess | undefined;

  constructor(private readonly launch: Launch) {
    this.logFile = join(launch.folder, `${launch.label}.log`);
  }

  async start(): Promise<void> {
    const { tools, folder, args } = this.launch;
    const log = openSync(this.logFile, 'a');
    const child = spawn(tools.java, [...commonOptions(tools, folder), ...args], { stdio: ['ignore', log, log] });
    closeSync(log);
    this.#process = child;
    const watcher = child.pid === undefined ? undefined : watchOver(child.pid, folder);
    const onEnd = () => {
      watcher?.kill('SIGKILL');
      if (this.#process === child) this.#process = undefined;
    };
    child.once('exit', onEnd).once('error', onEnd);
    // Let a test process exit even if its servers still run. A watchdog shell then kills them.
    child.unref();
    await this.#untilReady(child);
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  logTail(lines = 40): string {
    return readFileSync(this.logFile, 'utf8').trimEnd().split('\n').slice(-lines).join('\n');
  }

  async stop(limitMs = STOP_MS): Promise<void> {
    const child = this.#process;
    if (child === undefined) return;
    const ended = once(child, 'exit').then(() => true);
    child.ref();
    child.kill('SIGTERM');
    child.kill('SIGCONT');
    const inTime = await Promise.race([ended, sleep(limitMs, false, { ref: false })]);
    if (!inTime) await this.kill();
  }

  async kill(): Promise<void> {
    const child = this.#process;
    if (child === undefined) return;
    const ended = once(child, 'exit');
    child.ref();
    child.kill('SIGKILL');
    await ended;
  }

  pause(): void {
    this.#process?.kill('SIGSTOP');
  }

  resume(): void {
    this.#process?.kill('SIGCONT');
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  async #untilReady(child: ChildProcess): Promise<void> {
    const deadline = Date.now() + START_MS;
    while (!(await this.launch.isReady())) {
      if (this.#process !== child || Date.now() > deadline) {
        const what = this.#process === child ? `is not ready after ${START_MS / 1000} s` : 'has ended';
        const tail = this.logTail();
        await this.kill();
        throw new Error(`${this.launch.label} ${what}; the end of its log:\n${tail}`);
      }
      await sleep(250);
    }
  }
}

/** The options of every JVM of a test cluster. */
export function commonOptions(tools: JavaTools, folder: string): readonly string[] {
  return ['-XX:+UseSerialGC', ...tools.options, `-Djava.io.tmpdir=${folder}`];
}

/** True if `GET /admin/v2/<path>` on a port of this machine is answered with status 200. */
export async function answers(port: number, path: string, token?: string): Promise<boolean> {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const address = `http://127.0.0.1:${port}/admin/v2/${path}`;
  try {
    const response = await fetch(address, { headers, signal: AbortSignal.timeout(10_000) });
    await response.arrayBuffer();
    return response.status === 200;
  } catch {
    return false;
  }
}

/** Like `Promise.all`, but waits for every start before it rejects, so that the caller can stop all servers. */
export async function allStarted(starts: readonly Promise<unknown>[]): Promise<void> {
  for (const result of await Promise.allSettled(starts)) if (result.status === 'rejected') throw result.reason;
}

/** Starts a watchdog shell that kills a server and deletes its folder when this process exits, which closes the shell's stdin. */
function watchOver(pid: number, folder: string): ChildProcess {
  const script = 'read _; kill -9 "$1"; sleep 1; rm -rf "$2"';
  const watcher = spawn('sh', ['-c', script, 'watcher', String(pid), folder], {
    stdio: ['pipe', 'ignore', 'ignore'],
    // Start the shell in its own process group, so that ^C in the terminal does not end it.
    detached: true,
  });
  watcher.unref();
  (watcher.stdin as unknown as { unref(): void }).unref();
  return watcher;
}
