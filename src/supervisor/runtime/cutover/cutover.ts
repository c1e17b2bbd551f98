/**
 * The cut-over of a group of moves. No topic begins a step before all have finished the one before.
 * 1. Prepare, while the applications run: compare the topics, and work out the positions of the subscriptions.
 * 2. Stop: wait until the consumers are gone, lock them out, and move their subscriptions. Later messages stay unacknowledged.
 *    Then fence the producers, and compare until no new message is found while the fences hold.
 * 3. Commit: record for each topic that it is done. Then send the clients to the destination, and remove our subscriptions there.
 *
 * Each step is safe to repeat. A failure before the first topic is done lifts all fences. After that, only an undo lifts them.
 */

import { IsthmusError, messageOf } from '../../../modules/errors.js';
import { allEnded, sharedAbortController, systemClock, withSignals } from '../../../platform/index.js';
import type { InventoryItem } from '../../core/inventory/index.js';
import type { CutoverPorts } from '../../ports/index.js';
import type { GroupMember } from '../../ports/private/index.js';
import { treatmentOf } from './clients.js';
import { catchUp, compare, drain, FENCED_PATIENCE_MS } from './drain.js';
import { abandon, release } from './ending.js';
import { type GroupOptions, GroupRun } from './group-run.js';
import { alone, isCutOver, loadAll, type MemberRun, onAll } from './members.js';
import { checkReady } from './readiness.js';
import { prepareSubscriptions } from './subscriptions.js';
import { transferAll } from './transfers.js';
import type { CutoverOptions, CutoverResult } from './types.js';

/** How many topics are read from their start at once. */
const PREPARED_AT_ONCE = 8;

export interface MemberResult extends CutoverResult {
  /** The plan of the clients that keep running. */
  readonly clients: readonly InventoryItem[];
}

/**
 * Makes the destination of a move ready for the producers and consumers of its source. The move has to run meanwhile. If the call
 * rejects or is interrupted, another call completes the cut-over.
 */
export async function cutOver(ports: CutoverPorts, options: CutoverOptions): Promise<CutoverResult> {
  const ofGroup = {
    ...options,
    name: '',
    toNames: ports.compared.toNames?.slice(),
    onStep: (text: string) => options.onStep?.(text),
  };
  const { clients: _, ...result } = await alone(ports, (members) => cutOverGroup(members, ofGroup));
  return result;
}

/** Like `cutOver`, for all members or none. `GroupFailure.causeOf` returns the error of one topic. */
export function cutOverGroup(members: readonly GroupMember[], options: GroupOptions): Promise<readonly MemberResult[]> {
  const { clock = systemClock, signal: given = new AbortController().signal, isDryRun = false } = options;
  const overdue = sharedAbortController();
  return withSignals([given, overdue.signal], async (signal) => {
    const all = await loadAll(members);
    const treatment = treatmentOf(all, { ...options, clock, signal: given });
    const group = new GroupRun(all, treatment, { ...options, clock, signal }, overdue);
    let fencedMs: number | undefined;
    try {
      await group.limited('the preparation', () => prepare(group));
      if (!isDryRun && group.pending.length > 0) fencedMs = await stopAndCommit(group);
    } catch (error) {
      throw isDryRun ? error : await abandon(group, error);
    }
    if (!isDryRun) await release(group);
    if (options.terminates === true) await onAll(group.all, (one) => checkTerminable(group, one), group.all.length);
    if (options.terminates === true && !isDryRun)
      await onAll(group.all, ({ ports, marks }) => ports.enter({ stage: 'terminated', marks }));
    return group.all.map(({ before, subscriptions, clientPlan, run: { compared, overridden, leftBehind } }) => ({
      ...{ before: before?.stage, compared, overridden, subscriptions, clients: clientPlan },
      ...(leftBehind && { leftBehind }),
      ...(fencedMs !== undefined && !isCutOver(before) && { fencedMs }),
    }));
  });
}

async function prepare(group: GroupRun): Promise<void> {
  const { isDryRun } = group.options;
  const check = async (one: MemberRun) => {
    if (isCutOver(one.before)) return;
    await checkFenceable(one);
    await one.run.checkInventory();
    await group.treatment.plan(one);
  };
  const read = async (one: MemberRun) => {
    if (isCutOver(one.before)) return repeat(group, one);
    one.marks = await one.run.prepare(one.before?.marks);
    await checkReady(one.run);
    if (isDryRun) one.subscriptions = await one.ports.subscriptions();
    else await prepareSubscriptions(one.run);
  };
  await group.enter('preparing');
  group.warn(await onAll(group.all, async ({ ports }) => (await ports.warnings?.()) ?? [], PREPARED_AT_ONCE));
  await onAll(group.all, check, PREPARED_AT_ONCE);
  // The operator can still act on these warnings. A dry run has them in its result.
  if (!isDryRun) group.warnOfLeftBehind();
  if (group.pending.length > 0) group.report('comparing the source with the destination');
  await onAll(group.all, read, PREPARED_AT_ONCE);
}

/** Returns how long the fences were set until all topics were done, in milliseconds. */
async function stopAndCommit(group: GroupRun): Promise<number> {
  const { pending, options, treatment } = group;
  const { clock, signal } = options;
  await stopClients(group);
  const transfers = transferAll(group);
  try {
    await group.limited('moving the subscriptions', async () => {
      // If a source does not show its cursors, the subscriptions can take long, and many messages come meanwhile.
      if (pending.some(({ ports: { positions } }) => !(positions && 'cursors' in positions.source)))
        await transfers.done;
      // Producers that wait at their address gain nothing from checks before the fence.
      const early = treatment.keepsClients ? [] : [onAll(pending, ({ run }) => run.checkInventory()), catchUp(group)];
      await allEnded<unknown>([transfers.planned, ...early]);
      // The backlog has grown since the consumers stopped, and may have reached a quota.
      await allEnded<unknown>([Promise.resolve(options.checkComplete?.()), onAll(pending, checkFenceable)]);
    });
    signal.throwIfAborted();
    const fencedAtMs = clock.now();
    group.report('stopping the producers');
    await group.limited('comparing the last messages', async () => {
      await onAll(pending, ({ ports, marks }) => ports.enter({ stage: 'fencing', marks }));
      await drain(group, pending);
    });
    await group.limited('checking the subscriptions', async () => {
      await transfers.confirm();
      await onAll(pending, (one) =>
        allEnded([checkNoLateSubscription(one), one.run.checkInventory(), treatment.checkNoneIsEarly(one)]),
      );
    });
    group.warnOfLeftBehind();
    await group.enter('committing');
    group.report('releasing the destination');
    group.mayBeDecided = true;
    await onAll(pending, ({ ports, marks }) => ports.enter({ stage: 'done', marks }));
    return clock.now() - fencedAtMs;
  } finally {
    await transfers.release();
  }
}

async function stopClients(group: GroupRun): Promise<void> {
  const { pending, options, treatment } = group;
  const { signal, confirm } = options;
  // The count comes first, because the operator takes a counted client for a checked one.
  const checkLast = (one: MemberRun) => treatment.count(one).then(() => treatment.plan(one));
  if (pending.length > 1 || treatment.keepsClients || pending.some(({ ports }) => ports.positions)) {
    // The first topics were prepared long ago if the last ones were large, and so was a comparison before its positions.
    await group.limited('the preparation', async () => {
      await catchUp(group);
      await onAll(pending, async (one) => {
        await one.run.checkInventory();
        await prepareSubscriptions(one.run);
        await (confirm === undefined ? checkLast(one) : treatment.plan(one));
      });
    });
  }
  await confirm?.(new Map(pending.map(({ topic, clientPlan }) => [topic, clientPlan])));
  // An operator can take long to answer, and other clients or ledgers come meanwhile.
  if (confirm !== undefined) await onAll(pending, checkLast);
  signal.throwIfAborted();
  group.mayWait = true;
  await group.enter('stopping');
  await treatment.takeOff(group);
}

async function checkFenceable({ ports, before }: MemberRun): Promise<void> {
  const reason = before === undefined ? await ports.whyUnfenceable?.() : undefined;
  if (reason !== undefined) throw new IsthmusError('invalidOperation', reason);
}

async function checkTerminable({ options }: GroupRun, { ports, before, run }: MemberRun): Promise<void> {
  if (before?.stage === 'terminated' || (options.isDryRun && !isCutOver(before))) return;
  const unread = (error: unknown) => `the replicators of the destination cannot be read: ${messageOf(error)}`;
  const reason = await ports.whyNotTerminate?.(options.signal).catch(unread);
  options.signal.throwIfAborted();
  if (reason !== undefined)
    run.object(`the applications can use the destination, but the source is not terminated, because ${reason}`);
}

async function checkNoLateSubscription({ ports, subscriptions }: MemberRun): Promise<void> {
  const late = (await ports.subscriptions()).find(({ name }) => subscriptions.every((one) => one.name !== name));
  if (late !== undefined) throw new Error(`the subscription ${late.name} was created during the cut-over`);
}

/** Repeats a cut-over that is done. The subscriptions stay as they are, because consumers use them on the destination. */
async function repeat(group: GroupRun, member: MemberRun): Promise<void> {
  const { ports, before: record } = member;
  if (record === undefined || group.options.isDryRun) return void (await compare(member, 0));
  await ports.enter(record);
  // A terminated source needs no fence.
  await (record.stage === 'done' ? drain(group, [member]) : compare(member, FENCED_PATIENCE_MS));
  // The marks of the destination stay, because an undo searches for the messages of applications after them.
  member.marks = { ...record.marks, source: member.marks.source };
  await ports.enter({ stage: record.stage, marks: member.marks });
}
