/** Checks the values that both sides of a replication get. */
import { refuseArgument } from '../../errors.js';
import type { Layout } from '../../layout/index.js';

/** Hosts put the key into the names of their rows. Databases refuse or replace NUL and lone surrogates. */
const PRODUCER_KEY = /^[^\0\p{Surrogate}]{1,1024}$/u;

export function checkProducerKey(name: string, producer: unknown): void {
  if (typeof producer === 'string' && PRODUCER_KEY.test(producer)) return;
  refuseArgument(name, producer, 'a producer key: a text of 1..1024 characters, without NUL or a lone surrogate');
}

export function checkLayout(name: string, layout: Layout): void {
  if (typeof layout?.segments?.get === 'function' && Array.isArray(layout.active)) return;
  refuseArgument(name, layout, 'a Layout, as from createLayout or parseLayout');
}
