/** The folder, the processes and the link of one trial. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cpuMsOf } from './cpu-time.js';
import { startRelay } from './relay.js';

const BLOCK = Buffer.alloc(2 ** 22, 1);

export class Stage {
  readonly folder = mkdtempSync(join(tmpdir(), 'isthmus-race-'));
  readonly #roundTripMs: number;
  readonly #servers: ChildProcess[] = [];
  readonly #closers: (() => unknown)[] = [];
  readonly #abandon = (): void => {
    for (const server of this.#servers) server.kill('SIGKILL');
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  };

  constructor(roundTripMs: number) {
    this.#roundTripMs = roundTripMs;
    process.once('exit', this.#abandon);
  }

  /** The CPU time of the server counts, and the server ends with the stage. */
  addServer(server: ChildProcess): void {
    this.#servers.push(server);
  }

  onClose(close: () => unknown): void {
    this.#closers.push(close);
  }

  /** Returns the port through which one server reaches this port of the other server. */
  async linkTo(port: number): Promise<number> {
    if (this.#roundTripMs === 0) return port;
    const relay = await startRelay(port, this.#roundTripMs / 2);
    this.onClose(relay.close);
    return relay.port;
  }

  /**
   * A virtual machine gives unused memory back to its host, and pays for the next use of each page. That can take longer than the copying,
   * and would depend on the trial before. So this writes a file and deletes it, whose pages then serve the files of the trial.
   */
  touchFreeMemory(bytes: number): void {
    const file = join(this.folder, 'pages');
    for (let written = 0; written < bytes; written += BLOCK.length) appendFileSync(file, BLOCK);
    rmSync(file);
  }

  async cpuMs(): Promise<number> {
    const times = await Promise.all(this.#servers.map(({ pid }) => cpuMsOf(pid)));
    return times.reduce((sum, ms) => sum + ms, 0);
  }

  async close(): Promise<void> {
    for (const close of this.#closers) await close();
    await Promise.all(this.#servers.map(stop));
    process.off('exit', this.#abandon);
    this.#abandon();
  }
}

/** A server on Node writes its profile only at a regular exit. */
async function stop(server: ChildProcess): Promise<void> {
  if (server.kill(server.connected ? 'SIGTERM' : 'SIGKILL')) await once(server, 'exit');
}
