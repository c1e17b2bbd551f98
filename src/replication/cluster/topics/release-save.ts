/** Stores the progress of the pairs without a loop, which releases their batches. All peers of a topic share one transaction. */
import type { MessageHashes } from '../../send-queue/index.js';
import {
  formatProgress,
  isSameProgress,
  needsSave,
  noProgressIn,
  type SegmentRecord,
  withSaved,
} from '../../send-queue/internal.js';
import { inTransaction, readFacts } from '../records.js';
import type { ClusterStore, TopicReads } from '../store.js';
import type { Context } from './context.js';
import type { Pair } from './pair.js';
import { hasSegment, loadProgress, writeProgress } from './stored-progress.js';

interface SavedTopic<Data> {
  readonly name: string;
  readonly reads: Pick<TopicReads<Data>, 'get'>;
  readonly store: ClusterStore<Data>;
}

interface Save<Data, Message extends MessageHashes> {
  readonly pair: Pair<Data, Message>;
  readonly record: SegmentRecord;
  readonly epoch: number;
}

/** Call it after a look that has found the last batch of these pairs. Otherwise the new cursor could hide a restore. */
export async function saveReleases<Data, Message extends MessageHashes>(
  { settings }: Context<Data, Message>,
  { name, reads, store }: SavedTopic<Data>,
  pairs: readonly Pair<Data, Message>[],
): Promise<void> {
  const lagMs = settings.maxReplicaLagMs;
  const due = pairs.flatMap((pair) =>
    pair.records.filter((record) => needsSave(record, lagMs)).map((record) => ({ pair, record, epoch: pair.epoch })),
  );
  const isCurrent = ({ pair, epoch }: Save<Data, Message>): boolean => pair.epoch === epoch;
  for (const save of due) {
    const { pair, record } = save;
    const stored = (await loadProgress(reads, pair.progressOwner, record.segment)) ?? noProgressIn(record.storeLife);
    // A restore, or a second process, has changed it.
    if (isCurrent(save) && !isSameProgress(stored, record.saved ?? record.progress)) pair.interrupt();
  }
  if (!due.some(isCurrent)) return;

  // A store can keep the result of its last transaction, so the result must not refer to a pair.
  const areWritten = await inTransaction(store, name, async (writes) => {
    const facts = await readFacts(writes);
    // In a new life, the cursor has not gone back with the log.
    const valid = due.filter(
      (save) =>
        isCurrent(save) &&
        facts.life === save.record.storeLife &&
        hasSegment(facts, save.pair.progressOwner, save.record.segment),
    );
    for (const { pair, record } of valid) {
      await writeProgress(writes, pair.progressOwner, record.segment, formatProgress(record.producer, record.progress));
    }
    return due.map((save) => valid.includes(save));
  });
  for (const [i, save] of due.entries()) {
    if (!isCurrent(save)) continue;
    const { pair, record } = save;
    if (!areWritten[i]) pair.interrupt();
    else pair.change(record, (one) => withSaved(one, record.progress, lagMs));
  }
}
