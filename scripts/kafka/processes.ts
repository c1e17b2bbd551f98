/** The programs of one run, and what they have printed. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { end, own, until } from './cluster.js';

export interface Running {
  readonly child: ChildProcess;
  readonly lines: readonly string[];
}

export class Processes {
  readonly #all: Running[] = [];

  start(command: string, args: readonly string[]): Running {
    const child = own(spawn(command, args));
    const lines: string[] = [];
    for (const output of [child.stdout, child.stderr]) createInterface(output).on('line', (line) => lines.push(line));
    this.#all.push({ child, lines });
    return { child, lines };
  }

  /** After the timeout, the error has the last lines of each process. */
  until(what: string, isTrue: () => Promise<boolean> | boolean, seconds?: number): Promise<void> {
    const output = (): string => this.#all.map(({ lines }) => lines.slice(-12).join('\n')).join('\n--\n');
    return until(() => `${what}; the processes printed:\n${output()}`, isTrue, seconds);
  }

  prints({ lines }: Running, pattern: RegExp): Promise<void> {
    return this.until(`a line like ${pattern}`, () => lines.some((line) => pattern.test(line)));
  }

  async kill(): Promise<void> {
    await Promise.all(this.#all.map(({ child }) => end(child)));
  }
}
