/** The items of an inventory, and what they mean for a cut-over. */
import type { InventoryKind } from '../selection/index.js';

/** One thing that the source of a move has beside its messages, and what becomes of it. */
export interface InventoryItem {
  /** The name by which the setting `accept` accepts that the item is left behind. */
  readonly kind: InventoryKind;
  readonly what: string;
  /**
   * - `carried`: the destination has it, and that was read back. With `due`, the move has yet to carry it.
   * - `harmless`: no application can notice it, for the reason in `why`.
   * - `leftBehind`: everything else.
   */
  readonly fate: 'carried' | 'harmless' | 'leftBehind';
  readonly due?: 'start' | 'cutover';
  readonly why?: string;
  readonly remedy?: string;
  /** True if it is left behind, and that can lose, withhold or repeat a message. */
  readonly canLose?: boolean;
  readonly isAccepted?: boolean;
}

/** The brokers create these subscriptions themselves. An application may use any other name that begins with `__`. */
const OF_BROKERS = new Set(['__compaction', 'pulsar.dedup']);

export function isApplicationSubscription(name: string, subscriptionPrefix: string): boolean {
  return !name.startsWith(`${subscriptionPrefix}.`) && !OF_BROKERS.has(name);
}

export function stopsCutover({ fate, canLose, isAccepted }: InventoryItem): boolean {
  return fate === 'leftBehind' && canLose === true && isAccepted !== true;
}

/** Returns why a cut-over must stop; undefined if it may go on. */
export function whyStopped(items: readonly InventoryItem[]): string | undefined {
  const stopping = items.filter(stopsCutover);
  if (stopping.length === 0) return undefined;
  const kinds = [...new Set(stopping.map(({ kind }) => kind))].join(', ');
  const texts = stopping.map(
    (item) => `It leaves behind ${describeItem(item)}. ${item.remedy ? `Remedy: ${item.remedy}. ` : ''}`,
  );
  return `the move can lose, withhold or repeat messages. ${texts.join('')}To go on anyway, give the move accept: [${kinds}]`;
}

/** Returns one line for each item that is left behind. */
export function leftBehindLines(items: readonly InventoryItem[] = []): readonly string[] {
  return items
    .filter(({ fate }) => fate === 'leftBehind')
    .map((item) => `left behind${item.isAccepted ? ', as accepted' : ''}: ${describeItem(item)}`);
}

export function describeItem({ what, why }: InventoryItem): string {
  return why === undefined ? what : `${what}: ${why}`;
}
