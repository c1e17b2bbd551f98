/** The courses for a broker with several topics, which are created, deleted and created again. */
import { type Chance, either, listOf, oneOf, someOf } from './chance.js';
import { anyTime, atOnce, calm, type Part, perhaps, plain, request, soon, strike, write } from './course-parts.js';
import { type Action, FURTHER_TOPICS, type Hook, KEYS } from './history.js';
import { LINK_FAULTS } from './simulated-link.js';

function writeIn(topic: string): Chance<Action> {
  return (random) => ({ type: 'writeTopic', topic, keys: listOf(oneOf(...KEYS), 1, 3)(random) });
}

/** One request carries several topics, whose segments and producers have the same ids. Some of the topics are new. */
const severalTopics: Chance<Part[]> = (random) => [
  ...perhaps(['source', strike(...LINK_FAULTS), atOnce], random),
  ...FURTHER_TOPICS.map((topic): Part => ['source', writeIn(topic), atOnce]),
  ['source', write, anyTime],
  ['destination', writeIn(oneOf(...FURTHER_TOPICS)(random)), soon],
  ...perhaps(['source', plain('crash'), soon], random),
];

/** Retention deletes the batches of a further topic before their copy. */
const earlyDeletionInTopic: Chance<Part[]> = (random) => [
  calm,
  ['source', plain('cut'), atOnce],
  ['source', writeIn(oneOf(...FURTHER_TOPICS)(random)), soon],
  ['source', plain('consume'), atOnce],
  ['source', plain('expire'), atOnce],
  ['source', plain('crash')],
];

/** The clusters delete a topic one after the other. Copies of the old topic and of the new topic are on their way meanwhile. */
const topicDeletion: Chance<Part[]> = (random) => {
  const topic = oneOf(...FURTHER_TOPICS)(random);
  const deletion = oneOf<Action>({ type: 'deleteTopic', topic });
  return [
    calm,
    ...FURTHER_TOPICS.map((name): Part => ['destination', writeIn(name), atOnce]),
    ['source', writeIn(topic)],
    ['source', strike('delayRequest', 'timeOut', 'loseResponse'), atOnce],
    ['source', writeIn(topic), soon],
    ['destination', deletion, anyTime],
    ['destination', writeIn(topic), soon],
    ['source', either(writeIn(topic), plain('crash')), anyTime],
    ...perhaps(['third', deletion, soon], random),
    ['source', deletion, soon],
    ['source', writeIn(topic), soon],
  ];
};

/** A request with several topics names each failure in its response. */
const failureInResponse: Chance<Part[]> = (random) => [
  calm,
  ['destination', oneOf({ type: 'replayInTurn', request: request(random) }), atOnce],
  ['source', writeIn(oneOf(...FURTHER_TOPICS)(random))],
];

export function topicCourses(lacking: readonly Hook[], random: () => number): Part[][] {
  if (lacking.includes('topics')) return [];
  const deletions = lacking.includes('deleteTopic') ? [] : listOf(topicDeletion, 0, 2)(random);
  const retention = lacking.includes('expire') ? [] : someOf([earlyDeletionInTopic(random)])(random);
  const failures = lacking.includes('intercept') ? [] : [failureInResponse(random)];
  return [severalTopics(random), ...failures, ...deletions, ...retention];
}
