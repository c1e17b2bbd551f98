/** Formats the medians of the rounds, and their ratios to JetStream. */
import { median } from '../harness.js';
import type { Contender, Row } from './rows.js';
import type { Result } from './trial.js';

const WIDTHS = [26, 8, 11, 9, 7, 9, 7];

export const HEADING = lineOf(['load', 'units', 'contender', 'ms', 'ratio', 'CPU ms', 'ratio']);

export function linesOf({ title, load }: Row, rounds: ReadonlyMap<Contender, readonly Result[]>): string[] {
  const medianOf = (name: Contender, figure: keyof Result) => median(rounds.get(name)?.map((one) => one[figure]) ?? []);
  function cellsOf(name: Contender, figure: keyof Result): string[] {
    const ratio = medianOf(name, figure) / medianOf('JetStream', figure);
    return [medianOf(name, figure).toFixed(1), Number.isNaN(ratio) ? '' : ratio.toFixed(2)];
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
