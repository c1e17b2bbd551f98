/** The two ends of a cut-over: the applications of all topics get the destination, or continue on the source. */
import { IsthmusError, messageOf } from '../../../modules/errors.js';
import { allEnded } from '../../../platform/index.js';
import type { GroupRun } from './group-run.js';
import { GroupFailure, isCutOver, onAll, storeAll } from './members.js';
import { restartAdvice } from './undo.js';

/** Call it when all members are cut over. */
export async function release(group: GroupRun): Promise<void> {
  const { treatment, all } = group;
  // After a failure, `detach` tries again and warns.
  const freed = onAll(all, async ({ ports }) => ports.stopKeeping?.().catch(() => undefined));
  // If the command is killed before that, the status has to ask for a repeat.
  const finish = () => freed.then(() => group.enter('done'));
  const send = async () => {
    if (!group.mayWait) return finish();
    await treatment.open('destination').catch((error: unknown) => {
      throw new Error(
        `${messageOf(error)}. The topics are cut over, but their clients may still wait, so repeat the cut-over`,
      );
    });
    await treatment.awaitArrival('destination', all, finish).catch((error: unknown) => {
      throw new Error(`the topics are cut over, but ${messageOf(error)}`);
    });
  };
  const detach = async () => group.warn(await onAll(all, async ({ ports }) => (await ports.detach?.()) ?? []));
  await allEnded([send(), freed.then(detach)]);
}

/** Lifts all fences after a failure, unless a member is cut over. Returns the error that says what has become of each member. */
export async function abandon(group: GroupRun, failure: unknown): Promise<GroupFailure> {
  const advice = await settle(group).catch((error: unknown) => new Error(messageOf(error)));
  const errorOf = (topic: string) => {
    const cause = GroupFailure.causeOf(failure, topic);
    if (advice instanceof Error) return new Error(`${messageOf(cause)}. ${capitalized(advice.message)}`);
    return advice.has(topic)
      ? new IsthmusError('invalidOperation', `${messageOf(cause)}. ${advice.get(topic)}`)
      : cause;
  };
  return new GroupFailure(new Map(group.all.map(({ topic }) => [topic, errorOf(topic)])));
}

/** Returns a sentence for each topic whose applications were disturbed. Rejects with the way out if they may still wait. */
async function settle(group: GroupRun): Promise<ReadonlyMap<string, string>> {
  const { treatment, pending, mayWait } = group;
  const isClosed = mayWait && treatment.keepsClients;
  const stuck = (error: unknown, isStillClosed: boolean): never => {
    const closed = isStillClosed ? ', and the address of the clients may be closed' : '';
    throw new Error(`the producers may be stopped${closed}, so repeat or undo the cut-over: ${messageOf(error)}`);
  };
  const open = () => treatment.open('source').catch((error: unknown) => stuck(error, true));
  const members = await lift(group).catch(async (error: unknown) => {
    // The source is the only place for the clients. Consumers and unfenced producers need not wait for the other fences.
    if (isClosed && !group.mayBeDecided) await open();
    return stuck(error, isClosed && group.mayBeDecided);
  });
  if (members === 'done') {
    await release(group);
    return new Map(pending.map(({ topic }) => [topic, 'The applications can use the destination']));
  }
  const forget = () => storeAll(pending, undefined).catch((error: unknown) => stuck(error, false));
  if (mayWait) await open();
  await (mayWait ? treatment.awaitArrival('source', pending, forget) : forget());
  return new Map(
    members
      .filter(({ now }) => isClosed || now !== undefined)
      .map(({ topic, now }) => [topic, `The producers can continue on the source${restartAdvice(now ?? {})}`]),
  );
}

/** Returns the members with the records that they had, or `done` if all are cut over. */
async function lift(group: GroupRun) {
  const members = await onAll(group.pending, async (one) => ({ ...one, now: await one.ports.load() }));
  const done = members.filter(({ now }) => isCutOver(now));
  if (done.length === members.length) return 'done';
  group.mayBeDecided = group.wasDecided || done.length > 0;
  if (group.mayBeDecided) throw new Error('a part of the group is cut over');
  await onAll(members, async ({ ports, now }) => now && ports.enter(undefined));
  return members;
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
