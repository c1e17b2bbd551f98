/** The health of a direction whose source replaces its segments more often than their backlog is measured. */
import { createSupervisor } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { mergeSegments } from 'isthmus/core';
import { expect, it, onTestFinished } from 'vitest';
import { HandClock } from '../../../support/hand-clock.js';
import { brokerOn, numbered, upTo } from '../../../support/storage.js';

it.each([
  ['no problem begins', false, []],
  ['`lagUnknown` begins if the source reports no backlog', true, ['lagUnknown']],
])('with a split or a merge every four seconds, %s', async (_, fails, expected) => {
  const clock = new HandClock();
  const east = await brokerOn(memoryStorage(), { remotes: ['west'], clock, pollMs: 60_000 });
  const west = await brokerOn(memoryStorage(), { cluster: 'west', clock, pollMs: 60_000 });
  const topic = await east.createTopic('orders');
  await west.createTopic('orders');
  const backlog = () => Promise.reject(new Error('no statistics'));
  const failing = {
    ...east,
    openTopic: () => ({ ...topic, source: (to: string) => ({ ...topic.source(to), backlog }) }),
  };
  const supervisor = createSupervisor(
    { clusters: [fails ? failing : east, west], clock },
    { topics: { orders: { convergeLayouts: false, directions: [['east', 'west']] } } },
  );
  onTestFinished(() => void supervisor.stop());
  supervisor.start();
  const codes = new Set<string>();
  for (const round of upTo(20)) {
    const layout = await topic.loadLayout();
    const [left = 0, right] = layout.active.map(({ segmentId }) => segmentId);
    if (right === undefined) await topic.split(left);
    else
      await topic.layoutHost().store.commit(layout.epoch, mergeSegments(layout, left, right, { nowMs: clock.now() }));
    await topic.producer('app').send(numbered(round, 1));
    for (const _ of upTo(8)) {
      clock.advance(500);
      for (const _ of upTo(5)) await new Promise(setImmediate);
      for (const { code } of supervisor.health().problems) codes.add(code);
    }
  }
  expect([...codes]).toEqual(expected);
});
