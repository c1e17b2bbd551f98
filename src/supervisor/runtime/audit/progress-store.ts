/** Keeps progress that only saves work. If it cannot be read or written, that is reported, and the work goes on. */

import { messageOf } from '../../../modules/errors.js';
import { type Form, oneOf, record } from '../../core/forms/index.js';
import type { AuditStore } from '../../ports/index.js';

/** A version starts again if it finds another format. */
const FORMAT = 1;

export class ProgressStore<T> {
  constructor(
    private readonly store: AuditStore | undefined,
    private readonly form: Form<T>,
    private readonly report: (text: string) => void,
  ) {}

  /** Returns `outdated` if progress is stored and cannot be used. */
  async load(whyOutdated: (progress: T) => Promise<string | undefined>): Promise<T | 'outdated' | undefined> {
    const json = await this.store?.load();
    if (json === undefined) return undefined;
    let progress: T;
    try {
      ({ progress } = record({ format: oneOf(FORMAT), progress: this.form }).parse(json, 'the stored record'));
    } catch (error) {
      return this.outdated(messageOf(error));
    }
    const reason = await whyOutdated(progress);
    if (reason !== undefined) return this.outdated(reason);
    this.report('continuing after what an earlier run has compared');
    return progress;
  }

  async save(progress: T | undefined): Promise<void> {
    try {
      await this.store?.save(
        progress === undefined ? undefined : { format: FORMAT, progress: this.form.format(progress) },
      );
    } catch (error) {
      this.report(`warning: the progress cannot be stored: ${messageOf(error)}`);
    }
  }

  private outdated(reason: string): 'outdated' {
    this.report(`comparing from the start again, because ${reason}`);
    return 'outdated';
  }
}
