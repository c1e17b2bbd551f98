/** Starts, calls and ends a process of program.ts. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import type { NodeSettings, Report } from './node.js';
import type { ProducerSettings } from './producers.js';

export type Settings = NodeSettings | ProducerSettings;

export interface Call {
  readonly id: number;
  readonly name: string;
  readonly values: readonly unknown[];
}

export type Notice =
  | { readonly type: 'ready' }
  | { readonly type: 'report'; readonly report: Report }
  | { readonly type: 'result'; readonly id: number; readonly result: unknown }
  | { readonly type: 'error'; readonly id: number; readonly message: string };

export class Program<Commands extends Record<string, (...values: never[]) => Promise<unknown>>> {
  /** The reports of all its processes. */
  readonly reports: Report[] = [];
  readonly #calls = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>();
  #child: ChildProcess | undefined;
  #lastId = 0;

  constructor(
    private readonly script: string,
    private readonly settings: Settings,
  ) {
    onTestFinished(() => void this.#child?.kill('SIGKILL'));
  }

  start(): Promise<void> {
    const child = fork(this.script, [JSON.stringify(this.settings)], { execArgv: [] });
    this.#child = child;
    return new Promise((resolve, reject) => {
      child.once('exit', (code) => {
        const error = new Error(`a process of ${this.settings.cluster} has ended with code ${code}`);
        for (const call of [{ reject }, ...this.#calls.values()]) call.reject(error);
      });
      child.on('message', (notice: Notice) => {
        if (notice.type === 'ready') resolve();
        else if (notice.type === 'report') this.reports.push(notice.report);
        else if (notice.type === 'result') this.#calls.get(notice.id)?.resolve(notice.result);
        else this.#calls.get(notice.id)?.reject(new Error(notice.message));
      });
    });
  }

  call<Name extends keyof Commands & string>(name: Name, ...values: Parameters<Commands[Name]>) {
    const id = ++this.#lastId;
    const result = new Promise((resolve, reject) => {
      this.#calls.set(id, { resolve, reject });
      this.#child?.send({ id, name, values } satisfies Call, (error) => error && reject(error));
    });
    return result.finally(() => this.#calls.delete(id)) as ReturnType<Commands[Name]>;
  }

  /** Returns the exit code, which is null if the signal has ended the process. */
  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<number | null> {
    const child = this.#child as ChildProcess;
    expect(child.kill(signal), `a node of ${this.settings.cluster} has run until its ${signal}`).toBe(true);
    const [code] = await once(child, 'exit');
    return code;
  }
}
