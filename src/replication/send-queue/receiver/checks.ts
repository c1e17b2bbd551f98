/** Checks the values that both sides of a replication get. */
import { checkList, IsthmusError, refuseArgument } from '../../../modules/errors.js';
import type { Layout } from '../../../modules/layout/index.js';

/** Hosts put the key into the names of their rows. Databases refuse or replace NUL and lone surrogates. */
const PRODUCER_KEY = /^[^\0\p{Surrogate}]{1,1024}$/u;

/** A sender names up to 64 segments, each with its nearest ancestors. Each of the 65,536 hashes has at most one such ancestor. */
const MAX_SOURCES = 2 ** 17;
/** Each copy counts 256 bytes, so these copies alone would fill a `maxRequestBytes` of 256 MiB. */
export const MAX_COPIES = 2 ** 20;
/** No layout has more active segments. */
const MAX_SEGMENTS = 2 ** 16;

export function checkSourceList(sources: readonly unknown[]): void {
  checkList('the sources of the request', sources);
  checkCount('sources', sources.length, MAX_SOURCES);
}

export function checkCopyList(copies: readonly { readonly segmentId: number }[]): void {
  checkList('the copies of the request', copies);
  checkCount('copies', copies.length, MAX_COPIES);
  // Each segment costs the host a transaction.
  checkCount('segments', new Set(copies.map((copy) => copy?.segmentId)).size, MAX_SEGMENTS);
}

export function checkCount(name: string, count: number, most: number): void {
  if (count > most) throw new IsthmusError('tooLarge', `the request has ${count} ${name}: must have at most ${most}`);
}

export function checkProducerKey(name: string, producer: unknown): void {
  if (typeof producer === 'string' && PRODUCER_KEY.test(producer)) return;
  refuseArgument(name, producer, 'a producer key: a text of 1..1024 characters, without NUL or a lone surrogate');
}

export function checkLayout(name: string, layout: Layout): void {
  if (typeof layout?.segments?.get === 'function' && Array.isArray(layout.active)) return;
  refuseArgument(name, layout, 'a Layout, as from createLayout or parseLayout');
}
