/** The state that the phases of a group share. */

import { withSignals } from '../../../platform/index.js';
import { type InventoryItem, leftBehindLines } from '../../core/inventory/index.js';
import type { Clock } from '../../ports/index.js';
import type { GroupRecord } from '../../ports/private/index.js';
import type { ClientOptions, ClientTreatment } from './client-treatment.js';
import { AT_ONCE, isCutOver, isUnfinished, type LoadedMember, listed, type MemberRun, storeAll } from './members.js';
import { CutoverRun } from './run.js';
import type { CutoverOptions } from './types.js';

export interface GroupOptions extends Omit<CutoverOptions, 'onStep'>, ClientOptions {
  /** Replaces those of `compared`, which the caller may change after the call. */
  readonly toNames?: readonly string[] | undefined;
  readonly name: string;
  /** Called when all topics are prepared, with the plan of the clients by topic. If it rejects, no application is stopped. */
  readonly confirm?: ((clients: ReadonlyMap<string, readonly InventoryItem[]>) => Promise<void>) | undefined;
  /** Rejects if the group lacks a topic. Consumers can create a dead-letter topic until they stop. */
  readonly checkComplete?: () => Promise<void>;
}

export class GroupRun {
  readonly all: readonly MemberRun[];
  /** The members that were not cut over when the command began. */
  readonly pending: readonly MemberRun[];
  /** True if an earlier command has left a part of the group cut over. Applications may use that part, so no fence is lifted. */
  readonly wasDecided: boolean;
  /** False while it is certain that no pending member is cut over, so that the clients may return to the source. */
  mayBeDecided: boolean;
  /** True if this command has begun to stop the applications, or an earlier one may have closed their address. */
  mayWait: boolean;
  /** When the latest comparison of `catchUp` began. */
  comparedAtMs: number | undefined;
  private step = '';
  /** By member: the lines that `warnOfLeftBehind` has reported. */
  private readonly warned = new Map<MemberRun, readonly string[]>();

  constructor(
    members: readonly LoadedMember[],
    readonly treatment: ClientTreatment,
    readonly options: GroupOptions & { readonly clock: Clock; readonly signal: AbortSignal },
    /** Aborts the signal of the options. */
    private readonly overdue: AbortController,
  ) {
    this.all = members.map((one) => ({
      ...one,
      run: new CutoverRun(one.ports, {
        ...options,
        copiesMs: treatment.limits.copiesMs,
        onStep: (text) => options.onStep?.(text, one.topic),
      }),
      marks: one.before?.marks ?? { source: new Map(), destination: new Map() },
      subscriptions: [],
      clientPlan: [],
    }));
    this.pending = this.all.filter(({ before }) => !isCutOver(before));
    this.wasDecided = members.some(({ before, group }) => isCutOver(before) && isUnfinished(group));
    this.mayBeDecided = this.wasDecided;
    this.mayWait = members.some(({ group }) => isUnfinished(group) && group?.keepsClients);
  }

  report(step: string): void {
    if (step !== this.step) this.options.onStep?.(step);
    this.step = step;
  }

  /** Takes the warnings of each of `all`. One that several topics have is reported once. */
  warn(warnings: readonly (readonly string[])[]): void {
    for (const text of new Set(warnings.flat())) {
      const topics = this.all.filter((_, i) => warnings[i]?.includes(text)).map(({ topic }) => topic);
      this.options.onStep?.(
        `warning: ${text}`,
        topics.length > 1 && topics.length === this.all.length ? undefined : listed(topics),
      );
    }
  }

  /** Reports what the latest inventories leave behind without an acceptance, unless an earlier call has reported it. */
  warnOfLeftBehind(): void {
    const fresh = this.all.map((one) => {
      const before = this.warned.get(one) ?? [];
      const lines = leftBehindLines(one.run.leftBehind?.filter(({ isAccepted }) => !isAccepted));
      this.warned.set(one, [...before, ...lines]);
      return lines.filter((line) => !before.includes(line));
    });
    this.warn(fresh);
  }

  /**
   * Aborts the command if applications wait too long for a step, unless they cannot return to the source. Requests that are under
   * way still end, because a late one could set a fence after the others are lifted.
   */
  limited<T>(what: string, step: () => Promise<T>): Promise<T> {
    const { clock, isDryRun } = this.options;
    const limitMs = this.treatment.limits.stepMs * Math.ceil(this.all.length / AT_ONCE);
    if (!this.mayWait || this.mayBeDecided || isDryRun || !Number.isFinite(limitMs)) return step();
    const giveUp = () =>
      this.overdue.abort(new Error(`${what} has taken over ${limitMs / 1_000} s while the clients waited`));
    return withSignals([], (ended) => {
      clock.sleep(limitMs, ended).then(giveUp, () => undefined);
      return step();
    });
  }

  /** A repeated command does not return to `preparing`, because the applications may be waiting already. */
  async enter(phase: GroupRecord['phase']): Promise<void> {
    const { name, isDryRun } = this.options;
    const unfinished = this.all.filter(({ group }) => isUnfinished(group));
    if (isDryRun || (phase === 'preparing' && unfinished.length > 0)) return;
    const members = phase === 'done' ? [...new Set([...this.pending, ...unfinished])] : this.pending;
    await storeAll(members, { name, phase, keepsClients: this.treatment.keepsClients });
  }
}
