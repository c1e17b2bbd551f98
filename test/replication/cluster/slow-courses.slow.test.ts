/** Backlogs of large batches for a peer whose commits are slow by turns, over a link that delays, loses and repeats requests. */
import { expect, it } from 'vitest';
import { type ClusterRequest, createLayout } from '../../../src/replication/index.js';
import { cases } from '../../support/cases.js';
import { Dice } from './courses/dice.js';
import { newStage } from './stage.js';

const COUNT = 300;
const FAULTS_MS = 120_000;
const SEEDS = Array.from({ length: cases(20) }, (_, index) => index + 1);

it.each(SEEDS)('course %i stores each batch once and in order, and reports no restore', async (seed) => {
  const dice = new Dice(seed);
  const { east, west, time, pass } = newStage(['east', 'west']);
  const topics = Array.from({ length: 1 + dice.below(4) }, (_, index) => `topic-${index}`);
  const segments = 1 + dice.below(8);
  for (const name of topics) {
    for (const cluster of [east, west]) cluster.create(name, createLayout({ segments, buckets: 1, nowMs: 1 }));
  }
  const mostBytes = 1 + dice.below(200_000);
  for (let i = 0; i < COUNT; i++) {
    east.produce(dice.pick(topics) as string, `${i}`.padEnd(dice.below(mostBytes)), dice.below(segments));
  }

  const calmFromMs = time.nowMs + FAULTS_MS;
  const happens = (oneIn: number) => time.nowMs < calmFromMs && dice.oneIn(oneIn);
  const [slowness, faultiness, mostCommitMs] = [1 + dice.below(4), 5 + dice.below(100), 1_000 + dice.below(9_000)];
  west.store.before = (call) => call === 'commit' && happens(slowness) && time.wait(dice.below(mostCommitMs));
  const route = east.to('west');
  route.delayMs = dice.below(60);
  async function send(request: ClusterRequest<string>) {
    if (happens(faultiness)) await (dice.oneIn(2) ? time.wait(dice.below(6_000)) : new Promise(() => {}));
    if (happens(faultiness)) void time.wait(dice.below(6_000)).then(() => route.send(request));
    const response = await route.send(request);
    if (happens(faultiness)) await time.wait(dice.below(6_000));
    if (happens(faultiness)) throw new Error('reset');
    return response;
  }
  west.start({}, {});
  east.start({}, { west: { send } });

  const numbersOf = ({ store }: typeof east) =>
    topics.flatMap((name) => Array.from({ length: segments }, (_, id) => store.data(name, id).map(Number)));
  while (numbersOf(west).flat().length < COUNT && time.nowMs < calmFromMs + 60_000) await pass(2_000);
  await pass(15_000);
  expect(numbersOf(west)).toEqual(numbersOf(east));
  expect(east.codes().filter((code) => code !== 'callFailed' && code !== 'unreachable')).toEqual([]);
});
