/** Moves the subscriptions of all topics of a group, beside the other steps of the stop. */
import { deferred } from '../../platform/index.js';
import type { GroupRun } from './group-run.js';
import { onAll } from './members.js';
import { moveSubscriptions } from './subscriptions.js';

export interface Transfers {
  /** Resolves when nothing speaks against any subscription, and only acknowledgements are left to send. */
  readonly planned: Promise<unknown>;
  readonly done: Promise<unknown>;
  /** Waits for the end, and lets consumers in again. */
  release(): Promise<void>;
}

export function transferAll({ pending, options }: GroupRun): Transfers {
  const areRunning = options.redirection !== undefined;
  const unlocks: (() => Promise<void>)[] = [];
  const [unplanned, allPlanned] = [new Set(pending), deferred<void>()];
  const done = onAll(pending, async (one) => {
    const onPlanned = () => {
      if (unplanned.delete(one) && unplanned.size === 0) allPlanned.resolve();
    };
    if (areRunning) one.subscriptions = await one.ports.subscriptions();
    const transfer = await moveSubscriptions(one.run, one.subscriptions, { areRunning, onPlanned });
    unlocks.push(() => transfer.release());
    one.subscriptions = transfer.moved;
    onPlanned();
  });
  const planned = Promise.race([allPlanned.promise, done]);
  const ended = Promise.allSettled([planned, done]);
  return {
    planned,
    done,
    release: () => ended.then(async () => void (await Promise.all(unlocks.map((unlock) => unlock())))),
  };
}
