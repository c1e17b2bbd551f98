/** Reads the facts from which the core works out what the running clients of a move will do. Changes nothing. */

import { IsthmusError } from '../../../modules/errors.js';
import {
  type ClientFacts,
  type ConnectedClient,
  type InventoryItem,
  isApplicationSubscription,
  type Ledgers,
  planClients,
} from '../../../supervisor/core/inventory/index.js';
import { objectOf, type PulsarAdmin, persistentPath, type Values, valuesOf } from '../admin/index.js';
import { CLIENT_VERSION } from '../protocol/index.js';
import { required } from '../topic/index.js';
import type { MoveEnds } from './cutover.js';
import { type End, schemaNumbers } from './inventory/index.js';
import type { Begun } from './record.js';

/** See `RunningClients.plan`. */
export async function planOfClients(ends: MoveEnds, begun: Begun): Promise<readonly InventoryItem[]> {
  const source = { ...begun.source, cluster: ends.from, partitions: begun.source.partitions };
  const destination = { ...begun.destination, cluster: ends.to, partitions: begun.destination.partitions };
  if (hasSameShape(source, destination))
    return planClients(await clientFacts(source, destination, ends.subscriptionPrefix), ends.move.accept);
  const [before, after] = [source, destination].map((one) =>
    one.partitions === undefined ? one.topic : `${one.topic} with ${one.partitions} partitions`,
  );
  throw new IsthmusError(
    'invalidOperation',
    `${before} moves to ${after}: running clients need a classic topic that keeps its name and its number of partitions`,
  );
}

function hasSameShape({ topic, partitions }: End, destination: End): boolean {
  return partitions !== undefined && topic === destination.topic && partitions === destination.partitions;
}

/** The source must be a classic topic. */
export async function clientFacts(source: End, destination: End, prefix: string): Promise<ClientFacts> {
  // Brokers delete idle partitions, so one can be missing on either end before the move has begun.
  const read = await source.cluster.admin.classic.statistics(source.topic);
  const partitions = read.type === 'notFound' ? new Map<number, Values>() : required(read, source.topic).partitions;
  const clients = clientsAmong(partitions, prefix);
  const facts = {
    clients,
    hasSameShape: hasSameShape(source, destination),
    hasTransactions: [...partitions.values()].some((one) => TRANSACTIONS.some((count) => Number(one[count]) > 0)),
  };
  if (!facts.hasSameShape || clients.length === 0) return { ...facts, ledgers: new Map(), schemaNumbers: [] };
  const consumers = clients.filter((one) => one.role === 'consumer');
  const reads = Array.from(new Set(consumers.map(({ partition }) => partition)), async (partition) => {
    const subscriptions = consumers.flatMap((one) => (one.partition === partition ? one.subscription : []));
    return [partition, await ledgersOf(source, destination, partition, subscriptions)] as const;
  });
  const [ledgers, numbers] = await Promise.all([Promise.all(reads), schemaNumbers(source, destination)]);
  return { ...facts, ledgers: new Map(ledgers), schemaNumbers: numbers };
}

const TRANSACTIONS = ['ongoingTxnCount', 'committedTxnCount', 'abortedTxnCount'];

export async function connectedClients(admin: PulsarAdmin, topic: string, prefix: string): Promise<ConnectedClient[]> {
  return clientsAmong(required(await admin.classic.statistics(topic), topic).partitions, prefix);
}

function clientsAmong(partitions: ReadonlyMap<number, Values>, prefix: string): ConnectedClient[] {
  const clients: ConnectedClient[] = [];
  for (const [partition, statistics] of partitions) {
    const ofApplications = (list: unknown) => listOf(list).filter((one) => one.clientVersion !== CLIENT_VERSION);
    const about = ({ clientVersion, address }: Values) => ({
      partition,
      version: String(clientVersion ?? 'no version'),
      host: String(address ?? 'an unknown host').replace(/^\/|:\d+$/g, ''),
    });
    for (const one of ofApplications(statistics.publishers))
      clients.push({ ...about(one), role: 'producer', isExclusive: String(one.accessMode).includes('Exclusive') });
    for (const [subscription, value] of Object.entries(valuesOf(statistics.subscriptions))) {
      if (!isApplicationSubscription(subscription, prefix)) continue;
      const { consumers, isDurable, type } = objectOf(value);
      for (const one of ofApplications(consumers).map(about)) {
        clients.push(
          isDurable === false
            ? { ...one, role: 'reader' }
            : { ...one, role: 'consumer', subscription, type: String(type) },
        );
      }
    }
  }
  return clients;
}

async function ledgersOf(from: End, to: End, index: number, subscriptions: readonly string[]): Promise<Ledgers> {
  const partition = from.partitions === 0 ? from.topic : `${from.topic}-partition-${index}`;
  const read = ({ cluster }: End) => cluster.admin.read(`${persistentPath(partition)}/internalStats`, objectOf);
  const [ofSource, found] = await Promise.all([read(from), to.isMissing ? undefined : read(to)]);
  const source = required(ofSource, partition);
  const destination = found === undefined || found.type === 'notFound' ? undefined : required(found, partition);
  const idsOf = (ledgers: unknown) => listOf(ledgers).map(({ ledgerId }) => BigInt(String(ledgerId)));
  // The name of a cursor is that of its subscription, encoded as in a form.
  const oldest = Object.entries(valuesOf(source.cursors))
    .filter(([name]) => subscriptions.includes(decodeURIComponent(name.replaceAll('+', ' '))))
    .map(([, cursor]) => BigInt(String(objectOf(cursor).markDeletePosition).replace(/:.*/, '')));
  return {
    source: idsOf(source.ledgers).filter((id) => oldest.length === 0 || oldest.some((first) => id >= first)),
    destination: destination && idsOf(destination.ledgers),
  };
}

function listOf(value: unknown) {
  return Array.isArray(value) ? value.map(objectOf) : [];
}
