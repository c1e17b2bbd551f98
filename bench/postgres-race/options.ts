/** Reads the command line that these benchmarks share. */
import { parseArgs } from 'node:util';
import { positive } from '../race/options.js';

export interface Options<Row, Contender> {
  readonly rows: readonly Row[];
  readonly contenders: readonly Contender[];
  readonly rounds: number;
  readonly scale: number;
  /** The size of the round before the measured rounds, as a share of them. */
  readonly warmUp: number;
  readonly nodeFlags: readonly string[];
}

export function readOptions<Row extends { readonly title: string }, Contender extends string>(
  rows: readonly Row[],
  contenders: readonly Contender[],
): Options<Row, Contender> {
  const { values } = parseArgs({
    options: {
      rows: { type: 'string', default: '' },
      contenders: { type: 'string', default: '' },
      rounds: { type: 'string', default: '3' },
      scale: { type: 'string', default: '1' },
      'warm-up': { type: 'string', default: '0.5' },
      node: { type: 'string', multiple: true, default: [] },
    },
  });
  return {
    rows: matching('--rows', values.rows, rows, ({ title }) => title),
    contenders: matching('--contenders', values.contenders, contenders, (name) => name),
    rounds: positive('--rounds', values.rounds),
    scale: positive('--scale', values.scale),
    warmUp: positive('--warm-up', values['warm-up']),
    nodeFlags: values.node,
  };
}

function matching<Item>(flag: string, pattern: string, items: readonly Item[], nameOf: (item: Item) => string): Item[] {
  const chosen = items.filter((item) => new RegExp(pattern, 'i').test(nameOf(item)));
  if (chosen.length === 0) throw new Error(`${flag} is ${pattern}: must match one of\n${items.map(nameOf).join('\n')}`);
  return chosen;
}
