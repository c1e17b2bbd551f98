/** Moves the subscriptions of all topics of a group, beside the other steps of the stop. */
import { drain } from './drain.js';
import type { GroupRun } from './group-run.js';
import { listed, type MemberRun, onAll } from './members.js';
import { type Moved, moveSubscriptions } from './subscriptions.js';

export interface Transfers {
  /** Resolves when nothing speaks against any subscription, and only acknowledgements are left to send. */
  readonly planned: Promise<unknown>;
  readonly done: Promise<unknown>;
  /** Waits for the end, and notes the results in the members. Call it when the fences hold, and all messages are copied. */
  confirm(): Promise<void>;
  /** Waits for the end, and lets consumers in again. */
  release(): Promise<void>;
}

export function transferAll(group: GroupRun): Transfers {
  const { pending } = group;
  const names = pending.flatMap(({ subscriptions }) => subscriptions.map(({ name }) => name));
  if (names.length > 0) group.report(`moving the subscriptions ${listed([...new Set(names)])}`);
  const moved = new Map<MemberRun, Moved>();
  const [unplanned, allPlanned] = [new Set(pending), Promise.withResolvers<void>()];
  const done = onAll(pending, async (one) => {
    const onPlanned = () => {
      if (unplanned.delete(one) && unplanned.size === 0) allPlanned.resolve();
    };
    moved.set(one, await moveSubscriptions(one.run, one.subscriptions, onPlanned));
    onPlanned();
  });
  const planned = Promise.race([allPlanned.promise, done]);
  const ended = Promise.allSettled([planned, done]);
  return {
    planned,
    done,
    async confirm() {
      await done;
      const repeated = await onAll(pending, async (one) => {
        const confirmed = await moved.get(one)?.confirm();
        one.subscriptions = confirmed?.moved ?? [];
        return confirmed?.isRepeated;
      });
      // A fence may have given way in that time.
      if (repeated.includes(true)) await drain(group, pending);
    },
    release: () => ended.then(async () => void (await Promise.all(Array.from(moved.values(), (one) => one.release())))),
  };
}
