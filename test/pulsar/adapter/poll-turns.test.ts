import { expect, it } from 'vitest';
import { PollTurns } from '../../../src/pulsar/adapter/admin/index.js';
import { Loop, Process } from '../../world/machine/loop.js';
import { Network } from '../../world/machine/network.js';
import { withSimulatedNode } from '../../world/machine/replace-node.js';

it('only four polls run while a cluster is busy, and polls that hang hold up no others once it is calm', async () => {
  const loop = new Loop(1);
  const polls = new PollTurns(20_000);
  const clusters = [{ isBusy: false }, { isBusy: true }] as const;
  const ends: (() => void)[] = [];
  const poll = () => new Promise<void>((end) => ends.push(end));
  const process = new Process(loop, 'p1');
  const begunAfter = async (act: () => void) => {
    process.after(0, act);
    await loop.run(1_000);
    return ends.length;
  };
  await withSimulatedNode(new Network(loop, 1), async () => {
    const askAll = () => Array.from({ length: 20 }, () => polls.run(clusters, poll, new AbortController().signal));
    expect(await begunAfter(askAll)).toBe(4);
    expect(await begunAfter(() => ends[0]?.())).toBe(5);
    expect(await begunAfter(() => Object.assign(clusters[1], { isBusy: false }))).toBe(20);
  });
});

it('of a thousand polls, 200 begin at once, and 200 more in each interval', async () => {
  const loop = new Loop(1);
  const polls = new PollTurns(20_000);
  const clusters = [{ isBusy: false }] as const;
  let begun = 0;
  await withSimulatedNode(new Network(loop, 1), async () => {
    new Process(loop, 'p1').after(0, () => {
      for (let i = 0; i < 1_000; i++) void polls.run(clusters, async () => begun++, new AbortController().signal);
    });
    await loop.run(50);
    expect(begun).toBe(200);
    await loop.run(40_000);
    expect(begun).toBe(600);
  });
});
