/** Shows the progress in the last line of a terminal. Messages appear above it. */
import { problemPlaceText } from '../../../supervisor/core/health/index.js';
import type { StatusDocument } from './document.js';
import { unclosedAmong } from './unclosed-moves.js';
import { plural, printable } from './words.js';

/** The parts of `process.stdout` that the progress line needs. */
export interface Terminal {
  readonly columns?: number;
  write(text: string): unknown;
}

interface Moment {
  readonly atMs: number;
  readonly entries: number;
  /** The rate of replication at this time, in entries per second. */
  readonly rate: number;
}

const CLEAR = '\r\x1b[K';

export class ProgressLine {
  private line = '';
  private before: Moment | undefined;

  constructor(private readonly terminal: Terminal) {}

  show(document: StatusDocument): void {
    this.line = printable(progressText(document, this.perSecond(document)));
    this.draw();
  }

  log(text: string): void {
    this.terminal.write(`${CLEAR}${printable(text)}\n`);
    this.draw();
  }

  end(): void {
    this.line = '';
    this.draw();
  }

  /** Cuts the line to the width of the terminal, because a wrapped line cannot be rewritten. */
  private draw(): void {
    this.terminal.write(CLEAR + this.line.slice(0, (this.terminal.columns ?? 80) - 1));
  }

  /** The rate of replication in entries per second, measured over at least a second, because it would otherwise jump. */
  private perSecond(document: StatusDocument): number {
    const { atMs } = document;
    const entries = entriesOf(document);
    const { before = { atMs, entries, rate: 0 } } = this;
    const elapsedMs = atMs - before.atMs;
    // The total of replicated entries drops when a topic is removed. Clamp the rate to 0, so that it is never negative.
    const rate = elapsedMs < 1_000 ? before.rate : Math.max(0, ((entries - before.entries) * 1_000) / elapsedMs);
    if (elapsedMs === 0 || elapsedMs >= 1_000) this.before = { atMs, entries, rate };
    return rate;
  }
}

function progressText({ topics: all, problems, lags, totals }: StatusDocument, perSecond: number): string {
  const topics = all.filter(({ isClassic }) => !isClassic);
  const followed = sum(all.map(({ isClassic, subscriptions }) => (isClassic ? subscriptions.length : 0)));
  const directions = topics.flatMap((topic) => topic.directions);
  const converged = topics.filter(({ convergence }) => convergence.state === 'converged').length;
  const moved = topics.filter(({ move }) => move !== undefined).length;
  const unclosed = unclosedAmong(topics).length;
  const verbatim = sum(directions.map(({ counters }) => counters.verbatimEntries));
  const rebatched = sum(directions.map(({ counters }) => counters.rebatchedEntries));
  const backlog = sum(directions.map((direction) => direction.backlog ?? 0));
  const [worst] = problems;
  const isAllClassic = topics.length === 0 && all.length > 0;
  const upToDate = lags.filter(({ state }) => state === 'upToDate').length;
  return [
    ...(worst ? [`${plural(problems.length, 'problem')}: ${worst.code} ${problemPlaceText(worst.place)}`.trim()] : []),
    ...(all.length > 0 && moved === topics.length
      ? []
      : [`${converged} of ${plural(topics.length - moved, totals ? 'awake topic' : 'topic')} converged`]),
    ...(moved > 0 ? [`${plural(moved, 'move')}${unclosed > 0 ? `, ${unclosed} not closed` : ''}`] : []),
    ...(followed > 0 ? [`${plural(followed, 'subscription')} synced`] : []),
    ...(isAllClassic
      ? [`${upToDate} of ${plural(lags.length, 'direction')} up to date`]
      : [`${Math.round(perSecond)} entries/s`, `${verbatim} verbatim, ${rebatched} re-batched`, `backlog ${backlog}`]),
  ].join(' · ');
}

function entriesOf({ topics }: StatusDocument): number {
  const directions = topics.flatMap((topic) => topic.directions);
  return sum(directions.map(({ counters }) => counters.verbatimEntries + counters.rebatchedEntries));
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
