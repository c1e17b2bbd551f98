/** The command line of `npm run chaos`. */
import { parseArgs } from 'node:util';
import { DEFECTS, type Defect } from './program.js';
import type { RunSettings } from './run.js';
import { ALL_KINDS, CLUSTERS, NOT_WITH_RESTORES } from './schedule.js';

/** The judge keeps the history in memory, about 4 KB for each message. */
const MAX_MESSAGES = 500_000;

export const HELP = `usage: npm run chaos -- [OPTIONS]

  --seed N[,N...]     the seed of the schedule; several seeds run side by side. Default: 1
  --minutes M         how long producers write and faults occur. Default: 3
  --rate N            messages per second on each cluster. Default: 200
  --two-brokers       give cluster a two brokers behind a load balancer, with ZooKeeper and a bookie
  --move              move three classic topics from Pulsar 4.0 to 5.0, and cut them over. Without --faults, all that apply
  --restores          also restore clusters from backups. Without --faults, all kinds that go with that
  --near              tell each process which cluster is beside it, with the setting nearCluster
  --faults KIND,...   only these kinds, or "none": ${ALL_KINDS.join(', ')}
  --without KIND,...  all kinds except these
  --bound SECONDS     the longest allowed recovery after the last fault. Default: 300
  --defects NAME,...  put defects into a copy of the program, to test the judge: ${Object.keys(DEFECTS).join(', ')}
  --out FOLDER        where the folder of each run is created. Default: chaos-runs
  --keep              keep logs, history and the brokers' data also if the run passes

exit codes: 0 all runs have passed, 1 a run has failed, 2 the call is invalid`;

export interface Options extends Omit<RunSettings, 'seed' | 'folder'> {
  readonly seeds: readonly number[];
  readonly defects: readonly Defect[];
  readonly out: string;
  readonly move: boolean;
}

/** Throws an error that names the invalid value. */
export function parseOptions(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seed: { type: 'string', default: '1' },
      minutes: { type: 'string', default: '3' },
      rate: { type: 'string', default: '200' },
      near: { type: 'boolean', default: false },
      faults: { type: 'string' },
      restores: { type: 'boolean', default: false },
      without: { type: 'string', default: 'none' },
      bound: { type: 'string', default: '300' },
      defects: { type: 'string', default: 'none' },
      out: { type: 'string', default: 'chaos-runs' },
      'two-brokers': { type: 'boolean', default: false },
      move: { type: 'boolean', default: false },
      keep: { type: 'boolean', default: false },
    },
  });
  const without = namesOf('without', values.without, ALL_KINDS);
  const leftOut = values.restores ? NOT_WITH_RESTORES : ['restore'];
  const faults = values.faults ?? ALL_KINDS.filter((kind) => !leftOut.includes(kind)).join();
  const options = {
    seeds: [...new Set(values.seed.split(',').map((seed) => integerOf('seed', seed, 0, 2 ** 32)))],
    minutes: integerOf('minutes', values.minutes, 1, 60),
    rate: integerOf('rate', values.rate, 1, 5_000),
    kinds: namesOf('faults', faults, ALL_KINDS).filter((kind) => !without.includes(kind)),
    boundSeconds: integerOf('bound', values.bound, 1, 3_600),
    defects: namesOf('defects', values.defects, Object.keys(DEFECTS) as Defect[]),
    out: values.out,
    twoBrokers: values['two-brokers'],
    near: values.near,
    keep: values.keep,
    move: values.move,
  };
  if (options.move && options.twoBrokers)
    throw new Error('--move has standalone brokers, so it excludes --two-brokers');
  const excluded = [
    ...options.kinds.filter((kind) => NOT_WITH_RESTORES.includes(kind)),
    ...(['move', 'two-brokers'] as const).filter((name) => values[name]).map((name) => `--${name}`),
  ];
  if (options.kinds.includes('restore') && excluded.length > 0)
    throw new Error(`restore excludes ${excluded.join(', ')}`);
  const messages = options.seeds.length * options.minutes * 60 * options.rate * CLUSTERS.length;
  if (messages > MAX_MESSAGES) {
    throw new Error(
      `these runs would write ${messages} messages; the limit is ${MAX_MESSAGES}. Lower --rate or --minutes`,
    );
  }
  return options;
}

function integerOf(option: string, text: string, lowest: number, highest: number): number {
  if (/^\d+$/.test(text) && Number(text) >= lowest && Number(text) <= highest) return Number(text);
  throw new Error(`--${option} is "${text}": it must be a whole number from ${lowest} to ${highest}`);
}

function namesOf<Name extends string>(option: string, text: string, known: readonly Name[]): Name[] {
  const given = text === 'none' ? [] : text.split(',');
  const unknown = given.find((name) => !known.some((one) => one === name));
  if (unknown !== undefined) throw new Error(`--${option} has "${unknown}": the names are ${known.join(', ')}`);
  return known.filter((name) => given.includes(name));
}
