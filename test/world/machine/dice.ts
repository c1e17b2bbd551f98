/** Random numbers from a seed. Each part of a world has its own dice, so that a change in one part does not shift the others. */

export class Dice {
  private state: number;

  constructor(seed: number, purpose: string) {
    this.state = [...`${seed} ${purpose}`].reduce((hash, one) => Math.imul(hash ^ one.charCodeAt(0), 0x0100_0193), 0);
  }

  /** A number from 0 up to, but not including, 1. */
  next(): number {
    this.state = (this.state + 0x9e37_79b9) | 0;
    let mixed = Math.imul(this.state ^ (this.state >>> 16), 0x85eb_ca6b);
    mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2_ae35);
    return ((mixed ^ (mixed >>> 16)) >>> 0) / 2 ** 32;
  }

  /** An integer from `least` to `most`, both included. */
  int(least: number, most: number): number {
    return least + Math.floor(this.next() * (most - least + 1));
  }

  /** An integer from `least` to `most`, for which each order of magnitude is equally likely. */
  span(least: number, most: number): number {
    return Math.round(least * (most / least) ** this.next());
  }

  chance(share: number): boolean {
    return this.next() < share;
  }

  shuffled<T>(all: readonly T[]): T[] {
    const lots = all.map((one) => ({ one, lot: this.next() }));
    return lots.sort((a, b) => a.lot - b.lot).map(({ one }) => one);
  }

  pick<T>(choices: readonly T[]): T {
    if (choices.length === 0) throw new Error('there is nothing to pick from');
    return choices[this.int(0, choices.length - 1)] as T;
  }
}
