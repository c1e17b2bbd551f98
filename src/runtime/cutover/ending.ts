/** The two ends of a cut-over: the applications of all topics get the destination, or continue on the source. */
import { IsthmusError, messageOf } from '../../core/errors.js';
import type { GroupRun } from './group-run.js';
import { GroupFailure, isCutOver, onAll, storeAll } from './members.js';
import { restartAdvice } from './undo.js';

/** Call it when all members are cut over. */
export async function release(group: GroupRun): Promise<void> {
  try {
    if (group.mayBeClosed) await group.options.switchAddress?.('destination');
  } catch (error) {
    throw new Error(
      `${messageOf(error)}. The topics are cut over, but their clients may still wait, so repeat the cut-over`,
    );
  }
  await group.enter('done');
}

/** Lifts all fences after a failure, unless a member is cut over. Returns the error that says what has become of each member. */
export async function abandon(group: GroupRun, failure: unknown): Promise<GroupFailure> {
  const advice = await settle(group).catch(
    (error: unknown) => new Error(`The producers may be stopped, so repeat or undo the cut-over: ${messageOf(error)}`),
  );
  const errorOf = (topic: string) => {
    const cause = GroupFailure.causeOf(failure, topic);
    if (advice instanceof Error) return new Error(`${messageOf(cause)}. ${advice.message}`);
    return advice.has(topic)
      ? new IsthmusError('invalidOperation', `${messageOf(cause)}. ${advice.get(topic)}`)
      : cause;
  };
  return new GroupFailure(new Map(group.all.map(({ topic }) => [topic, errorOf(topic)])));
}

/** Returns a sentence for each topic whose applications were disturbed. */
async function settle(group: GroupRun): Promise<ReadonlyMap<string, string>> {
  const members = await onAll(group.pending, async (one) => ({ ...one, now: await one.ports.load() }));
  const done = members.filter(({ now }) => isCutOver(now));
  if (done.length === members.length) {
    await release(group);
    return new Map(done.map(({ topic }) => [topic, 'The applications can use the destination']));
  }
  if (group.wasDecided || done.length > 0) throw new Error('a part of the group is cut over');
  const fenced = members.filter(({ now }) => now !== undefined);
  await onAll(fenced, ({ ports }) => ports.enter(undefined));
  if (group.mayBeClosed) await group.options.switchAddress?.('source');
  await storeAll(members, undefined);
  return new Map(
    (group.mayBeClosed ? members : fenced).map(({ topic, now }) => [
      topic,
      `The producers can continue on the source${restartAdvice(now ?? {})}`,
    ]),
  );
}
