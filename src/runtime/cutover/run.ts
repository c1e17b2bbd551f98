/** The state that the steps of one cut-over share. */
import { describeDifferences, isInDoubt } from '../../core/comparison/index.js';
import { IsthmusError } from '../../core/errors.js';
import { type InventoryItem, whyStopped } from '../../core/inventory/index.js';
import type { Clock, CutoverPorts, VerifyMarks } from '../../ports/index.js';
import { verifyAfter } from '../audit/index.js';
import type { CutoverOptions } from './types.js';

/** Another process takes a move over within this time. If it copies nothing for longer, it needs an operator. */
const MAX_STALL_MS = 120_000;

export class CutoverRun {
  /** The number of messages that were compared so far. */
  compared = 0;
  readonly overridden: string[] = [];
  leftBehind: readonly InventoryItem[] | undefined;
  private step = '';

  constructor(
    readonly ports: CutoverPorts,
    readonly options: CutoverOptions & { readonly clock: Clock; readonly signal: AbortSignal },
  ) {}

  readonly report = (step: string): void => {
    if (step !== this.step) this.options.onStep?.(step);
    this.step = step;
  };

  /** Throws, unless the cut-over is forced. */
  object(reason: string): void {
    if (this.options.isForced !== true)
      throw new IsthmusError('invalidOperation', `${reason}. To go on anyway, force the cut-over`);
    this.overridden.push(reason);
  }

  /** Throws if something is left behind that can lose a message. Only accepting it by its kind overrides that. */
  async checkInventory(): Promise<void> {
    this.leftBehind = await this.ports.leftBehind?.({ carries: this.options.isDryRun !== true });
    const reason = whyStopped(this.leftBehind ?? []);
    if (reason !== undefined) throw new IsthmusError('invalidOperation', reason);
  }

  /** Compares the messages after the marks with their copies. Waits at most `patienceMs` for a move that makes progress. */
  async verify(after: VerifyMarks | undefined, patienceMs: number): Promise<{ marks: VerifyMarks; compared: number }> {
    const { clock, signal, codecs, isDryRun } = this.options;
    const { result, marks } = await verifyAfter(
      this.ports.compared,
      { clock, signal, codecs, patienceMs, maxStallMs: MAX_STALL_MS, ttlMs: 0, senders: [], onEvent: () => undefined },
      after,
    );
    const { compared, doubt, notCompared } = result;
    const pending = notCompared.find(({ reason }) => reason === 'pending');
    if (pending !== undefined && isDryRun !== true) {
      throw new IsthmusError(
        'invalidOperation',
        `the move has not copied ${pending.messages} messages in time; its status says why`,
      );
    }
    const objections = [
      ...describeDifferences(result),
      ...notCompared
        .filter((one) => one !== pending && isInDoubt(one, []))
        .map(({ messages, reason }) => `${messages} messages not compared (${reason})`),
      ...(doubt === undefined ? [] : [doubt]),
    ];
    if (objections.length > 0)
      this.object(`the destination is not known to equal the source: ${objections.join(', ')}`);
    this.compared += compared;
    return { marks, compared };
  }
}
