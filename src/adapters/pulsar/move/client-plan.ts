/**
 * Says what running clients do when their address leads to the destination. A client does not notice that the cluster is another
 * one, so it goes on using the message ids that it remembers. Each cluster numbers its ledgers by itself.
 */
import type { InventoryItem } from '../../../core/inventory/index.js';
import type { InventoryKind } from '../../../core/selection/index.js';

export type ConnectedClient = {
  /** As the client has reported it to the broker, such as `Pulsar-Java-v4.0.8`. */
  readonly version: string;
  readonly host: string;
  readonly partition: number;
} & (
  | { readonly role: 'producer'; readonly isExclusive: boolean }
  | { readonly role: 'consumer'; readonly subscription: string; readonly type: string }
  | { readonly role: 'reader' }
);

/** The ledger ids of one partition. */
export interface Ledgers {
  /** Those of which connected consumers can still acknowledge a message. */
  readonly source: readonly bigint[];
  readonly destination: readonly bigint[];
}

type Fate = Omit<InventoryItem, 'what'>;

/** The clients for Python and Node are built on the one for C++. */
const FOLLOWERS = /^Pulsar[- ](Java|CPP|Go)\b/;
const RESTART = 'stop it before the cut-over, and start it afterwards';

export function describeClient(client: ConnectedClient): string {
  const role = client.role === 'consumer' ? `${client.type} consumer of ${client.subscription}` : client.role;
  return `the ${role} at ${client.host} (${client.version})`;
}

/** Returns one item for the clients with the same description and fate. */
export function planClients(
  clients: readonly ConnectedClient[],
  ledgers: ReadonlyMap<number, Ledgers>,
  accepted: readonly string[] = [],
): readonly InventoryItem[] {
  const items = new Map<string, InventoryItem>();
  for (const client of clients) {
    const what = describeClient(client);
    for (const risk of risksOf(client, ledgers.get(client.partition)))
      items.set(`${risk.kind} ${what}`, { ...risk, what, isAccepted: accepted.includes(risk.kind) });
  }
  const atRisk = new Set(Array.from(items.values(), ({ what }) => what));
  for (const client of clients) {
    const what = describeClient(client);
    const again = client.role === 'producer' ? 'sends its unconfirmed' : 'gets its unacknowledged';
    const why = `it follows the address, and ${again} messages again`;
    if (!atRisk.has(what)) items.set(what, { kind: 'messageIds', what, fate: 'harmless', why });
  }
  return [...items.values()];
}

function* risksOf(client: ConnectedClient, ledgers: Ledgers | undefined): Iterable<Fate> {
  if (!FOLLOWERS.test(client.version)) yield risk('unknown', 'this library is not known to follow the address');
  if (client.role === 'reader')
    yield risk('readers', 'it continues at a message id of the source, so it skips or repeats messages');
  if (client.role === 'producer' && client.isExclusive)
    yield risk('unknown', 'it is exclusive, so a producer of the move on the destination can end it for good');
  if (client.role !== 'consumer' || ledgers === undefined) return;
  const { source, destination } = ledgers;
  const shared = source.find((id) => destination.includes(id));
  if (shared !== undefined) {
    yield risk(
      'acknowledgements',
      `partition ${client.partition} has a ledger ${shared} on both clusters, so a late acknowledgement can hit another message`,
      'unload the source, and wait until the consumer has acknowledged the messages of that ledger and a later one',
    );
  }
  const canBeCumulative = client.type === 'Exclusive' || client.type === 'Failover';
  if (canBeCumulative && source.some((id) => destination.some((other) => other <= id))) {
    yield risk(
      'messageIds',
      'the destination has lower message ids than the source. If the consumer acknowledges cumulatively, it skips messages',
      `accept this if it acknowledges each message by itself. Otherwise ${RESTART}`,
    );
  }
}

function risk(kind: InventoryKind, why: string, remedy = RESTART): Fate {
  return { kind, fate: 'leftBehind', why, remedy, canLose: true };
}
