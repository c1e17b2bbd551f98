/** A period of publish times on the command line, such as `2027-01-04T10:00Z..2027-01-04T11:30Z`. */
import type { Period } from '../classic/decide/index.js';

const TIME = /^(\d{4}-\d\d-\d\d)T\d\d:\d\d(:\d\d)?(Z|[+-]\d\d:\d\d)$/;

/** Returns the broken rule if the text is no period. */
export function parsePeriod(text: string): Period | string {
  const [fromMs, toMs, ...more] = text.split('..').map(parseTime);
  if (fromMs === undefined || toMs === undefined || [fromMs, toMs].some(Number.isNaN) || more.length > 0)
    return 'two times with their zone are needed, as in 2027-01-04T10:00Z..2027-01-04T11:30:15Z';
  return fromMs <= toMs ? { fromMs, toMs } : 'the earlier time must come first';
}

export function periodText({ fromMs, toMs }: Period): string {
  return [fromMs, toMs].map((ms) => new Date(ms).toISOString().replace('.000Z', 'Z')).join('..');
}

function parseTime(text: string): number {
  const [, day = ''] = TIME.exec(text) ?? [];
  // `Date.parse` takes February 30 for a day of March.
  const exists = day !== '' && new Date(`${day}T00:00Z`).toJSON()?.startsWith(day);
  return exists ? Date.parse(text) : Number.NaN;
}
