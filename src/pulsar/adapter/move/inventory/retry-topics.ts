/** Finds the retry and dead-letter topics of a source. Nothing links them to it but their names, which the clients derive. */
import {
  type Move,
  type Moves,
  moveOf,
  retryTopicNames,
  sharedDeadLetterTopic,
} from '../../../../supervisor/core/selection/index.js';
import type { RetryTopic, SubscriptionFacts } from './facts.js';

/** `topics` are those of the source's namespace. */
export function retryTopicsOf(
  { topic, from, to, as }: Pick<Move, 'topic' | 'from' | 'to' | 'as'>,
  moves: Moves,
  subscriptions: readonly Pick<SubscriptionFacts, 'name' | 'ranges'>[],
  topics: ReadonlySet<string>,
  isScalable = false,
): readonly RetryTopic[] {
  const namesOn = (owner: string) =>
    subscriptions.flatMap(({ name, ranges }) => retryTopicNames(owner, [name], ranges.keys()));
  const derived = namesOn(as);
  const names = new Map(namesOn(topic).map((name, index) => [name, derived[index] ?? name]));
  return [...names]
    .filter(([name, wanted]) => topics.has(name) && (from !== to || name !== wanted))
    .flatMap(([name, wanted]): RetryTopic | [] => {
      const own = moveOf(moves, name, (one) => topics.has(one));
      const isMoved = own?.from === from && own.to === to && own.as === wanted;
      // Older clients have such a topic only by a setting, so the operator may move it to any name.
      if (!isMoved && !isScalable && own !== undefined && name === sharedDeadLetterTopic(topic)) return [];
      return { topic: name, as: wanted, state: isMoved ? 'moved' : 'notMoved' };
    });
}
