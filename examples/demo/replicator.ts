/** Starts, commands and kills the process of `server.ts` for one cluster. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import type { Command, Response } from './server.js';

const SERVER = new URL('./server.ts', import.meta.url);

export class Replicator {
  /** Each start has a new address. */
  url = '';
  private child: ChildProcess | undefined;

  constructor(
    private readonly cluster: string,
    private readonly file: string,
    private readonly tokens: Readonly<Record<string, string>>,
  ) {}

  async start(): Promise<void> {
    const log = openSync(`${this.file}.log`, 'a');
    this.child = fork(SERVER, [this.cluster, this.file], {
      stdio: ['ignore', log, log, 'ipc'],
      env: { ...process.env, DEMO_TOKENS: JSON.stringify(this.tokens) },
    });
    closeSync(log);
    this.url = await this.response();
  }

  /** Wait for the result before you give the next command. */
  run(command: Command): Promise<Response> {
    this.child?.send(command);
    return this.response();
  }

  /** Ends the process as `kill -9` does. */
  async kill(): Promise<void> {
    if (this.child?.kill('SIGKILL')) await once(this.child, 'exit');
  }

  private response<Result>(): Promise<Result> {
    return new Promise((resolve, reject) => {
      const fail = () => reject(new Error(`${this.cluster} has ended: see ${this.file}.log`));
      if (!this.child?.connected) return fail();
      this.child.once('exit', fail).once('message', (result) => {
        this.child?.off('exit', fail);
        resolve(result as Result);
      });
    });
  }
}
