/** Finds the retry and dead-letter topics of a source. Nothing links them to it but their names, which the clients derive. */
import { type Move, type Moves, moveOf, namespaceOf } from '../../../../core/selection/index.js';
import type { RetryTopic, SubscriptionFacts } from './facts.js';

const SUFFIXES = ['RETRY', 'DLQ'];

/** `topics` are those of the source's namespace. */
export function retryTopicsOf(
  { topic, from, to, as }: Pick<Move, 'topic' | 'from' | 'to' | 'as'>,
  moves: Moves,
  subscriptions: readonly Pick<SubscriptionFacts, 'name' | 'ranges'>[],
  topics: ReadonlySet<string>,
): readonly RetryTopic[] {
  const names = subscriptions.flatMap(({ name, ranges }) =>
    SUFFIXES.flatMap((suffix) => {
      // Clients can have a dead-letter topic for each partition.
      const parts = ['', ...Array.from(ranges.keys(), (partition) => `-partition-${partition}`)];
      const ends = parts.map((part) => `${part}-${name}-${suffix}`);
      // The Java client keeps using a topic with its older form of name.
      const older = (of: string) => `${namespaceOf(of)}/${name}-${suffix}`;
      return [...ends.map((end) => [topic + end, as + end] as const), [older(topic), older(as)] as const];
    }),
  );
  return names
    .filter(([name, wanted]) => topics.has(name) && (from !== to || name !== wanted))
    .map(([name, wanted]) => {
      const own = moveOf(moves, name, (one) => topics.has(one));
      const isMoved = own?.from === from && own.to === to && own.as === wanted;
      return { topic: name, as: wanted, state: isMoved ? 'moved' : 'notMoved' };
    });
}
