/** Reads the command line of `npm run bench:pulsar`. */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import type { ContestOptions } from './contest.js';
import { LOADS, type Load } from './loads.js';

export const CROSSING = 'bytes between regions';
const DELAY_ROUND_TRIPS_MS = [80, 160];

export interface Options extends Omit<ContestOptions, 'say'> {
  readonly loads: readonly Load[];
  readonly hasCrossing: boolean;
  readonly delayRoundTripsMs: readonly number[];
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
      plot: { type: 'string' },
      profile: { type: 'string' },
      compare: { type: 'string', multiple: true, default: [] },
    },
  });
  const { only, plot, profile: profileFolder } = values;
  const parts = [...LOADS.map(({ name }) => name), CROSSING, ...DELAY_ROUND_TRIPS_MS.map(delaysName)];
  for (const text of only) {
    if (parts.some((part) => has(part, text))) continue;
    throw new Error(`--only ${text}: expected a part of one of these names:\n${parts.join('\n')}`);
  }
  const isChosen = (part: string) => only.some((text) => has(part, text));
  const loads = LOADS.filter(({ name }) => isChosen(name));
  if (plot !== undefined && loads.length === 0) throw new Error(`--plot ${plot}: --only must select at least one rate`);
  return {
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
