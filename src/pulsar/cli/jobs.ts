/** Runs a command on one topic or on many: the dry run, the question before data is destroyed, the summary, and the JSON. */

import { messageOf } from '../../modules/errors.js';
import { ConcurrencyLimit } from '../../platform/index.js';
import { type Coverage, verdictOf } from '../../supervisor/core/comparison/index.js';
import type { Invocation } from './invocation.js';
import type { Print } from './output.js';
import { plural } from './status/index.js';

/** One result of a job, for `--json` and for the totals. A count that is not known is null. */
export type Facts = Readonly<Record<string, unknown>>;

type Outcome = 'done' | 'unchanged' | 'different' | 'cannotTell' | 'failed';

/** Thrown if a command does not apply to a topic. That is a failure only if the user has named this topic. */
export class NotApplicable extends Error {}

export interface Report {
  readonly isDryRun: boolean;
  /** The results of the dry run that the user has confirmed, if there was a question. */
  readonly confirmed: readonly Facts[] | undefined;
  /** Prints a line of the result. */
  readonly log: (text: string) => void;
  /** Prints a line that is no part of the result. */
  readonly progress: (text: string) => void;
  readonly add: (facts: Facts) => void;
  /** Asks the user. True with `--yes`, and false without a terminal. */
  readonly confirm: (question: string) => Promise<boolean>;
}

export interface Job {
  readonly topic: string;
  readonly subscription?: string;
  /** Resolves with `failed` only if it has printed why. */
  run(report: Report): Promise<Outcome>;
}

/** Prints the results of all jobs. `summary` counts their outcomes, if the batch has several. */
export type Brief = (results: readonly Result[], summary: string | undefined) => Promise<void>;

/** What a command says about all its jobs together. */
export interface Closing {
  /** Each makes the command fail. */
  readonly leftOut?: readonly string[];
  readonly notes?: readonly string[];
  /** The last line of a command that has succeeded, if the work needs another step. */
  readonly next?: string | undefined;
}

export interface Batch {
  readonly jobs: readonly Job[];
  /** The word for a job in the summary. */
  readonly unit: 'topic' | 'subscription';
  /** False if the user has named exactly one job. There is no summary then. */
  readonly isPattern: boolean;
  readonly atOnce: number;
  /** The name of each fact that counts the destroyed data. If it is absent, the user is not asked. */
  readonly destroys?: string | readonly string[] | undefined;
  /** The facts that need `--yes` without a terminal, unless they are 0. Other facts of `destroys` draw a question only in a terminal. */
  readonly needsConsent?: readonly string[] | undefined;
  /** For some counts among the facts, what the summary says about their sum. */
  readonly totals?: Readonly<Record<string, (sum: number) => string>> | undefined;
  /** Reasons why jobs may be missing. Any of them makes the command fail. */
  readonly leftOut: readonly string[];
  /** Replaces the lines of each job, unless the call has `--json` or `--verbose`. */
  readonly brief?: Brief | undefined;
  /** If given, the command names each job to which it does not apply, and fails with this reason if those are all. */
  readonly ifNoneApplies?: string | undefined;
  /** Called when the jobs have run. */
  readonly close?: ((results: readonly Result[]) => Promise<Closing>) | undefined;
  /** The exit code of a failure; default 1. */
  readonly failureCode?: number | undefined;
}

export interface Result {
  readonly job: Job;
  readonly outcome: Outcome;
  readonly failure?: string;
  readonly results: readonly Facts[];
  readonly lines: readonly string[];
}

const OUTCOMES = {
  done: 'done',
  unchanged: 'with nothing to do',
  different: 'with differences',
  cannotTell: 'cannot tell',
  failed: 'failed',
};

/** Returns the exit code. */
export async function runJobs(batch: Batch, { call, print, terminal }: Invocation): Promise<number> {
  const isDryRun = call['dry-run'];
  for (const reason of batch.leftOut) print.error(oneLine(reason));
  const asksAbout = terminal.confirm === undefined ? batch.needsConsent : batch.destroys;
  const questions = new ConcurrencyLimit(1);
  const confirm = (question: string) =>
    questions.run(async () => call.yes || (await terminal.confirm?.(oneLine(question))) === true);
  let shown: readonly Result[] | undefined;
  if (asksAbout !== undefined && !isDryRun && !call.yes) {
    shown = await runAll(batch, { log: () => undefined, error: print.error }, { isDryRun: true, confirm });
    if (destroysAny(shown, [asksAbout].flat())) {
      printEnd(batch, shown, true, { log: print.error, error: print.error }, true);
      if (terminal.confirm === undefined) {
        print.error('nothing was changed, because this cannot be undone. To confirm it, add --yes');
        return 1;
      }
      if (!(await terminal.confirm('This cannot be undone. Continue?'))) {
        print.error('nothing was changed');
        return 1;
      }
    }
  }
  const brief = call.json || call.verbose ? undefined : batch.brief;
  const output = call.json || brief ? { log: () => undefined, error: print.error } : print;
  const results = await runAll(batch, output, { isDryRun, confirm }, shown);
  const isVoid = results.length > 0 && results.every(({ outcome, failure }) => outcome === 'unchanged' && failure);
  const { leftOut: found = [], notes = [], next } = (await batch.close?.(results)) ?? {};
  const late = [...(isVoid && batch.ifNoneApplies !== undefined ? [batch.ifNoneApplies] : []), ...found];
  for (const note of call.json ? [] : notes) print.log(oneLine(note));
  for (const reason of late) print.error(oneLine(reason));
  const leftOut = [...batch.leftOut, ...late];
  if (brief) await brief(results, summaryOf(batch, results, isDryRun));
  else printEnd(batch, results, isDryRun, output);
  if (call.json) {
    const items = results.map(({ job: { topic, subscription }, ...rest }) => ({ topic, subscription, ...rest }));
    print.log(JSON.stringify({ command: call.command, isDryRun, leftOut, items, ...(notes.length > 0 && { notes }) }));
  }
  const unknown = leftOut.map((reason): Coverage => ({ type: 'notChecked', reason }));
  const { exitCode } = verdictOf([...results.map(coverageOf), ...unknown], batch.failureCode);
  if (exitCode === 0 && next !== undefined && !call.json) print.log(oneLine(next));
  return exitCode;
}

function coverageOf({ outcome, failure }: Result): Coverage {
  if (outcome === 'done' || outcome === 'different') return { type: 'checked', hasFault: outcome === 'different' };
  return { type: outcome === 'unchanged' ? 'notApplicable' : 'notChecked', reason: failure ?? OUTCOMES[outcome] };
}

function runAll(
  batch: Batch,
  print: Print,
  mode: Pick<Report, 'isDryRun' | 'confirm'>,
  shown?: readonly Result[],
): Promise<readonly Result[]> {
  const limit = new ConcurrencyLimit(batch.atOnce);
  const runOne = async (job: Job, seen: Result | undefined): Promise<Result> => {
    // The user has not confirmed a job that failed in the dry run, so it must not run now.
    if (seen?.failure !== undefined) {
      for (const line of seen.lines) print.log(line);
      return { ...seen, results: [] };
    }
    const [results, lines]: [Facts[], string[]] = [[], []];
    const placed = (text: string) =>
      oneLine(batch.isPattern && !text.includes(job.topic) ? `${nameOf(job)}: ${text}` : text);
    const report: Report = {
      ...mode,
      confirmed: seen?.results,
      log: (text) => {
        lines.push(placed(text));
        print.log(placed(text));
      },
      progress: (text) => print.error(placed(text)),
      add: (facts) => results.push(facts),
    };
    try {
      return { job, outcome: await job.run(report), results, lines };
    } catch (error) {
      const outcome = error instanceof NotApplicable && batch.isPattern ? 'unchanged' : 'failed';
      return { job, outcome, failure: messageOf(error), results, lines };
    }
  };
  return Promise.all(batch.jobs.map((job, i) => limit.run(() => runOne(job, shown?.[i]))));
}

/** Failures come last but for the summary, so that they stay visible in a terminal. */
function printEnd(batch: Batch, results: readonly Result[], isDryRun: boolean, print: Print, withLines = false): void {
  if (withLines) for (const line of results.flatMap(({ lines }) => lines)) print.log(line);
  for (const { job, outcome, failure } of results) {
    if (outcome === 'failed' && failure !== undefined) print.error(oneLine(`${nameOf(job)}: ${failure}`));
    else if (failure !== undefined && batch.ifNoneApplies !== undefined)
      print.log(oneLine(`${nameOf(job)}: ${failure}`));
  }
  const summary = summaryOf(batch, results, isDryRun);
  if (summary !== undefined) print.log(summary);
}

function summaryOf(batch: Batch, results: readonly Result[], isDryRun: boolean): string | undefined {
  if (!batch.isPattern || results.length === 0) return undefined;
  const outcomes = Object.entries({ ...OUTCOMES, ...(isDryRun ? { done: 'to do' } : {}) }).flatMap(([key, text]) => {
    const count = results.filter(({ outcome }) => outcome === key).length;
    return count === 0 ? [] : `${count.toLocaleString('en-US')} ${text}`;
  });
  const totals = Object.entries(batch.totals ?? {}).flatMap(([name, text]) => {
    const counts = factsOf(results, name);
    const sum = counts.reduce<number>((all, count) => all + Number(count), 0);
    return counts.length === 0 ? [] : `${text(sum)}${counts.includes(null) ? ', and an unknown number more' : ''}`;
  });
  const summary = [`${plural(results.length, batch.unit)}: ${outcomes.join(', ')}`, ...totals].join('; ');
  return `${isDryRun ? 'dry run of ' : ''}${summary}`;
}

function destroysAny(results: readonly Result[], names: readonly string[]): boolean {
  return names.some((name) => factsOf(results, name).some((count) => count !== 0));
}

function factsOf(results: readonly Result[], name: string): readonly unknown[] {
  return results.flatMap((result) => result.results.flatMap((facts) => (name in facts ? [facts[name]] : [])));
}

export function nameOf({ topic, subscription }: Job): string {
  return subscription === undefined ? topic : `${subscription} of ${topic}`;
}

/** A line break in a name must not start a line that looks like a result. */
export function oneLine(text: string): string {
  return text.replaceAll('\n', '\\n');
}
