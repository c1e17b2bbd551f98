/** Finds the items of a list whose ranges overlap a range, without a visit of all items. The ranges of the items may overlap each other. */
import { type HashRange, overlaps } from './range.js';

/** An index costs about as much as so many visits of all items. */
const SCANS_PER_INDEX = 16;

interface Ranged {
  readonly range: HashRange;
}

/** Returns the items in the order of their list. */
export type OverlapSearch<Item> = (range: HashRange) => Item[];

/** An item with its index in the list. */
interface Entry<Item> extends Ranged {
  readonly item: Item;
  readonly index: number;
}

/** A search tree, ordered by the starts of the ranges. */
interface Node<Item> {
  readonly entry: Entry<Item>;
  readonly lower: Node<Item> | undefined;
  readonly higher: Node<Item> | undefined;
  /** The highest end in this node and below it. */
  readonly end: number;
}

/** The list must not change afterwards. */
export function overlapSearch<Item extends Ranged>(items: readonly Item[]): OverlapSearch<Item> {
  let scans = 0;
  let tree: Node<Item> | undefined;
  return (range) => {
    if (items.length <= SCANS_PER_INDEX || ++scans <= SCANS_PER_INDEX) {
      return items.filter((item) => overlaps(item.range, range));
    }
    tree ??= treeOf(entriesOf(items), 0, items.length);
    const found: Entry<Item>[] = [];
    collect(tree, range, found);
    return found.sort((a, b) => a.index - b.index).map(({ item }) => item);
  };
}

/** Leaves out each item that another item includes. Of equal items, the first stays. `includes` must be false unless the ranges overlap. */
export function withoutIncluded<Item extends Ranged>(
  items: readonly Item[],
  includes: (outer: Item, inner: Item) => boolean,
): Item[] {
  const search = overlapSearch(items.map((item, index) => ({ range: item.range, item, index })));
  return items.filter((item, index) => {
    const outers = search(item.range).filter((other) => other.index !== index && includes(other.item, item));
    return outers.every((outer) => outer.index > index && includes(item, outer.item));
  });
}

function entriesOf<Item extends Ranged>(items: readonly Item[]): Entry<Item>[] {
  return items.map((item, index) => ({ range: item.range, item, index })).sort((a, b) => a.range.start - b.range.start);
}

function treeOf<Item>(entries: readonly Entry<Item>[], from: number, before: number): Node<Item> | undefined {
  if (from === before) return undefined;
  const middle = (from + before) >>> 1;
  const entry = entries[middle] as Entry<Item>;
  const lower = treeOf(entries, from, middle);
  const higher = treeOf(entries, middle + 1, before);
  return { entry, lower, higher, end: Math.max(entry.range.end, lower?.end ?? 0, higher?.end ?? 0) };
}

function collect<Item>(node: Node<Item> | undefined, range: HashRange, found: Entry<Item>[]): void {
  if (node === undefined || node.end < range.start) return;
  collect(node.lower, range, found);
  if (node.entry.range.start > range.end) return;
  if (overlaps(node.entry.range, range)) found.push(node.entry);
  collect(node.higher, range, found);
}
