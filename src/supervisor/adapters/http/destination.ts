/**
 * Each request names the cluster that it is meant for. Otherwise, a wrong URL would let one cluster confirm the copies
 * of another.
 */
import { show } from '../../../modules/errors.js';
import { HttpRefusal } from './http-refusal.js';

const HEADER = 'isthmus-to';

/** A header takes only ASCII, and a name can be any text. Unlike `decodeURIComponent`, these never throw. */
const encode = (cluster: string): string => new URLSearchParams({ cluster }).toString();
const decode = (value: string): string | null => new URLSearchParams(value).get('cluster');

export function destinationHeader(cluster: string): Readonly<Record<string, string>> {
  return { [HEADER]: encode(cluster) };
}

/** Throws a `HttpRefusal` if the request is meant for another cluster. */
export function checkDestination(headers: Headers, cluster: string): void {
  const value = headers.get(HEADER);
  if (value === null || value === encode(cluster)) return;
  const wanted = show(decode(value));
  const found = `the request is for cluster ${wanted}, but cluster ${show(cluster)} answers at this address`;
  throw new HttpRefusal('forbidden', `${found}: correct the URL or the name`);
}
