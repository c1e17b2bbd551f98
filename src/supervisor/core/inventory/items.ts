/** The items of an inventory, and what they mean for a cut-over. */
import type { InventoryKind, MoveSettings } from '../selection/index.js';

/** One thing that the source of a move has beside its messages, and what becomes of it. */
export interface InventoryItem {
  /** The name by which the setting `accept` accepts that the item is left behind. */
  readonly kind: InventoryKind;
  /** If it is set, `KIND:NAME` in `accept` accepts this item without the others of its kind. Usually that of a subscription. */
  readonly name?: string;
  readonly what: string;
  /** Set if the item is a connected client. `role` is a text such as `Shared consumer of billing`. */
  readonly client?: { readonly role: string; readonly version: string };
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

/** The entry of `accept` that covers an item and as few others as possible. Its name is encoded, so that YAML reads one word. */
export function acceptanceOf({ kind, name }: Pick<InventoryItem, 'kind' | 'name'>): string {
  return name === undefined ? kind : `${kind}:${encodeURIComponent(name)}`;
}

export function isAccepted(item: Pick<InventoryItem, 'kind' | 'name'>, accept: MoveSettings['accept'] = []): boolean {
  const named = item.name === undefined ? [] : [`${item.kind}:${item.name}`, acceptanceOf(item)];
  // Each move into a replicated topic accepts `standby`, so that entry must not cover a standby that does not work.
  const needsName = item.kind === 'standby' && item.name !== undefined;
  return accept.some((entry) => (entry === item.kind && !needsName) || named.includes(entry));
}

/** The setting that accepts all these items. */
export function acceptText(items: readonly InventoryItem[]): string {
  return `accept: [${[...new Set(items.map(acceptanceOf))].join(', ')}]`;
}

const STOPPED = 'the move can lose, withhold or repeat messages';

/** Returns why a cut-over must stop; undefined if it may go on. */
export function whyStopped(items: readonly InventoryItem[]): string | undefined {
  const stopping = items.filter(stopsCutover);
  if (stopping.length === 0) return undefined;
  const texts = stopping.map((item) => {
    const what = item.client ? `It endangers ${describeItem(item)}` : `It leaves behind ${describeItem(item)}`;
    return `${what}. ${item.remedy ? `Remedy: ${item.remedy}. ` : ''}`;
  });
  return `${STOPPED}. ${texts.join('')}To go on anyway, give the move ${acceptText(stopping)}`;
}

/** Shortens a failure with the text of `whyStopped`, for a reader who sees the items in a plan. */
export function withoutItems(failure: string): string {
  return failure.replace(
    new RegExp(`(${STOPPED})\\. .*To go on anyway, give the move accept: \\[[^\\]]*\\]`, 's'),
    '$1',
  );
}

/** Returns one line for each item that is left behind. */
export function leftBehindLines(items: readonly InventoryItem[] = []): readonly string[] {
  return items
    .filter(({ fate }) => fate === 'leftBehind')
    .map((item) => `left behind${item.isAccepted ? ', as accepted' : ''}: ${describeItem(item)}${urgentRemedy(item)}`);
}

/** A standby that does not work harms the applications soon after the cut-over. */
function urgentRemedy({ kind, isAccepted, remedy }: InventoryItem): string {
  return kind === 'standby' && !isAccepted && remedy !== undefined ? `. Remedy: ${remedy}` : '';
}

export function describeItem({ what, why }: InventoryItem): string {
  return why === undefined ? what : `${what}: ${why}`;
}
