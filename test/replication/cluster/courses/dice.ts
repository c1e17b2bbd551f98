/** The random choices of one course. */
import { seededRandom } from 'isthmus/testing';

export class Dice {
  readonly #random: () => number;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  below(count: number): number {
    return Math.floor(this.#random() * count);
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  pick<Item>(items: readonly [Item, ...Item[]]): Item;
  pick<Item>(items: readonly Item[]): Item | undefined;
  pick<Item>(items: readonly Item[]): Item | undefined {
    return items[this.below(items.length)];
  }

  /** At least 20 ms. Coarse times let many events share a moment, which makes a course cheap. */
  ms(mostMs: number): number {
    return 20 * (1 + this.below(mostMs / 20));
  }
}
