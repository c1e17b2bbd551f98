/** The names of the subscriptions and the cursor store for one replication direction of a topic, or for one move. */

import { IsthmusError, show } from '../../../modules/errors.js';
import { hashKey } from '../../../modules/ring/index.js';
import type { StoreName } from '../state/index.js';

/** One direction of a topic, `tenant/namespace/name`. */
export interface NamedDirection {
  readonly topic: string;
  readonly from: string;
  readonly to: string;
  /** Only for a move: the name of the destination. */
  readonly as?: string | undefined;
}

export interface DirectionNames extends ReturnType<typeof subscriptionsOf> {
  /** The value of `replicated_from` in the copies. */
  readonly origin: string;
  readonly store: StoreName;
}

/** The subscriptions of one direction: the replicator's on the source, and the pin and read-back ones on the destination. */
export function subscriptionsOf(prefix: string, from: string, to: string) {
  return {
    subscription: `${prefix}.${to}`,
    pinSubscription: `${prefix}.pin.${from}`,
    readSubscription: `${prefix}.read.${from}`,
  };
}

/** Returns the key for a direction's cursors and process list in the destination cluster's state topic. */
export function storeOf(topic: string, from: string, to: string, as?: string): StoreName {
  return { topic, remote: `${from}>${as === undefined ? to : labelOf(to, as)}` };
}

/** The inverse of `storeOf`, for a store in the state topic of the cluster `to`. */
export function directionOf({ topic, remote }: StoreName, to: string): NamedDirection {
  const at = remote.indexOf(`>${labelOf(to, '')}`);
  if (at >= 0) return { topic, from: remote.slice(0, at), to, as: remote.slice(at + `>${labelOf(to, '')}`.length) };
  return { topic, from: remote.slice(0, remote.lastIndexOf('>')), to };
}

/** Names one end of a move. Copies carry it, so that replication never takes them for copies of the topic that stores them. */
export function labelOf(cluster: string, topic: string): string {
  return `${cluster}:${topic}`;
}

export function directionNames(prefix: string, direction: NamedDirection): DirectionNames {
  const { topic, from, to, as } = direction;
  const store = storeOf(topic, from, to, as);
  if (as === undefined) return { ...subscriptionsOf(prefix, from, to), origin: from, store };
  const id = moveId(direction);
  return { ...subscriptionsOf(prefix, id, id), origin: labelOf(from, topic), store };
}

/** The subscription that keeps all messages on the destination of a move, until its cut-over. */
export function keeperOf(prefix: string, direction: NamedDirection): string {
  return `${prefix}.keep.${moveId(direction)}`;
}

/** The name of a topic cannot be part of that of a subscription, because brokers refuse its slashes in a URL. */
function moveId({ topic, from, to, as }: NamedDirection): string {
  return `move-${hashKey(JSON.stringify([from, topic, to, as]))
    .toString(16)
    .padStart(8, '0')}`;
}

/** Throws for an empty name, and for names that brokers use for their own replication. `names` is keyed by option. */
export function checkSubscriptionNames(names: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(names)) {
    if (value !== '' && !value.startsWith('pulsar.repl.')) continue;
    throw new IsthmusError('invalidArgument', `${name} ${show(value)}: not empty, and not one of pulsar.repl.*`);
  }
}

/** The temporary subscription that keeps the messages of a source until its subscription is created at the right position. */
export function startMarkOf(subscription: string): string {
  return `${subscription}.starting`;
}
