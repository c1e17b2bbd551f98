/** Reads the command line of `npm run race`. */
import { parseArgs } from 'node:util';
import { ROWS, type Row, scaled } from './rows.js';

export interface Options {
  /** With the chosen contenders and the scaled loads. */
  readonly rows: readonly Row[];
  readonly rounds: number;
  /** The size of the load before the measured load, as a share of it. */
  readonly warmUp: number;
  readonly nodeFlags: readonly string[];
}

export function readOptions(): Options {
  const { values } = parseArgs({
    options: {
      rows: { type: 'string', default: '' },
      contenders: { type: 'string', default: 'nats|plain|bare|lean' },
      rounds: { type: 'string', default: '3' },
      scale: { type: 'string', default: '1' },
      'warm-up': { type: 'string', default: '1' },
      node: { type: 'string', multiple: true, default: [] },
    },
  });
  const [titles, names] = [new RegExp(values.rows, 'i'), new RegExp(values.contenders, 'i')];
  const scale = positive('--scale', values.scale);
  const rows = ROWS.map((row) => ({
    ...row,
    load: scaled(row.load, scale),
    contenders: row.contenders.filter((name) => names.test(name)),
  })).filter((row) => titles.test(row.title) && row.contenders.length > 0);
  if (rows.length === 0) {
    const choices = ROWS.map(({ title, contenders }) => `${title}: ${contenders.join(', ')}`);
    throw new Error(`--rows and --contenders match none of these:\n${choices.join('\n')}`);
  }
  const warmUp = positive('--warm-up', values['warm-up']);
  return { rows, rounds: positive('--rounds', values.rounds), warmUp, nodeFlags: values.node };
}

export function positive(flag: string, text: string): number {
  const value = Number(text);
  if (!Number.isFinite(value) || value <= 0) throw new Error(`${flag} is ${text}: must be a number above 0`);
  return value;
}
