/**
 * No use of the standby of a scalable topic takes messages from the primary, and a quota takes none from a mirror. The heavy file
 * beside this one has the other stories.
 */
import { describe, expect, it } from 'vitest';
import { onModels } from './on-model.js';
import { TOPIC } from './plan/plain.js';
import { APP, stageOf, wait } from './scalable-stage.js';
import { ACTIVE, REFUSAL, story } from './scalable-story.js';

describe.each([{}, ACTIVE])('with the settings %j', (settings) => {
  story(
    'a look at a standby that starts at the end takes no message from the primary, nor does a swapped failover',
    settings,
    async ({ east, west, lose }) => {
      west.clear();
      await west.consume(0);
      expect(east.backlog()).toBe(10);
      await expect(lose(west)).rejects.toThrow(REFUSAL);
      expect(east.backlog()).toBe(10);
      await lose(west, true);
      expect(east.backlog()).toBe(0);
    },
  );

  for (const drop of ['clear', 'skip', 'expire'] as const) {
    story(
      `the primary keeps the messages that a standby with a console consumer drops by "${drop}"`,
      settings,
      async ({ east, west, switchFrom }) => {
        await east.consume(10);
        await east.send(10);
        await west.consume(1, () =>
          wait(15)
            .then(west[drop])
            .then(() => wait()),
        );
        expect(east.backlog()).toBe(10);
        await expect(switchFrom(west)).rejects.toThrow(REFUSAL);
      },
    );
  }

  story(
    "isthmus's own acknowledgements on the standby do not undo a rewind of the primary",
    settings,
    async ({ east, west }) => {
      await east.consume(10);
      east.rewind();
      await west.consume(0);
      expect(east.backlog()).toBe(10);
    },
  );

  story(
    "an expiry of subscriptions spares the standby's while the consumers acknowledge nothing",
    settings,
    async ({ east, west }) => {
      west.expireSubscriptions();
      await east.consume(0, () => wait(150));
      expect(west.backlog()).toBe(10);
    },
  );
});

it('a subscription that isthmus has created becomes a mirror, although another writer overwrites its first roles', () =>
  onModels({ east: {}, west: {} }, async (brokers) => {
    const stage = stageOf(brokers, { isPrepared: false });
    const { east, west, lines } = stage;
    const started = stage.start(ACTIVE);
    while (lines()?.[0]?.state !== 'mirror' || west.backlog() === undefined) await wait(0.01);
    await wait(0.1);
    // The follower of a third cluster has read the roles before they were stored.
    await stage.store({});
    await started;
    await east.send(10);
    await east.consume(10);
    await wait();
    expect([lines()?.[0]?.state, west.backlog()]).toEqual(['mirror', 0]);
  }));

it('a subscription that isthmus has created becomes a mirror, although the process stops right after the creation', () =>
  onModels({ east: {}, west: {} }, async (brokers) => {
    const stage = stageOf(brokers, { isPrepared: false });
    const { east, west, lines } = stage;
    const started = stage.start(ACTIVE);
    while (west.backlog() === undefined) await wait(0.001);
    await stage.stop();
    await started;
    await stage.start(ACTIVE);
    await east.send(10);
    await east.consume(10);
    await wait();
    expect([lines()?.[0]?.state, west.backlog()]).toEqual(['mirror', 0]);
  }));

describe('a subscription that the standby has already', () => {
  story(
    'needs a confirmation for a switch with swapped clusters after a drill',
    { ...ACTIVE, isPrepared: true },
    async ({ east, west, switchFrom }) => {
      await west.consume(10);
      await expect(switchFrom(west)).rejects.toThrow(REFUSAL);
      expect(east.backlog()).toBe(10);
      await switchFrom(west, { yes: true });
      expect(east.backlog()).toBe(0);
    },
  );

  story('keeps the backlog of an idle job until a resync', { ...ACTIVE, isPrepared: true }, async (stage) => {
    const { east, west, problems } = stage;
    await east.consume(10);
    const command = ['resync', TOPIC, APP, '--from', 'east', '--to', 'west'];
    expect([west.backlog(), problems()]).toMatchObject([10, [{ code: 'failoverAtRisk', command }]]);
    await stage.resync(east, { confirm: async () => true });
    await east.consume(0);
    expect([west.backlog(), problems()]).toEqual([0, []]);
  });
});

describe('a subscription that the standby lacks', () => {
  story('is created, and needs no setting to become a mirror', { isPrepared: false }, async (stage) => {
    const { east, west, problems } = stage;
    expect(west.backlog()).toBe(10);
    await stage.restart({});
    await east.consume(10);
    expect([west.backlog(), problems()]).toEqual([0, []]);
  });

  story('is reported if it is deselected before it has become a mirror', { isPrepared: false }, async (stage) => {
    await stage.restart({ subscriptions: [] });
    await wait();
    expect(stage.problems()).toMatchObject([{ code: 'mirrorNotSelected', place: { from: 'east', to: 'west' } }]);
  });

  story('is not created while the retained messages would fill a quota that blocks', ACTIVE, async (stage) => {
    const { west, problems } = stage;
    west.setQuota(0.9);
    await wait(30);
    west.unsubscribe();
    await wait();
    expect(west.backlog()).toBeUndefined();
    expect(problems()?.map(({ cause }) => cause)).toContainEqual(expect.stringContaining('could fill a backlog quota'));
    west.removeQuota();
    await wait(45);
    expect(west.backlog()).toBe(10);
  });
});

it('the subscription of a topic that isthmus has created becomes a mirror without a command', { timeout: 60_000 }, () =>
  onModels({ east: {}, west: {} }, async (brokers) => {
    const stage = stageOf(brokers, { lacksTopic: true });
    await stage.start({ ...ACTIVE, createTopics: true, copyAttributes: true });
    await stage.east.send(10);
    await stage.east.consume(10);
    expect([stage.west.backlog(), stage.lines(), stage.problems()]).toMatchObject([0, [{ state: 'mirror' }], []]);
  }),
);

describe('after a rewind of the active subscription', () => {
  const SKIP = /may skip about 10 entries on west .* Nothing was changed/;

  story('a switch refuses, and a failover asks, also if the consumers have stopped', ACTIVE, async (stage) => {
    const { east, west, lose, switchFrom } = stage;
    await east.consume(10);
    await wait();
    east.rewind();
    await wait(45);
    await expect(switchFrom(east)).rejects.toThrow('10 messages that app');
    await expect(lose(east)).rejects.toThrow(SKIP);
    await lose(east, true);
    west.rewind();
    expect(west.backlog()).toBe(10);
  });

  story('messages that only the standby has hide it neither from a failover nor from resync', ACTIVE, async (stage) => {
    const { east, west, lose } = stage;
    await east.consume(10, async () => {
      await wait(45);
      await west.send(20, { replicateTo: ['west'] });
      east.rewind();
      await wait(15);
      await expect(lose(east)).rejects.toThrow(SKIP);
      await stage.resync(east);
      await wait(45);
    });
    await lose(east);
    expect(west.backlog()).toBe(30);
  });
});

story('a mirror becomes critical at 80 % of a quota that blocks, and gives up nothing', ACTIVE, async (stage) => {
  const { east, west, lines, problems } = stage;
  const codesAt = async (share: number, policy?: string) => {
    west.setQuota(share, policy);
    await wait();
    return problems()?.map(({ code }) => code);
  };
  await east.consume(10);
  await east.send(8);
  expect(await codesAt(0.7)).toEqual([]);
  expect(await codesAt(0.9, 'consumer_backlog_eviction')).toEqual([]);
  expect(await codesAt(0.9)).toEqual(['standbyNearQuota']);
  expect([lines()?.[0]?.state, west.backlog()]).toEqual(['mirror', 8]);
  await east.consume(8);
  await wait();
  expect(problems()).toEqual([]);
});
