/** Reads the command line of `npm run measure -- pulsar`. */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import type { CatchUpLoad } from './catch-up.js';
import type { ContestOptions } from './contest.js';
import { LOADS, type Load } from './loads.js';
import type { ThinLoad } from './thin.js';

export const CROSSING = 'bytes between regions';
export const THIN = 'thin traffic';
const CATCH_UPS = [
  { name: 'catch-up of a move', kind: 'move', topics: 128, topicMb: 24 },
  { name: 'catch-up of replication', kind: 'replicate', topics: 48, topicMb: 80 },
] as const;
const DELAY_ROUND_TRIPS_MS = [80, 160];

export interface Options extends Omit<ContestOptions, 'say'> {
  readonly loads: readonly Load[];
  readonly hasCrossing: boolean;
  readonly delayRoundTripsMs: readonly number[];
  readonly catchUps: readonly CatchUpLoad[];
  readonly thin: ThinLoad | undefined;
  readonly plot: string | undefined;
}

export function delaysName(roundTripMs: number): string {
  return `${roundTripMs} ms, delays`;
}

/** Throws an error that names the value and the rule if an option is wrong. */
export function readOptions(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rounds: { type: 'string', default: '3' },
      mib: { type: 'string', default: '256' },
      only: { type: 'string', multiple: true, default: [''] },
      topics: { type: 'string' },
      'topic-mb': { type: 'string' },
      mbit: { type: 'string', default: '100' },
      'round-trip': { type: 'string' },
      rate: { type: 'string', default: '1' },
      seconds: { type: 'string' },
      'no-pulsar': { type: 'boolean', default: false },
      plot: { type: 'string' },
      profile: { type: 'string' },
      compare: { type: 'string', multiple: true, default: [] },
    },
  });
  const { only, plot, profile: profileFolder } = values;
  const parts = [
    ...LOADS.map(({ name }) => name),
    CROSSING,
    ...DELAY_ROUND_TRIPS_MS.map(delaysName),
    ...CATCH_UPS.map(({ name }) => name),
    THIN,
  ];
  for (const text of only) {
    if (parts.some((part) => has(part, text))) continue;
    throw new Error(`--only ${text}: expected a part of one of these names:\n${parts.join('\n')}`);
  }
  const isChosen = (part: string) => only.some((text) => has(part, text));
  const loads = LOADS.filter(({ name }) => isChosen(name));
  if (plot !== undefined && loads.length === 0) throw new Error(`--plot ${plot}: --only must select at least one rate`);
  const given = (name: 'topics' | 'topic-mb' | 'round-trip' | 'seconds') => {
    const value = values[name];
    return value === undefined ? undefined : count(name, value);
  };
  const catchUps = CATCH_UPS.map((load) => ({
    ...load,
    topics: given('topics') ?? load.topics,
    topicMb: given('topic-mb') ?? load.topicMb,
    mbit: count('mbit', values.mbit),
    roundTripMs: given('round-trip') ?? 0,
    seconds: given('seconds') ?? 30,
    hasPulsar: !values['no-pulsar'],
  }));
  // In 46 s, each segment has one full cursor write.
  const thin = { topics: given('topics') ?? 200, rate: count('rate', values.rate), seconds: given('seconds') ?? 46 };
  return {
    catchUps: catchUps.filter(({ name }) => isChosen(name)),
    thin: isChosen(THIN) ? thin : undefined,
    loads,
    hasCrossing: isChosen(CROSSING),
    delayRoundTripsMs: DELAY_ROUND_TRIPS_MS.filter((roundTripMs) => isChosen(delaysName(roundTripMs))),
    rounds: count('rounds', values.rounds),
    mib: count('mib', values.mib),
    profileFolder,
    otherPrograms: builds(values.compare),
    plot,
  };
}

/** True if a word of the name begins with the text. So `0 ms` does not select `80 ms`. */
function has(name: string, text: string): boolean {
  return ` ${name}`.includes(` ${text}`);
}

/** Checks the values of `--compare`. */
export function builds(files: readonly string[]): readonly string[] {
  const missing = files.find((file) => !existsSync(file));
  if (missing !== undefined) throw new Error(`--compare ${missing}: expected the file cli/index.js of another build`);
  return files;
}

export function count(name: string, value: string): number {
  const number = Number(value);
  if (Number.isSafeInteger(number) && number >= 1 && number <= 10_000) return number;
  throw new Error(`--${name} ${value}: must be an integer of 1..10000`);
}
