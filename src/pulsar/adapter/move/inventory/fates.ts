/** Gives everything that the source of a move has a fate. */
import { type InventoryItem, isAccepted } from '../../../../supervisor/core/inventory/index.js';
import { propertyEntries, rightEntries, scalingEntries, unknownEntries } from './attributes.js';
import { producerEntries, retryEntries, schemaEntries, subscriptionEntries } from './clients.js';
import type { Entry, Facts } from './facts.js';
import { compactedEntries, orderEntries } from './log.js';
import { policyEntries } from './policies.js';
import { replicatorEntries, standbyEntries, standbyGapEntries } from './replication.js';

const PARTS = [
  ...[compactedEntries, orderEntries, policyEntries, rightEntries, propertyEntries, schemaEntries, subscriptionEntries],
  ...[
    retryEntries,
    replicatorEntries,
    standbyEntries,
    standbyGapEntries,
    producerEntries,
    scalingEntries,
    unknownEntries,
  ],
];

/** A pure function. Its entries are in the order in which they must be carried. */
export function takeInventory(facts: Facts): readonly Entry[] {
  return PARTS.flatMap((part) => [...part(facts)]).map((entry) => {
    const refusal = entry.due === undefined ? undefined : facts.refusals.get(entry.what);
    const settled: Entry =
      refusal === undefined
        ? entry
        : { ...entry, fate: 'leftBehind', why: refusal, remedy: 'remove that cause, or set it on the destination' };
    return settled.fate === 'leftBehind' ? { ...settled, isAccepted: isAccepted(entry, facts.move.accept) } : settled;
  });
}

/** Leaves out how an entry is carried. */
export function itemOf({
  kind,
  name,
  what,
  fate,
  due,
  why,
  remedy,
  canLose = false,
  isAccepted = false,
}: Entry): InventoryItem {
  const rest =
    fate === 'leftBehind' ? { ...(remedy !== undefined && { remedy }), canLose, isAccepted } : due && { due };
  return { kind, ...(name !== undefined && { name }), what, fate, ...(why !== undefined && { why }), ...rest };
}
