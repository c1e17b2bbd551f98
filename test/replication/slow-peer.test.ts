import { expect, it } from 'vitest';
import { newStage } from './stage.js';

it.each([2_500, 4_000])('two senders keep up with a topic whose commits take %i ms on the peer', async (commitMs) => {
  const { east, west, north, time, pass } = newStage(['east', 'west', 'north']);
  for (const sender of [east, west]) {
    sender.create('orders');
    sender.to('north').delayMs = 5;
    sender.start({}, { north: sender.peer('north') });
  }
  await pass(1_000);
  north.store.before = (call) => call === 'commit' && time.wait(commitMs);
  for (let i = 0; i < 600; i++) {
    for (const sender of [east, west]) sender.produce('orders', `${sender.name} ${i}`);
    await pass(200);
  }
  for (const sender of [east, west]) {
    const copies = north.store.data('orders').filter((data) => data.startsWith(sender.name));
    expect(copies.length).toBeGreaterThan(350);
    expect(copies).toEqual(sender.store.data('orders').slice(0, copies.length));
    expect(sender.codes()).not.toContain('blocked');
  }
});

it('a peer whose store has become slow gets fewer jobs in a request, and more again afterwards', async () => {
  const { east, west, time, pass } = newStage(['east', 'west']);
  const topics = Array.from({ length: 100 }, (_, i) => `topic-${i}`);
  for (const topic of topics) east.create(topic);
  east.start();
  for (const topic of topics) east.produce(topic, 'a');
  await pass(10_000);
  let mostJobs = 0;
  east.to('west').before = ({ header }) => {
    mostJobs = Math.max(mostJobs, header.match(/"kind"/g)?.length ?? 0);
  };
  async function mostJobsAfterAWhile(): Promise<number> {
    await pass(15_000);
    mostJobs = 0;
    await pass(10_000);
    return mostJobs;
  }

  west.store.before = () => time.wait(200);
  expect(await mostJobsAfterAWhile()).toBeLessThan(40);
  west.store.before = undefined;
  expect(await mostJobsAfterAWhile()).toBeGreaterThan(80);
});

it('polls wait for each other on a slow store', async () => {
  const { east, time, pass } = newStage(['east', 'west']);
  for (let i = 0; i < 50; i++) east.store.create(`topic-${i}`);
  east.start();
  await pass(10_000);
  let calls = 0;
  east.store.before = () => {
    calls++;
    return time.wait(200);
  };
  await pass(10_000);
  expect(calls).toBeGreaterThan(50);
  expect(calls).toBeLessThan(300);
});
