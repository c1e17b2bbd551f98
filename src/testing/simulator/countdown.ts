/** Counts down the calls of a process until a simulated fault. */
export class Countdown {
  private left: number | undefined;

  constructor(private readonly onDue: () => void = () => undefined) {}

  start(calls: number): void {
    this.left = calls;
  }

  clear(): void {
    this.left = undefined;
  }

  /** Counts one call of a simulated process. Returns true if the countdown to an injected fault has ended. */
  isDue(): boolean {
    if (this.left === undefined || this.left-- > 0) return false;
    this.left = undefined;
    this.onDue();
    return true;
  }
}
