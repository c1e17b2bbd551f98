/** The planned switch for a topic that the brokers replicate themselves, and what a failover would do now. */

import { IsthmusError } from '../../../modules/errors.js';
import { allEnded } from '../../../platform/index.js';
import {
  isActiveSource,
  isSureMirror,
  isUsed,
  maySwitchUnasked,
} from '../../../supervisor/core/subscriptions/index.js';
import type { SwitchResult } from '../../../supervisor/runtime/subscriptions/index.js';
import { isSynced, type Replaced, type RoleNotes, type WatchedSubscription, wasMirrorOf } from '../decide/index.js';
import { type Attempt, attempts, type CommandOptions } from './attempt.js';
import { sumOf } from './direction.js';
import { createMissing } from './mirrors.js';

export interface ClassicSwitchOptions extends CommandOptions {
  readonly isForced: boolean;
  /** See `SubscriptionCluster.storedRanges`. */
  readonly storedRanges: number;
}

export interface ClassicSwitchResult extends SwitchResult {
  /** The messages that consumers would lack or get again if they had continued on `to` without the switch. */
  readonly failover: { readonly missing: number; readonly repeated: number; readonly skipped: number };
  /** The missing and skipped messages, without those that have arrived while a dry run waited for the replicators. */
  readonly lost: number;
  /** The messages that need a confirmation. */
  readonly withoutEvidence: number;
  readonly lacksPositions: boolean;
}

/** Carries the acknowledgements, makes `to` the active cluster, and `from` its mirror. */
export function switchClassic(options: ClassicSwitchOptions): Promise<ClassicSwitchResult> {
  let hasBegun = false;
  return attempts(options, async (attempt) => {
    const result = await trySwitch(attempt, options, () => {
      hasBegun = true;
    });
    if (result.isApplied || !hasBegun) return result;
    const what = `the switch was interrupted after it had begun to acknowledge on ${options.to.cluster}, and the backlogs have changed since`;
    throw new IsthmusError('invalidOperation', `${what}. Run it again`);
  });
}

async function trySwitch(
  attempt: Attempt,
  { isDryRun, isForced, storedRanges }: ClassicSwitchOptions,
  onBegun: () => void,
): Promise<ClassicSwitchResult> {
  const { from, to, name } = attempt;
  const { differences, stillMissing } = await attempt.compare(await attempt.refuseRunning(from, to), !isDryRun);
  const missing = sumOf(differences, 'missing');
  const skipped = sumOf(differences, 'skipped');
  const { direction, snapshot, plans, difference, unsynced } = await attempt.survey(from, to, () =>
    replacedAtMs(attempt),
  );
  const facts = { ...to.of(name).facts(from.of(name)), difference };
  const withoutEvidence = maySwitchUnasked(isFromActive(attempt), facts, attempt.options.isByPattern) ? 0 : unsynced;
  const isPossible = !isDryRun && (missing + skipped === 0 || isForced);
  const isApplied = isPossible && (withoutEvidence === 0 || (await attempt.options.confirm(withoutEvidence)));
  const unproven = sumOf(plans, 'unproven');
  if (isApplied) {
    const isIncomplete = unproven > 0 && replacedAtMs(attempt) !== undefined;
    // The wait for the replicators, the comparison and the question can have taken any time.
    await attempt.refuseRunning(from, to);
    onBegun();
    if (await createMissing(direction, name, attempt.next(from), snapshot, 'earliest')) await to.readStatistics();
    await to.acknowledge(plans, 'stored');
    await direction.storeMarks(name, plans, ['forgotten']);
    // A mirror would lose the messages that a forced switch leaves behind.
    await turn(attempt, skipped + missing > 0 ? 'kept' : 'mirror', { isIncomplete });
  }
  const messages = sumOf(plans, 'messages');
  const unstoredRanges = Math.max(...plans.map(({ ranges }) => ranges)) - storedRanges;
  return {
    ...{ isApplied, acknowledged: sumOf(plans, 'entries'), divided: 0, unproven, notDelivered: missing + skipped },
    remaining: Math.max(0, sumOf(differences, 'open') - messages),
    ...(unstoredRanges > 0 && { unstoredRanges }),
    failover: { missing, repeated: messages + unproven, skipped },
    lost: stillMissing + skipped,
    withoutEvidence,
    lacksPositions: plans.some(({ lacksPositions }) => lacksPositions),
  };
}

/** If a failover can have left `to` with a backlog that only it has, returns the time of the last failover. Terms begin there. */
function replacedAtMs({ from, to, name, stored }: Attempt): number | undefined {
  const { role } = to.of(name).facts(from.of(name));
  return role === 'kept' || role === 'used' || from.of(name).isIncomplete ? stored?.term : undefined;
}

/**
 * Without a stored role, the source counts as active only if `to` lacks the subscription, and the setting or an acknowledgement of a
 * consumer confirms the source, as for the follower. A consumer that has only looked does not show where the application runs.
 */
function isFromActive({ from, to, name, stored, options }: Attempt): boolean | undefined {
  const isActive = isActiveSource(from.cluster, { stored: stored?.active, setting: options.active });
  if (isActive !== undefined) return isActive;
  const isConfirmed = options.active !== undefined || isUsed(from.of(name).facts());
  return (!to.of(name).exists && isConfirmed) || undefined;
}

/** The old cluster comes first. Otherwise a follower could take its last acknowledgements for consumers that have come back. */
async function turn(attempt: Attempt, left: 'mirror' | 'kept', notes?: RoleNotes): Promise<void> {
  const activation = attempt.next(attempt.to);
  await attempt.store(attempt.from, activation, left, notes);
  await attempt.store(attempt.to, activation, 'active');
  // A follower may have overwritten the first role. It repairs that of the active cluster itself, but makes no used cluster a mirror.
  await attempt.from.readStatistics();
  await attempt.store(attempt.from, activation, left, notes);
}

/**
 * For consumers that already run on `to`: makes `from` their mirror, if that is confirmed. Returns the messages that this has
 * acknowledged there; undefined if nothing was changed. If `to` may lack a part of the backlog of `from`, that backlog is `kept`.
 */
export function declareStandby(options: CommandOptions): Promise<number | 'kept' | undefined> {
  return attempts(options, async (attempt) => {
    const { from, to, name } = attempt;
    await allEnded([from.readStatistics(), to.readStatistics()]);
    const isStored = attempt.stored?.active === to.cluster;
    // A consumer that only looks must not turn the application's cluster into a standby.
    const isActive = to.of(name).isAcknowledging || to.of(name).role?.stop === 'used' || isStored;
    if (!isActive || !from.of(name).exists) return undefined;
    const { plans, unsynced } = await attempt.survey(to, from);
    // An interrupted command has stored the new role only on some partitions.
    const partitions = [from, to].flatMap((view) => [...view.of(name).statistics.values()]);
    const isStoredOnAll = isStored && partitions.every(({ role }) => role?.active === to.cluster);
    const isDone = isStoredOnAll && from.of(name).mirrorUse === 'unused' && !from.of(name).role?.isGuess;
    const isKept = to.of(name).isIncomplete;
    if (isDone || !(await attempt.options.confirm(isKept ? 0 : unsynced, isKept))) return undefined;
    if (isKept) {
      await replaceLostCluster(attempt.options);
      return 'kept';
    }
    await attempt.refuseRunning(from);
    await from.acknowledge(plans, 'stored');
    await turn(attempt, 'mirror');
    return sumOf(plans, 'messages');
  });
}

/**
 * `wasIncomplete`: the mirror may lack a part of the lost cluster's backlog. `elsewhere`: nothing was stored, because the consumers
 * belong on a third cluster, which the command has not declared lost.
 */
export type Replacement =
  | { readonly type: 'wasMirror' | 'wasIncomplete' | 'wasNoMirror' | 'wasActive' }
  | { readonly type: 'elsewhere'; readonly active: string };

/** Makes `to` the active cluster without contacting `from`. `confirm` asks whether consumers that have come first are the application. */
export function replaceLostCluster(options: CommandOptions): Promise<Replacement> {
  const { others, clock, isDryRun } = options;
  // A later attempt can find the role that an earlier one has stored.
  let replaced: Replaced | undefined;
  let isIncomplete = false;
  return attempts(options, async (attempt) => {
    const { from, to, name } = attempt;
    await to.refresh(() => true);
    const standby = to.of(name);
    if (!standby.exists) throw new IsthmusError('invalidOperation', `${to.cluster} has no subscription ${name}`);
    const { active = from.cluster } = attempt.stored ?? {};
    if (others.some(({ cluster }) => cluster === active)) return { type: 'elsewhere', active };
    if (active !== to.cluster) {
      isIncomplete = wasMirrorOf(from.cluster, standby.role) && standby.isIncomplete;
      replaced = isIncomplete ? { cluster: from.cluster } : await replacementOf(from.cluster, standby, attempt.options);
    }
    const next = attempt.next(to);
    // The lost cluster may have stored a higher term than this one knows. The time in milliseconds is higher still.
    const term = Math.max(next.term, Math.floor(clock.timeOfDay?.() ?? 0));
    // An interrupted command has stored its role only on some partitions.
    const role = active === to.cluster && standby.role?.replaced ? standby.role : { ...next, term, replaced };
    if (!isDryRun) {
      const store = () => attempt.store(to, role, role.replaced ?? 'active');
      await store();
      // A follower may have overwritten the role, and no other cluster has it.
      await to.readStatistics();
      await store();
    }
    if (replaced === undefined) return { type: 'wasActive' };
    if (isIncomplete) return { type: 'wasIncomplete' };
    return { type: replaced.by === 'mirror' ? 'wasMirror' : 'wasNoMirror' };
  });
}

async function replacementOf(
  lost: string,
  standby: WatchedSubscription,
  { confirm }: CommandOptions,
): Promise<Replaced> {
  if (!isSynced(standby.role)) return { cluster: lost, by: 'unsynced' };
  const facts = standby.facts();
  const isMirror = wasMirrorOf(lost, standby.role) && (isUsed(facts) ? await confirm(0) : isSureMirror(facts));
  return { cluster: lost, by: isMirror ? 'mirror' : undefined };
}
