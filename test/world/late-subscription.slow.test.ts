/**
 * A standby deletes copies while it lacks the subscription, so its consumers never get them. Afterwards, nothing there tells those
 * messages from processed messages. So the old cluster must keep them until a person gives them up.
 */
import { expect, it } from 'vitest';
import { onModels } from './on-model.js';
import { stageOf, wait } from './scalable-stage.js';
import { ACTIVE } from './scalable-story.js';

const KEPT = 'may have messages that no consumer has processed on west';

type Stage = ReturnType<typeof stageOf>;

/** `east` has a backlog of 10 messages. `west` lacks the subscription, and has deleted most of their copies. */
function afterDeletion(title: string, script: (stage: Stage) => Promise<void>): void {
  it(title, { timeout: 120_000 }, () =>
    onModels({ east: {}, west: { entriesPerLedger: 3 } }, async (brokers) => {
      const stage = stageOf(brokers, { isPrepared: false });
      await stage.start({ subscriptions: [] });
      await stage.east.send(10, { seconds: 120 });
      await script(stage);
    }),
  );
}

afterDeletion(
  'after a failover to a standby without the subscription, only a person gives up the old backlog',
  async (stage) => {
    const { east, west, lose, declareStandby } = stage;
    await expect(lose(east)).rejects.toThrow('west has no subscription app');
    west.subscribe();
    expect(west.backlog()).toBeLessThan(10);
    await lose(east);
    await stage.restart(ACTIVE);
    await west.consume(10, () => wait(120));
    expect(east.backlog()).toBe(10);
    expect(stage.problems()).toMatchObject([{ cause: expect.stringContaining(KEPT) }]);
    await expect(declareStandby(east, false)).rejects.toThrow('without evidence that a consumer has processed them');
    expect(east.backlog()).toBe(10);
  },
);

afterDeletion('after a failover to a mirror that lacks messages, the old cluster keeps its backlog', async (stage) => {
  const { east, west, lose } = stage;
  await stage.restart(ACTIVE);
  await east.consume(0);
  await expect(lose(east)).rejects.toThrow('may skip about 8 entries on west');
  await lose(east, true);
  await west.consume(10, () => wait(120));
  expect([west.backlog(), east.backlog()]).toEqual([0, 10]);
  expect(stage.problems()).toMatchObject([{ code: 'syncingStopped', cause: expect.stringContaining(KEPT) }]);
});

afterDeletion('the remedy for a forgotten failover asks about a backlog that it keeps, and keeps it', async (stage) => {
  const { east, west, declareStandby } = stage;
  await stage.restart(ACTIVE);
  await west.consume(1, async () => {
    await expect(declareStandby(east, false)).rejects.toThrow('east would keep its backlog');
    await declareStandby(east, true);
    await wait(120);
  });
  expect(east.backlog()).toBe(10);
});
