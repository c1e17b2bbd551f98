/** What people do to a subscription on a storage while isthmus follows it. A storage has no clear, skip or expiry. */
import { expect, it } from 'vitest';
import { onModel } from '../../../world/on-model.js';
import { stageOf, wait } from './standby-stage.js';

/** The model of Pulsar only lends its virtual clock. */
const story = (title: string, script: () => Promise<void>) => it(title, () => onModel(script), 60_000);

story(
  'a standby becomes a mirror without a setting, and consumers that move without a switch stop the syncing',
  async () => {
    const { east, west, lines } = await stageOf();
    await east.consume();
    expect([await west.backlog(), lines()]).toMatchObject([0, [{ from: 'east', state: 'mirror', failure: undefined }]]);
    await east.send(1);
    await west.consume();
    expect([await east.backlog(), lines()]).toMatchObject([1, [{ from: 'east', state: 'stopped' }]]);
  },
);

for (const active of [undefined, 'east']) {
  story(`with active ${active}, regions that both consume miss nothing when each is deployed in turn`, async () => {
    const { east, west, loseEast } = await stageOf({ ...(active && { active }) });
    await Promise.all([east.consume(), west.consume()]);
    for (const [running, away] of [
      [west, east],
      [east, west],
    ] as const) {
      await east.send(1);
      await running.consume();
      expect(await away.backlog()).toBe(1);
      if (away === west) expect(await loseEast()).toMatchObject({ unconfirmed: 1 });
      await away.consume();
    }
  });
}

story('a drill takes nothing from an application that restarts, and a resync ends it', async () => {
  const { east, west, lines, resyncWest } = await stageOf({ active: 'east' });
  await east.consume();
  await east.send(1);
  await west.consume();
  expect(await east.backlog()).toBe(1);
  expect(await resyncWest()).toEqual({ isApplied: true, lacking: 0 });
  await wait();
  expect([await east.backlog(), await west.backlog(), lines()]).toMatchObject([1, 1, [{ state: 'mirror' }]]);
  await east.consume();
  expect(await west.backlog()).toBe(0);
});

story('a resync counts the entries that the standby has deleted after a drill', async () => {
  const { east, west, resyncWest } = await stageOf({ active: 'east' });
  await east.consume();
  await east.send(1);
  await west.consume().then(() => west.topic.prune());
  expect(await resyncWest()).toEqual({ isApplied: true, lacking: 1 });
});

story('consumers that acknowledge on a mirror while no follower runs stop the syncing', async () => {
  const { east, west, lines, start, stop } = await stageOf({ active: 'east' });
  await east.consume();
  await stop();
  await east.send(1);
  await west.consume();
  await start('east');
  expect(lines()).toMatchObject([{ from: 'east', state: 'stopped' }]);
});

story('a wrong setting takes nothing from a job that is between its runs', async () => {
  const { east, west, lines } = await stageOf({ late: 'west', active: 'west' });
  await west.look();
  expect([await east.backlog(), lines()]).toMatchObject([1, [{ from: 'west', state: 'waiting' }]]);
});

story('no setting is stronger than a switch, whichever value it had before', async () => {
  const { east, west, lines, start, switchToEast } = await stageOf({ active: 'west' });
  await west.consume();
  expect(await switchToEast()).toMatchObject({ isApplied: true });
  await east.rewind();
  for (const setting of ['east', 'west']) await start(setting);
  await west.look();
  expect([await east.backlog(), lines()]).toMatchObject([1, [{ from: 'east', state: 'mirror' }]]);
});

story('a mirror of release 0.5.0 stays one, although it had consumers before its switch', async () => {
  const { east, west, start, stop, store } = await stageOf();
  await stop();
  await west.consume();
  await store({ declaredAtMs: 1, active: 'east', mirrors: ['west'], used: [] });
  await start();
  await east.send(1);
  await east.consume();
  expect(await west.backlog()).toBe(0);
});

story(
  'a look at a standby that has deleted messages before it had the subscription leaves them on the primary',
  async () => {
    const { east, west } = await stageOf({ late: 'west' });
    await west.look();
    expect(await east.backlog()).toBe(1);
  },
);

story('a switch from such a standby needs a confirmation', async () => {
  const { east, switchToEast } = await stageOf({ late: 'west' });
  expect(await switchToEast()).toMatchObject({ isApplied: false, withoutEvidence: 10 });
  expect(await east.backlog()).toBe(1);
  expect(await switchToEast({ confirm: async (messages: number) => messages === 10 })).toMatchObject({
    isApplied: true,
  });
  expect(await east.backlog()).toBe(0);
});

story('a mirror gets the late start of the active cluster', async () => {
  const { east, west } = await stageOf({ late: 'east', active: 'east' });
  await east.send(1);
  await east.consume();
  expect(await west.backlog()).toBe(0);
});

story('neither a look at the standby, nor a consumer there, nor a switch undoes a rewind of the primary', async () => {
  const { east, west, lines, switchToEast } = await stageOf();
  await east.consume();
  await east.rewind();
  await west.look();
  expect(await east.backlog()).toBe(1);
  await east.send(1);
  await west.consume();
  expect(lines()).toMatchObject([{ from: 'east', state: 'stopped' }]);
  expect(await switchToEast()).toMatchObject({ isApplied: false, withoutEvidence: 11 });
  expect(await east.backlog()).toBe(2);
});
