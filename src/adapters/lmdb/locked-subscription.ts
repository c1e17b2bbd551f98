import { SegmentProgress } from '../../core/subscriptions/index.js';
import type { SourcePosition } from '../../modules/entry/index.js';
import { IsthmusError, show } from '../../modules/errors.js';
import { detached } from '../../platform/index.js';
import type { LockedSubscription } from '../../ports/index.js';
import type { Tables } from './environment.js';
import type { TopicState } from './topic-state.js';

/** Returns an exclusive consumer that locks the subscription on first use. `holders` lists the locked subscriptions. */
export function lockSubscription(topic: TopicState, name: string, holders: Set<string>): LockedSubscription {
  let isLocked = false;
  const lock = () => {
    if (!isLocked && holders.has(name)) {
      throw new IsthmusError('invalidOperation', `subscription ${show(name)}: another consumer holds it`);
    }
    isLocked = true;
    holders.add(name);
  };
  const progressOf = ({ subscriptions }: Tables, segmentId: number) => {
    const { place, ackSets } = subscriptions.get([topic.id, name, segmentId]) ?? { place: 0, ackSets: [] };
    return new SegmentProgress(place, new Map(ackSets.map(([entryId, words]) => [entryId, words.map(BigInt)])));
  };
  return {
    cluster: topic.cluster,
    async ends() {
      lock();
      const ends = new Map<number, SourcePosition>();
      for (const segmentId of topic.layout().segments.keys()) {
        const end = topic.lastPosition(segmentId);
        if (end !== undefined) ends.set(segmentId, end);
      }
      return ends;
    },
    async read(visit) {
      lock();
      for (const segmentId of topic.layout().segments.keys()) {
        const progress = progressOf(topic.environment.tables, segmentId);
        for (const stored of topic.entries(segmentId, progress.place)) {
          const entry = progress.remaining(stored);
          if (entry !== undefined) visit(segmentId, entry);
        }
      }
    },
    async acknowledge(segmentId, given) {
      const acknowledgement = detached(given);
      lock();
      await topic.environment.transact((tables) => {
        const progress = progressOf(tables, segmentId);
        progress.acknowledge(acknowledgement, topic.lastPosition(segmentId));
        const ackSets = Array.from(progress.ackSets, ([entryId, words]) => [entryId, words.map(String)] as const);
        tables.subscriptions.put([topic.id, name, segmentId], { place: progress.place, ackSets });
      });
    },
    async close() {
      if (isLocked) holders.delete(name);
      isLocked = false;
    },
  };
}
