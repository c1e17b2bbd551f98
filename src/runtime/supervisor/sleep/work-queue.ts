/** A queue that holds each item once, and costs only a reference for each. */
export class WorkQueue<Item> {
  private readonly items = new Set<Item>();
  /** A new iterator would pass all deleted items again. */
  private next: Iterator<Item> | undefined;
  private running = 0;

  constructor(
    private readonly atOnce: number,
    /** Must not reject. */
    private readonly work: (item: Item) => Promise<unknown>,
    private readonly mayStart: () => boolean,
  ) {}

  add(item: Item): void {
    this.items.add(item);
    this.resume();
  }

  delete(item: Item): void {
    this.items.delete(item);
  }

  /** Call this when `mayStart` may have become true. */
  resume(): void {
    while (this.running < this.atOnce && this.items.size > 0 && this.mayStart()) {
      this.next ??= this.items.values();
      const item: Item = this.next.next().value;
      this.items.delete(item);
      if (this.items.size === 0) this.next = undefined;
      this.running++;
      void this.work(item).then(() => {
        this.running--;
        this.resume();
      });
    }
  }
}
