/** The layout of a destination, as all sources of one loop last saw it. */
import type { DestinationLayout } from '../contract/destination.js';
import { type Targets, targetsOf } from '../placing/targets.js';
import type { ForwardingRun } from './forwarding-run.js';

export class LayoutWatch {
  #targets: Targets | undefined;
  /** The call of `layout` that is under way. */
  #reading: Promise<void> | undefined;

  constructor(
    private readonly run: ForwardingRun,
    private readonly read: () => Promise<DestinationLayout>,
    private readonly onChange: () => void,
  ) {}

  /** It stays the same object while the layout is the same. */
  get targets(): Targets | undefined {
    return this.#targets;
  }

  /** Starts to read the layout, unless that is under way. */
  refresh(): void {
    if (this.#reading !== undefined) return;
    this.#reading = new Promise((resolve) => this.run.start(() => this.#readOnce().then(resolve)));
  }

  /** Returns true if a call of `layout` that begins after now still shows these targets. */
  async confirm(targets: Targets): Promise<boolean> {
    await this.#reading;
    this.refresh();
    await this.#reading;
    return this.#targets === targets;
  }

  async #readOnce(): Promise<void> {
    const targets = targetsOf(await this.run.insist('layout', this.read));
    this.#reading = undefined;
    if (JSON.stringify(targets) === JSON.stringify(this.#targets)) return;
    this.#targets = targets;
    this.onChange();
  }
}
