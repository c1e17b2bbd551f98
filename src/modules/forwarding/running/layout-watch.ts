/** The layout of a destination, as all sources of one loop last saw it. */
import type { DestinationLayout } from '../contract/destination.js';
import { type Targets, targetsOf } from '../placing/targets.js';
import type { Run } from './run.js';

export class LayoutWatch {
  #targets: Targets | undefined;
  #isReading = false;

  constructor(
    private readonly run: Run,
    private readonly read: () => Promise<DestinationLayout>,
    private readonly onChange: () => void,
  ) {}

  /** It stays the same object while the layout is the same. */
  get targets(): Targets | undefined {
    return this.#targets;
  }

  /** Starts to read the layout, unless that is under way. */
  refresh(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    this.run.start(async () => {
      const targets = targetsOf(await this.run.insist('layout', this.read));
      this.#isReading = false;
      if (JSON.stringify(targets) === JSON.stringify(this.#targets)) return;
      this.#targets = targets;
      this.onChange();
    });
  }
}
