/** A queue whose `push` and `shift` take constant time on average. */
export class Fifo<T> {
  private arrived: T[] = [];
  private leaving: T[] = [];

  get size(): number {
    return this.arrived.length + this.leaving.length;
  }

  get first(): T | undefined {
    return this.leaving.at(-1) ?? this.arrived[0];
  }

  /** Returns the queued item at `index`, where 0 is the oldest item. */
  at(index: number): T | undefined {
    const { length } = this.leaving;
    return index < length ? this.leaving[length - 1 - index] : this.arrived[index - length];
  }

  /** The items from the index `start` up to the one before `end`. */
  slice(start: number, end: number): T[] {
    const items: T[] = [];
    for (let index = start; index < Math.min(end, this.size); index++) items.push(this.at(index) as T);
    return items;
  }

  some(matches: (item: T) => boolean): boolean {
    return this.leaving.some(matches) || this.arrived.some(matches);
  }

  /** The oldest item that matches. */
  find(matches: (item: T) => boolean): T | undefined {
    return this.leaving.findLast(matches) ?? this.arrived.find(matches);
  }

  push(item: T): void {
    this.arrived.push(item);
  }

  shift(): T | undefined {
    if (this.leaving.length === 0) {
      // The empty array is used again, because a queue that runs empty after each item would allocate one each time.
      const empty = this.leaving;
      this.leaving = this.arrived.reverse();
      this.arrived = empty;
    }
    return this.leaving.pop();
  }

  takeAll(): T[] {
    const all = [...this.leaving.reverse(), ...this.arrived];
    this.arrived = [];
    this.leaving = [];
    return all;
  }
}
