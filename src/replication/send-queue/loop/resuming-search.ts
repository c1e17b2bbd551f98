/** Repeats a search in a list. Each search begins at the last match, because that item or the next one is likely to match again. */
export class ResumingSearch {
  #start = 0;

  find<Item>(items: readonly Item[], matches: (item: Item) => boolean): Item | undefined {
    for (let step = 0; step < items.length; step++) {
      const index = (this.#start + step) % items.length;
      if (!matches(items[index] as Item)) continue;
      this.#start = index;
      return items[index];
    }
    return undefined;
  }
}
