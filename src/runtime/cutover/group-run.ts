/** The state that the phases of a group share. */
import type { InventoryItem } from '../../core/inventory/index.js';
import type { Clock, GroupRecord, SwitchAddress, VerifyMarks } from '../../ports/index.js';
import { isCutOver, isUnfinished, type LoadedMember, storeAll } from './members.js';
import { CutoverRun } from './run.js';
import type { CutoverOptions, CutoverResult } from './types.js';

export interface GroupOptions extends Omit<CutoverOptions, 'onStep'> {
  readonly name: string;
  /** `topic` is absent for a step of the whole group. */
  readonly onStep?: ((text: string, topic?: string) => void) | undefined;
  /** If given, the clients keep running, and wait at their address. */
  readonly switchAddress?: SwitchAddress | undefined;
  /** Called when all topics are prepared, with the plan of the clients by topic. If it rejects, no application is stopped. */
  readonly confirm?: ((clients: ReadonlyMap<string, readonly InventoryItem[]>) => Promise<void>) | undefined;
  /** Rejects if the group lacks a topic. Consumers can create a dead-letter topic until they stop. */
  readonly checkComplete?: () => Promise<void>;
}

export interface MemberRun extends LoadedMember {
  readonly run: CutoverRun;
  /** How far the topics are compared. */
  marks: VerifyMarks;
  subscriptions: CutoverResult['subscriptions'];
  clientPlan: readonly InventoryItem[];
}

export class GroupRun {
  readonly all: readonly MemberRun[];
  /** The members that were not cut over when the command began. */
  readonly pending: readonly MemberRun[];
  /** True if an earlier command has left a part of the group cut over. Applications may use that part, so no fence is lifted. */
  readonly wasDecided: boolean;
  mayBeClosed: boolean;
  private step = '';

  constructor(
    members: readonly LoadedMember[],
    readonly options: GroupOptions & { readonly clock: Clock; readonly signal: AbortSignal },
  ) {
    this.all = members.map((one) => ({
      ...one,
      run: new CutoverRun(one.ports, { ...options, onStep: (text) => options.onStep?.(text, one.topic) }),
      marks: one.before?.marks ?? { source: new Map(), destination: new Map() },
      subscriptions: [],
      clientPlan: [],
    }));
    this.pending = this.all.filter(({ before }) => !isCutOver(before));
    this.wasDecided = members.some(({ before, group }) => isCutOver(before) && isUnfinished(group));
    this.mayBeClosed = members.some(({ group }) => isUnfinished(group) && group?.keepsClients);
  }

  get keepsClients(): boolean {
    return this.options.switchAddress !== undefined;
  }

  report(step: string): void {
    if (step !== this.step) this.options.onStep?.(step);
    this.step = step;
  }

  /** A repeated command does not return to `preparing`, because the applications may be waiting already. */
  async enter(phase: GroupRecord['phase']): Promise<void> {
    const { name, switchAddress, isDryRun } = this.options;
    const unfinished = this.all.filter(({ group }) => isUnfinished(group));
    if (isDryRun || (phase === 'preparing' && unfinished.length > 0)) return;
    const members = phase === 'done' ? [...new Set([...this.pending, ...unfinished])] : this.pending;
    await storeAll(members, { name, phase, keepsClients: switchAddress !== undefined });
  }
}
