/** Whole numbers, sizes and durations, with the units of Pulsar's tools, Kubernetes and Go. */
import { type Kind, Unfit } from './values.js';

const NUMBER = String.raw`\+?(?:\d[\d_]*(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?`;
const WITH_UNIT = new RegExp(`^(${NUMBER}) ?([A-Za-z]*)(?:/s)?$`);
const PARTS = new RegExp(`(${NUMBER}) ?([A-Za-z]+) ?`, 'g');
const MAX_LENGTH = 64;

/** Whether `50.000` is fifty or fifty thousand depends on the country. */
const SEPARATORS = /^[1-9]\d{0,2}([.,' \u00a0\u202f]\d{3})+(?!\d|[eE][+-]?\d)/;

const numberIn = (digits = '') => Number(digits.replaceAll('_', ''));

const range = (least: number, most: number) => `from ${least}${most === Number.MAX_SAFE_INTEGER ? '' : ` to ${most}`}`;

function whole(rule: string, least: number, most: number, read: (text: string) => number | Unfit): Kind<number> {
  return {
    rule,
    json: { type: ['integer', 'string'], minimum: least, maximum: most },
    read(text) {
      if (SEPARATORS.test(text)) return new Unfit('write it without separators of thousands');
      const value = text.length > MAX_LENGTH ? new Unfit() : read(text);
      if (value instanceof Unfit) return value;
      // 1.1 * 1000 is not exact in binary.
      const rounded = Number.isInteger(value) ? value : Number(value.toPrecision(15));
      return Number.isSafeInteger(rounded) && rounded >= least && rounded <= most ? rounded : new Unfit();
    },
  };
}

const MULTIPLES = new Map(Object.entries({ '': 1, k: 1e3, K: 1e3, M: 1e6 }));

export function count(least = 1, most = Number.MAX_SAFE_INTEGER): Kind<number> {
  const rule = `a whole number ${range(least, most)}`;
  return whole(rule, least, most, (text) => {
    const [, digits, unit = '?'] = WITH_UNIT.exec(text) ?? [];
    return numberIn(digits) * (MULTIPLES.get(unit) ?? Number.NaN);
  });
}

export const BYTES = whole('a size such as 1000000, 50MB or 16MiB', 1, Number.MAX_SAFE_INTEGER, bytesIn);
/** The least size catches a forgotten unit. */
export const MEMORY = whole('a size from 1MiB, such as 128MiB or 1GiB', 1024 * 1024, Number.MAX_SAFE_INTEGER, bytesIn);

function bytesIn(text: string): number | Unfit {
  const [, digits, unit = '?'] = WITH_UNIT.exec(text) ?? [];
  if (/^B?$/.test(unit)) return numberIn(digits);
  const [, prefix = '', isBinary, byte] = /^([KMGT])(I)?(B)?$/.exec(unit.toUpperCase()) ?? [];
  if (prefix === '') return new Unfit();
  if (/^[KMGT]i?b$/.test(unit)) return new Unfit('b means bits, B means bytes');
  if (isBinary === undefined && byte === undefined) {
    return new Unfit(`Pulsar reads ${prefix} as ${prefix}iB and Kubernetes as ${prefix}B, so write one of these`);
  }
  const bytes = numberIn(digits) * (isBinary === undefined ? 1000 : 1024) ** ('KMGT'.indexOf(prefix) + 1);
  return Math.round(bytes);
}

const UNITS_MS: readonly (readonly [RegExp, number])[] = [
  [/^(ms|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, 1_000],
  // A capital M could be a month.
  [/^(m|[Mm]ins?|[Mm]inutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/i, 3_600_000],
  [/^(d|days?)$/i, 86_400_000],
  [/^(w|weeks?)$/i, 7 * 86_400_000],
  [/^(y|years?)$/i, 365 * 86_400_000],
];

/** The form of ISO 8601 in which Java prints a duration, such as `PT1H30M`. */
const ISO = /^P(\d+[DW])?(?:T((?:\d+H)?(?:\d+M)?(?:[\d.]+S)?))?$/;

/** A duration in seconds. A number without a unit is in seconds too. */
export function seconds(least: number, most = Number.MAX_SAFE_INTEGER): Kind<number> {
  const rule = `a time in whole seconds ${range(least, most)}, such as 90, 15m or 1h30m`;
  return whole(rule, least, most, (given) => {
    const text = given.replace(ISO, (_, days = '', time = '') => `${days}${time}`.toLowerCase());
    if (new RegExp(`^${NUMBER}$`).test(text)) return numberIn(text);
    if (text === '' || text.replace(PARTS, '') !== '') return new Unfit();
    const parts = Array.from(text.matchAll(PARTS), ([, digits, unit = '']) => {
      const [, ms = Number.NaN] = UNITS_MS.find(([names]) => names.test(unit)) ?? [];
      return numberIn(digits) * ms;
    });
    return parts.reduce((sum, ms) => sum + ms, 0) / 1_000;
  });
}
