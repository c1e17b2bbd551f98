/** Lets the one task that drives a source wait for a condition. */

export class Changes {
  #test: (() => void) | undefined;

  /** Tests the condition again. */
  notify(): void {
    this.#test?.();
  }

  /** Drops the waiting task, which then never continues. */
  abandon(): void {
    this.#test = undefined;
  }

  until(holds: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#test = () => {
        if (!holds()) return;
        this.#test = undefined;
        resolve();
      };
      this.#test();
    });
  }
}
