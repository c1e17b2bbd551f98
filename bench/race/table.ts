/** Formats the medians of the rounds, and their ratios to NATS and to the bare host. */
import { median } from '../harness.js';
import { type Contender, NATS_CONTENDERS, type Row } from './rows.js';
import type { Result } from './trial.js';

const WIDTHS = [26, 8, 14, 9, 9, 9, 9, 9, 9];

export const LEGEND = [
  'The figures are medians. At a steady rate, ms is the median delay.',
  'Each ratio to NATS is to the setting with the lower figure.',
].join('\n');
export const HEADING = lineOf([
  'load',
  'units',
  'contender',
  'ms',
  'to NATS',
  'to bare',
  'CPU ms',
  'to NATS',
  'to bare',
]);

export function linesOf({ title, load }: Row, rounds: ReadonlyMap<Contender, readonly Result[]>): string[] {
  /** Infinite if none of these contenders has run. */
  function lowestMedian(names: readonly Contender[], figure: keyof Result): number {
    const results = names.map((name) => rounds.get(name)).filter((ofContender) => ofContender !== undefined);
    return Math.min(...results.map((ofContender) => median(ofContender.map((result) => result[figure]))));
  }
  function cellsOf(name: Contender, figure: keyof Result): string[] {
    const own = lowestMedian([name], figure);
    const others = [lowestMedian(NATS_CONTENDERS, figure), lowestMedian(['bare'], figure)];
    return [own.toFixed(1), ...others.map((other) => (Number.isFinite(other) ? (own / other).toFixed(2) : ''))];
  }
  const units = String(load.topics * load.units);
  return [...rounds.keys()].map((name) =>
    lineOf([title, units, name, ...cellsOf(name, 'ms'), ...cellsOf(name, 'cpuMs')]),
  );
}

function lineOf([title = '', ...cells]: readonly string[]): string {
  const [titleWidth = 0, ...widths] = WIDTHS;
  return title.padEnd(titleWidth) + cells.map((cell, i) => cell.padStart(widths[i] ?? 0)).join('');
}
