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
