/**
 * Runs at most one instance of something, such as a replicator. A new instance starts only after the one before has stopped, and a
 * failed start is repeated.
 */
import { ABORTED, Sequence } from '../../../platform/index.js';
import { type Context, reportFailure } from './context.js';
import { RepeatedStep } from './obstacles.js';
import type { Obstacle, Place } from './types.js';

export interface Instance {
  stop(): Promise<void>;
}

export interface RestarterOptions<Running> {
  readonly step: Obstacle['step'];
  readonly place: Place;
  /** Starts an instance. The signal aborts if it is no longer wanted; an instance that is returned anyway is stopped. */
  start(signal: AbortSignal): Promise<Running | undefined>;
  /** Called after `stop`, when nothing runs, unless `restart` was called since. */
  onIdle(): void;
}

export class Restarter<Running extends Instance> {
  /** The instance that runs or is stopping. */
  current: Running | undefined;
  /** Resolves when no instance runs that began before the latest `restart` or `stop`. Never rejects. */
  stopped: Promise<void> = Promise.resolve();
  private readonly steps = new Sequence();
  private readonly starting: RepeatedStep;
  /** Aborted by the next `restart` or `stop`. */
  private request = new AbortController();

  constructor(
    private readonly context: Context,
    private readonly options: RestarterOptions<Running>,
  ) {
    this.starting = new RepeatedStep(context, options.step, options.place);
  }

  /** Why the instance does not start. */
  get obstacles(): readonly Obstacle[] {
    return this.starting.obstacles;
  }

  /** Stops the instance, and starts a new one. */
  restart(): void {
    const signal = this.stopCurrent();
    void this.steps.run(() => this.start(signal));
  }

  /** Stops the instance. `stopped` and `onIdle` also wait for `other`, which must not reject. */
  stop(other?: Promise<void>): void {
    const signal = this.stopCurrent();
    this.stopped = Promise.all([this.stopped, other]).then(() => {
      if (!signal.aborted) this.options.onIdle();
    });
  }

  private stopCurrent(): AbortSignal {
    this.request.abort(ABORTED);
    this.request = new AbortController();
    this.stopped = this.steps.run(async () => {
      await reportFailure(this.context, this.options.place, () => this.current?.stop());
      this.current = undefined;
    });
    return this.request.signal;
  }

  private async start(signal: AbortSignal): Promise<void> {
    await this.starting.repeat(async () => {
      if (this.current !== undefined) throw new Error('a second instance would start while the one before runs');
      this.current = await this.options.start(signal);
      return [];
    }, signal);
  }
}
