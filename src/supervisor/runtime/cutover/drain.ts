/** Compares the last messages of a group: those that have come during the preparation, and those under the fence. */
import type { GroupRun } from './group-run.js';
import { type MemberRun, onAll } from './members.js';

const UNLIMITED = Number.POSITIVE_INFINITY;
/** How long producers stay stopped while the fence or the move makes no progress. */
export const FENCED_PATIENCE_MS = 30_000;
/** The fence is set when the next comparison should take less than this, or the last has not taken clearly less than the one before. */
const SHORT_ROUND_MS = 3_000;
const CLEARLY_LESS = 0.7;
/** A fence that holds needs at most three comparisons, however long they take. */
const NEEDED_ROUNDS = 3;
const POLL_MS = 100;

/** Compares the messages that came during the previous comparison, as long as that leaves fewer for the time under the fence. */
export async function catchUp(group: GroupRun): Promise<void> {
  const { clock } = group.options;
  const patienceMs = group.mayWait ? group.treatment.limits.copiesMs : UNLIMITED;
  group.report('comparing the latest messages');
  for (let beforeMs = UNLIMITED; ;) {
    const begunAtMs = clock.now();
    await onAll(group.pending, (one) => compare(one, patienceMs));
    const tookMs = clock.now() - begunAtMs;
    // The next comparison has the messages of `tookMs`, and this one had those since the one before.
    const share = Math.min(1, tookMs / Math.max(1, begunAtMs - (group.comparedAtMs ?? begunAtMs)));
    group.comparedAtMs = begunAtMs;
    if (tookMs * share <= SHORT_ROUND_MS || tookMs > beforeMs * CLEARLY_LESS) return;
    beforeMs = tookMs;
  }
}

/** Resolves when all fences hold at the same time, and all messages of the sources have been compared with their copies. */
export async function drain(group: GroupRun, members: readonly MemberRun[]): Promise<void> {
  const { clock, signal } = group.options;
  let limitMs = clock.now() + FENCED_PATIENCE_MS;
  const isClear = (reason: string | undefined) => {
    if (reason !== undefined && clock.now() > limitMs) throw new Error(`the fence does not hold: ${reason}`);
    return reason === undefined;
  };
  let mostHeld = 0;
  const allHold = async () => {
    const held = (await onAll(members, async ({ ports }) => isClear(await ports.whyUnfenced()))).filter(Boolean).length;
    if (held > mostHeld) [mostHeld, limitMs] = [held, clock.now() + FENCED_PATIENCE_MS];
    return held === members.length;
  };
  // A write can be under way when the fence is set, so the first comparison under a fence is never the last one.
  for (let rounds = 0, wasFenced = false; ;) {
    let isFenced: boolean = wasFenced || (await allHold());
    if (isFenced) {
      group.report('comparing the last messages');
      const isNeeded = ++rounds <= NEEDED_ROUNDS;
      const quiet = await onAll(members, async (one) => {
        const compared = await compare(one, FENCED_PATIENCE_MS);
        if (isNeeded) limitMs = clock.now() + FENCED_PATIENCE_MS;
        return isClear(compared === 0 ? undefined : 'the source gets new messages');
      });
      isFenced = await allHold();
      if (isFenced && wasFenced && quiet.every(Boolean)) return;
    }
    wasFenced = isFenced;
    if (!isFenced) await clock.sleep(POLL_MS, signal);
  }
}

/** Returns the number of new messages. */
export async function compare(member: MemberRun, patienceMs: number): Promise<number> {
  const { marks, compared } = await member.run.verify(member.marks, patienceMs);
  member.marks = marks;
  return compared;
}
