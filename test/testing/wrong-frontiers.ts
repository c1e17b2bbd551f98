/** Frontiers that each break one law. */
import { DedupWindow, Frontier, type OriginPlace, producerKey } from 'isthmus/dedup-keys';
import { type TestedFrontier, testDedupKeys } from 'isthmus/testing';
import type { Suite, Wrong } from './wrong-modules.js';

type Change = (correct: Frontier, wrap: (frontier: Frontier) => TestedFrontier) => Partial<TestedFrontier>;

/** Each method answers with a promise, as one in another process does. */
export function withFrontier(change: Change): Suite {
  const wrap = (frontier: Frontier): TestedFrontier => ({
    with: async (place) => wrap(frontier.with(place)),
    join: async (other) => wrap(frontier.join(Frontier.of(await other.places()))),
    includes: async (place) => frontier.includes(place),
    precedes: async (place) => frontier.precedes(place),
    unseen: async (place, messages) => frontier.unseen(place, messages),
    places: async () => frontier.places().reverse(),
    compact: async () => wrap(frontier.compact()),
    toString: async () => frontier.toString(),
    ...change(frontier, wrap),
  });
  const Changed = {
    of: async (places: readonly OriginPlace[]) => wrap(Frontier.of(places)),
    parse: async (text: string) => wrap(Frontier.parse(text)),
  };
  return (test) => testDedupKeys({ producerKey, DedupWindow, Frontier: Changed }, test);
}

function mapped(frontier: Frontier, change: (place: OriginPlace) => OriginPlace): Frontier {
  return Frontier.of(frontier.places().map(change));
}

const forAllLives = (place: OriginPlace) => ({ ...place, life: undefined });
const forAllKeys = (place: OriginPlace) => ({ ...place, range: { start: 0, end: 0xffff } });
const whole = (place: OriginPlace) => ({ ...place, position: { ...place.position, part: 0xffff } });

export const WRONG_FRONTIERS: readonly Wrong[] = [
  [
    'takes a new place for all keys',
    'in the fewest places',
    withFrontier((correct, wrap) => ({ with: (place) => wrap(correct.with(forAllKeys(place))) })),
  ],
  ['joins frontiers by taking the other one', 'join of frontiers', withFrontier(() => ({ join: (other) => other }))],
  [
    'writes no parts into the text of a frontier',
    'text of a frontier',
    withFrontier((correct) => ({ toString: () => mapped(correct, whole).toString() })),
  ],
  [
    'includes the places of other lives',
    'includes a place',
    withFrontier((correct) => ({ includes: (place) => mapped(correct, forAllLives).includes(place) })),
  ],
  [
    'precedes each place that it does not include',
    'includes a place',
    withFrontier((correct) => ({ precedes: (place) => !correct.includes(place) })),
  ],
  [
    'takes a batch for seen after one of its parts',
    'unseen messages',
    withFrontier((correct) => ({ unseen: (place, messages) => mapped(correct, whole).unseen(place, messages) })),
  ],
  [
    'forgets the old lives of a frontier',
    'includes its input',
    withFrontier((correct, wrap) => ({
      compact() {
        const places = correct.compact().places();
        return wrap(Frontier.of(places.filter(({ life }) => life !== undefined)));
      },
    })),
  ],
  [
    'compacts a frontier to one position for all keys',
    'includes its input',
    withFrontier((correct, wrap) => ({ compact: () => wrap(mapped(correct.compact(), forAllKeys)) })),
  ],
  [
    'compacts all lives into one',
    'last 16 lives',
    withFrontier((correct, wrap) => ({ compact: () => wrap(mapped(correct, forAllLives)) })),
  ],
  ['never compacts a frontier', 'takes one place', withFrontier((correct, wrap) => ({ compact: () => wrap(correct) }))],
];
