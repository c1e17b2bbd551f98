/** Chooses among the lists of the clusters to which an origin sends a topic. In doubt, the list that admits fewer clusters counts. */
import { checkInteger, checkList, checkObject, refuseArgument } from '../../../modules/errors.js';
import type { Audience } from '../wire/index.js';

export type { Audience };

/** Throws `invalidArgument`. */
export function checkedAudience(audience: Audience): Audience {
  checkObject('the audience', audience);
  const { names, excluded } = audience;
  checkList('the names of the audience', names);
  checkList('the excluded names of the audience', excluded ?? []);
  for (const name of [...names, ...(excluded ?? [])])
    if (typeof name !== 'string') refuseArgument('a name of the audience', name, 'a text');
  return { atMs: checkInteger('the time of the audience', audience.atMs), names, excluded };
}

export function newerAudience(a: Audience | undefined, b: Audience | undefined): Audience | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  if (a.atMs === b.atMs) return commonAudience(a, b);
  return a.atMs > b.atMs ? a : b;
}

/** A list that comes with new copies can look older because the clock of its origin has gone back. So it can still exclude a cluster. */
export function audienceWithCopies(stored: Audience | undefined, sent: Audience | undefined): Audience | undefined {
  if (stored === undefined || sent === undefined) return stored ?? sent;
  return sent.atMs > stored.atMs ? sent : commonAudience(stored, sent);
}

function commonAudience(a: Audience, b: Audience): Audience {
  const excluded = a.excluded || b.excluded ? [...new Set([...(a.excluded ?? []), ...(b.excluded ?? [])])] : undefined;
  return { atMs: Math.max(a.atMs, b.atMs), names: a.names.filter((name) => b.names.includes(name)), excluded };
}
