/** Runs commands as the steps of a check, and reports them. Every step runs, whatever became of those before it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readTestReport, type TestReport } from './test-report.js';

export interface Step {
  readonly name: string;
  /** A line for the shell. */
  readonly command: string;
  readonly env?: Readonly<Record<string, string>>;
  /** True if the command runs vitest. The step then fails unless a test has passed, and its tests are counted. */
  readonly hasTests?: boolean;
  /** The step is ended after this time, so that the others still run. Default: 15. */
  readonly limitMinutes?: number;
  /** True if later steps need what it leaves behind, so that a continued run must repeat it. */
  readonly isPreparation?: boolean;
}

interface Outcome {
  readonly name: string;
  readonly hasPassed: boolean;
  readonly seconds: number;
  readonly output: string;
  readonly tests: TestReport | undefined;
}

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const REPEATED_LINES = 40;

export class Steps {
  /** A folder for the files that steps share. It is deleted when the process ends. */
  readonly scratch = mkdtempSync(join(tmpdir(), 'isthmus-checks-'));
  private readonly outcomes: Outcome[] = [];
  private readonly running = new Set<ChildProcess>();
  private readonly startMs = Date.now();

  /** With `folder`, each step keeps its output there, and a step that has passed in an earlier run is not repeated. */
  constructor(
    private readonly print: (text: string) => void = (text) => process.stdout.write(text),
    private readonly folder?: string,
  ) {
    if (folder !== undefined) mkdirSync(folder, { recursive: true });
    process.once('exit', () => {
      for (const child of this.running) end(child);
      rmSync(this.scratch, { recursive: true, force: true });
    });
  }

  /** Runs a step, and prints its output as it comes. */
  run(step: Step): Promise<boolean> {
    this.print(heading(step));
    return this.execute(step, this.print);
  }

  /** Runs lists of steps, two lists at a time. The steps of a list run in their order. */
  async runInPairs(lists: readonly (readonly Step[])[]): Promise<void> {
    const left = [...lists];
    const work = async () => {
      for (let list = left.shift(); list !== undefined; list = left.shift()) {
        for (const step of list) {
          let text = heading(step);
          await this.execute(step, (more) => {
            text += more;
          });
          this.print(text);
        }
      }
    };
    await Promise.all([work(), work()]);
  }

  /** Prints the summary, and returns the exit code. The last line counts the steps and their tests together. */
  finish(): number {
    const { outcomes, print } = this;
    const failed = outcomes.filter(({ hasPassed }) => !hasPassed);
    // A viewer may show only the end of a long log, so the last lines of each failed step are repeated there.
    for (const { name, output } of failed) {
      const lines = output.trimEnd().split('\n').slice(-REPEATED_LINES);
      print(`\n=== the last lines of ${name}\n${lines.map((line) => line.slice(0, 400)).join('\n')}\n`);
    }
    print(`\n${outcomes.map(resultLine).join('')}all steps took ${secondsSince(this.startMs)} s\n`);
    for (const line of outcomes.flatMap(({ tests }) => tests?.failures ?? [])) print(`${line}\n`);
    const sum = (kind: 'passed' | 'failed' | 'skipped') =>
      outcomes.reduce((count, { tests }) => count + (tests?.[kind] ?? 0), 0);
    const skipped = sum('skipped') > 0 ? `, ${sum('skipped')} skipped` : '';
    print(
      `${outcomes.length - failed.length + sum('passed')} passed, ${failed.length + sum('failed')} failed${skipped}\n`,
    );
    return failed.length === 0 ? 0 : 1;
  }

  private async execute(step: Step, print: (text: string) => void): Promise<boolean> {
    const outcome = await (this.folder === undefined || step.isPreparation
      ? this.spawn(step, print)
      : this.unlessPassed(step, print, join(this.folder, step.name.replace(/\W/g, '-'))));
    this.outcomes.push(outcome);
    print(`=== ${resultLine(outcome)}`);
    return outcome.hasPassed;
  }

  private async unlessPassed(step: Step, print: (text: string) => void, path: string): Promise<Outcome> {
    if (existsSync(`${path}.passed`)) {
      print('it has passed in an earlier run\n');
      return JSON.parse(readFileSync(`${path}.passed`, 'utf8')) as Outcome;
    }
    // The log keeps earlier failures, with their seeds.
    appendFileSync(`${path}.log`, heading(step));
    const outcome = await this.spawn(step, (text) => {
      appendFileSync(`${path}.log`, text);
      print(text);
    });
    if (outcome.hasPassed) {
      writeFileSync(`${path}.draft`, JSON.stringify({ ...outcome, output: '' }));
      renameSync(`${path}.draft`, `${path}.passed`);
    }
    return outcome;
  }

  private async spawn(step: Step, print: (text: string) => void): Promise<Outcome> {
    const { name, command, hasTests = false, limitMinutes = 15 } = step;
    const startMs = Date.now();
    const report = join(this.scratch, `${name}.json`);
    const env = { ...process.env, ...step.env, ...(hasTests && { ISTHMUS_TEST_JSON: report }) };
    // A process group of its own lets us end the step with all that it has started.
    const child = spawn(command, { cwd: ROOT, env, shell: true, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
    this.running.add(child);
    let output = '';
    const add = (text: string) => {
      output += text;
      print(text);
    };
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', add);
    const limit = setTimeout(() => {
      add(`\nthe step has not ended within ${limitMinutes} minutes\n`);
      end(child);
    }, limitMinutes * 60_000);
    // A server that the step has left running would keep the output open, and take CPU time from later steps.
    child.once('exit', () => end(child));
    const [code] = await once(child, 'close');
    clearTimeout(limit);
    this.running.delete(child);
    const tests = hasTests ? readTestReport(report) : undefined;
    const ranNoTest = hasTests && (tests?.passed ?? 0) === 0;
    if (ranNoTest) add('\nno test has passed\n');
    return { name, hasPassed: code === 0 && !ranNoTest, seconds: secondsSince(startMs), output, tests };
  }
}

/** Lets Ctrl-C end the process in the regular way, which also ends the running steps. */
export function exitOnSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1));
}

function end({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // No process of the group is left.
  }
}

function heading({ name, command }: Step): string {
  return `\n=== ${name}: ${command}\n`;
}

function resultLine({ name, hasPassed, seconds }: Outcome): string {
  return `${name.padEnd(14)} ${hasPassed ? 'passed' : 'FAILED'} in ${seconds} s\n`;
}

function secondsSince(startMs: number): number {
  return Math.round((Date.now() - startMs) / 1_000);
}
