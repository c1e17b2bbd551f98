import { setImmediate as turn } from 'node:timers/promises';
import { VirtualClock } from 'isthmus/testing';

/** Time for code that waits only through `wait`. It passes when nothing else can run. */
export class VirtualTime extends VirtualClock {
  constructor() {
    super(0);
  }

  readonly wait = (ms: number) => new Promise<void>((resolve) => this.schedule(ms, resolve));

  /** Lets time pass until the work has ended. Throws if that takes more than an hour. */
  async run<Result>(work: Promise<Result>): Promise<Result> {
    let hasEnded = false;
    void Promise.allSettled([work]).then(() => {
      hasEnded = true;
    });
    for (await turn(); !hasEnded; await turn()) {
      if (!this.runNext() || this.nowMs > 3_600_000) throw new Error('the work does not end');
    }
    return work;
  }
}
