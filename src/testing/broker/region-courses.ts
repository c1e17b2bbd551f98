/** The courses for a store with `keepsTags`: a consumer that moves among the clusters, and a cluster that is lost. */
import { seededRandom } from '../lossy-network.js';
import { type Chance, either, listOf, oneOf, someOf } from './chance.js';
import {
  anyTime,
  atOnce,
  calm,
  failInTurn,
  type Part,
  perhaps,
  plain,
  type Role,
  request,
  reshape,
  soon,
  stepsOf,
  strike,
  write,
  writeAll,
} from './course-parts.js';
import { type Action, CLUSTERS, FURTHER_TOPICS, type History, type Hook, KEYS, type Step } from './history.js';
import { LINK_FAULTS } from './simulated-link.js';

/** The share of the steps before which the moving consumer reads. */
const READS = { usual: 0.15, beforeDeletion: 0.8 };

const read: Chance<Action> = (random) => ({ type: 'readTopic', maxBatches: oneOf(undefined, 1, 3, 8)(random) });

/** A gap excuses missing messages, so the consumer most often reads all batches before they are deleted. */
export function withMovingConsumer(steps: readonly Step[], random: () => number): Step[] {
  return steps.flatMap((step): Step[] => {
    const { type, cluster, peer } = step;
    if (type === 'prune' || type === 'expire') {
      return random() < READS.beforeDeletion ? [{ type: 'readTopic', cluster, peer, pause: 'none' }, step] : [step];
    }
    if (random() >= READS.usual) return [step];
    return [{ ...read(random), cluster: oneOf(...CLUSTERS)(random), peer, pause: 'none' }, step];
  });
}

/** The source is lost. The destination lags, and the third cluster perhaps lags too, or lacks only a part of a write. */
const lag: Chance<Part[]> = (random) => [
  ['source', plain('cut'), atOnce],
  ['source', writeAll],
  ...someOf<Part>([
    ['source', reshape, soon],
    ['third', reshape, soon],
    ['destination', reshape, soon],
  ])(random),
  ['source', either(write, writeAll), oneOf('usual', 'usual', 'short')],
  ...perhaps(['source', writeAll, soon], random),
];

/** A step of `third` concerns its link to the destination. */
const DURING_THE_LOSS: readonly Part[] = [
  ['destination', write, anyTime],
  ['third', write, anyTime],
  ['destination', reshape, soon],
  ['third', reshape, soon],
  ['destination', plain('crash'), soon],
  ['third', plain('crash'), soon],
  ['third', strike(...LINK_FAULTS), atOnce],
  ['destination', failInTurn(request), atOnce],
];

/** No cluster deletes a batch, so each message that a survivor has must reach all clusters, and no gap may be named. */
export function lossHistoryOf(seed: number, lacking: readonly Hook[]): History {
  const random = seededRandom(seed);
  const reads = (on: Role): Part[] => (lacking.includes('reader') ? [] : [[on, read, atOnce]]);
  const inFurtherTopic: Part = ['source', oneOf({ type: 'writeTopic', topic: FURTHER_TOPICS[0], keys: KEYS })];
  const parts: Part[] = [
    ['source', reshape, atOnce],
    ['destination', reshape, atOnce],
    ['source', writeAll, atOnce],
    ['third', write, atOnce],
    calm,
    ...reads('destination'),
    ...lag(random),
    ...(lacking.includes('topics') ? [] : perhaps(inFurtherTopic, random)),
    ...reads(oneOf<Role>('source', 'third')(random)),
    ['source', plain('lose'), soon],
    ...reads('destination'),
    ...listOf(oneOf(...DURING_THE_LOSS), 1, 3)(random),
    ['third', plain('sendCopies'), atOnce],
    ...reads('destination'),
    ['source', plain('rebuild'), atOnce],
    ...reads('source'),
    ...perhaps(['source', plain('crash'), atOnce], random),
    ...perhaps(['source', reshape, atOnce], random),
    ['source', writeAll, atOnce],
  ];
  return { steps: stepsOf(parts, random) };
}
