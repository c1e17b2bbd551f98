/** The tasks of a forwarding loop, or of one shard in it, with their reports and their stop. */

import { checkFunctions, checkSignal, messageOf, show } from '../../../modules/errors.js';
import { Tasks } from '../../../modules/tasks/index.js';
import type { ForwardingOptions } from '../contract/options.js';
import type { Facts, ForwardingReport } from '../contract/report.js';
import { concealRecords } from './conceal.js';

export { type Outcome, OVERDUE_MS, TICK_MS } from '../../../modules/tasks/index.js';

export function checkHost(options: ForwardingOptions): void {
  checkFunctions('options', options, 'wait', 'onError');
  checkSignal(options.signal);
}

export class ForwardingRun extends Tasks<ForwardingReport, Facts> {
  #stopped: ForwardingReport | undefined;

  /** The report of the stop that has ended this run. */
  get stopped(): ForwardingReport | undefined {
    return this.#stopped;
  }

  stop(code: ForwardingReport['code'], problem: string, facts: Facts): void {
    this.#stopped = this.report(code, problem, facts);
    this.end();
  }

  report(code: ForwardingReport['code'], problem: string, facts: Facts = {}): ForwardingReport {
    concealRecords(facts.cause);
    const { source } = this;
    const name = source === undefined ? 'a topic' : show(source);
    const text = `forwarding ${name}: ${problem}${'cause' in facts ? `: ${messageOf(facts.cause)}` : ''}`;
    return this.deliver(Object.assign(new Error(text, facts), { code, source }, facts));
  }

  protected failAlone(error: unknown): void {
    if (!this.isOver) this.stop('invalid', 'the shard is stopped', { cause: error });
  }
}
