/** Presents one generation of a topic to a loop. */
import { checkObject } from '../../modules/errors.js';
import type { MessageHashes } from '../../modules/send-queue/index.js';
import type { LoopSource, Run } from '../../modules/send-queue/internal.js';
import { inTransaction, layoutOf, readFacts } from '../records.js';
import type { PeerSide, TopicSide } from './sides.js';
import { hasSegment, type ProgressOwner, readProgress, writeProgress } from './stored-progress.js';

export interface SourcePair<Data, Message> {
  readonly topic: TopicSide;
  readonly sender: PeerSide<Data, Message>;
  readonly progressOwner: ProgressOwner;
}

/**
 * The loop trusts a read only after a later read of the layout. That read closes the loop if the generation has changed, so the loop
 * never sends a batch of another generation.
 */
export function sourceOf<Data, Message extends MessageHashes>(
  { topic, sender, progressOwner }: SourcePair<Data, Message>,
  run: Run,
): LoopSource<Data> {
  const { store, slots, settings } = sender.context;
  const { name } = topic.id;
  return {
    cluster: settings.cluster,

    async layout() {
      const facts = await readFacts(store.topic(name));
      if (!run.isOver) topic.takeFacts(facts);
      return layoutOf(facts);
    },

    async read({ segmentId }, after, limit) {
      const read = () => (run.isOver ? NOTHING : store.topic(name).read(segmentId, after, limit));
      // The size of a single batch is unknown, so no memory is reserved for it.
      const result = await (limit.maxBatches === 1 ? slots.run(read) : read());
      checkObject('its result', result);
      return result;
    },

    async loadProgress(segment) {
      const progress = await readProgress(store.topic(name), progressOwner, segment);
      // A loop without its starting point would report the deleted part of the excluded history as a loss.
      if (progress === undefined) await sender.confirmStarts?.();
      return progress;
    },

    saveProgress: (segment, progress) =>
      inTransaction(store, name, async (locked) => {
        const facts = await readFacts(locked);
        // The next loop, a skip or a new starting point can follow at once.
        if (run.isOver) return;
        if (hasSegment(facts, progressOwner, segment)) await writeProgress(locked, progressOwner, segment, progress);
      }),
  };
}

const NOTHING = { batches: [], deletedUpTo: undefined };
