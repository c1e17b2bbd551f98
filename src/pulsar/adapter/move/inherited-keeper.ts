/**
 * A cut-over deletes the keeper, the subscription that retains the copies on the destination. A split or merge that is under way has
 * already given the keeper to its new segments, and a deletion reaches them only when the layout names them. They would keep every
 * later message, so the running move looks again after each change of the layout.
 */
import { Notifier, RETRY, retry } from '../../../platform/index.js';
import type { LayoutReader } from '../../../supervisor/ports/index.js';
import type { TopicRequests } from '../topic/index.js';
import type { MoveRecords } from './record.js';

export interface KeeperPlace {
  readonly keeper: string;
  /** The requests and layouts of the destination. */
  readonly requests: TopicRequests;
  readonly layouts: LayoutReader;
  readonly records: MoveRecords;
}

/** Runs until the signal aborts. Never rejects. */
export async function removeInheritedKeepers(place: KeeperPlace, signal: AbortSignal): Promise<void> {
  const { keeper, requests, layouts, records } = place;
  const isCutOver = async () => ((await records.cutover())?.stage ?? 'fencing') !== 'fencing';
  const recordChanges = new Notifier();
  let recordVersion = 0;
  let mayHaveDeleted = false;
  const onRecordChange = () => {
    recordVersion++;
    recordChanges.wake();
  };
  const remove = async () => {
    if (!(await isCutOver()) || !(await requests.hasSubscription(keeper))) return;
    mayHaveDeleted = true;
    try {
      await requests.deleteSubscription(keeper, []);
    } finally {
      onRecordChange();
    }
  };
  // An undo creates the keeper before it removes the record of the cut-over, so a deletion can have hit the new one.
  const restore = async () => {
    if (mayHaveDeleted && !(await isCutOver())) await requests.ensureSubscription(keeper);
  };
  const afterEach = async (changes: AsyncIterable<unknown>, step: () => Promise<void>) => {
    for await (const _ of changes) await retry(step, RETRY.step, { signal });
  };
  const unlisten = records.onChange(onRecordChange);
  const versions = recordChanges.follow(() => recordVersion, signal);
  await Promise.allSettled([afterEach(layouts.watch(signal), remove), afterEach(versions, restore)]);
  unlisten();
}
