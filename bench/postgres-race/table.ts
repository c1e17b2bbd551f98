/** Formats the medians of the rounds, and their ratios to both kinds of subscription. */
import { median } from '../harness.js';
import { lineOf, spreadOf } from './columns.js';
import type { Contender, Row } from './rows.js';
import type { Result } from './trial.js';

const TITLE_WIDTH = 26;
const COLUMNS = ['contender', 'ms', 'to stream', 'to new', 'spread', 'p99', 'CPU ms', 'to stream', 'to new', 'in Node'];

export const LEGEND = [
  'The figures are medians. The spread is the slowest round, divided by the fastest.',
  'In a steady row, ms is the median delay, and p99 is of the writes of all rounds. CPU time leaves out the producer.',
].join('\n');
export const HEADING = lineOf('load', TITLE_WIDTH, COLUMNS);

const msOf = ({ times }: Result) => median(times);

export function linesOf({ title, steadyWrites }: Row, rounds: ReadonlyMap<Contender, readonly Result[]>): string[] {
  function cellsOf(name: Contender, figureOf: (result: Result) => number): number[] {
    const medianOf = (contender: Contender) => median(rounds.get(contender)?.map(figureOf) ?? []);
    return [medianOf(name), medianOf(name) / medianOf('streaming'), medianOf(name) / medianOf('new')];
  }
  return [...rounds].map(([name, results]) =>
    lineOf(title, TITLE_WIDTH, [
      name,
      ...cellsOf(name, msOf),
      spreadOf(results.map(msOf)),
      steadyWrites > 0 ? p99Of(results.flatMap(({ times }) => times)) : '',
      ...cellsOf(name, ({ cpuMs }) => cpuMs),
      name === 'isthmus' ? median(results.map(({ nodeCpuMs }) => nodeCpuMs)) : '',
    ]),
  );
}

function p99Of(delays: readonly number[]): number {
  return delays.toSorted((a, b) => a - b)[Math.ceil(0.99 * delays.length) - 1] ?? Number.NaN;
}
