/** What people do to the subscription of a scalable topic, while isthmus follows it between two simulated Pulsar clusters. */
import { describe, expect } from 'vitest';
import { supervisedCluster } from '../../src/pulsar/adapter/cluster/index.js';
import { DirectionRecords } from '../../src/pulsar/adapter/cluster/stored-direction.js';
import { TOPIC } from './plan/plain.js';
import { APP, type Site, wait } from './scalable-stage.js';
import { ACTIVE, REFUSAL, story } from './scalable-story.js';

describe('what the preparation of a failover reads from the standby', () => {
  /** Publishes 300 messages in a minute. The clock of the producer jumps by up to a day. */
  const publish = async (site: Site) => {
    for (let i = 0; i < 60; i++) await site.send(5, { seconds: 1, publishTimeMs: Date.now() + (i % 3) * 43_200_000 });
  };

  story(
    'only a first sample is read while only the active cluster has producers',
    ACTIVE,
    async ({ east, west, lose }) => {
      const reads = west.countReads();
      let sample = 0;
      await east.consume(1_000, async () => {
        await publish(east);
        sample = reads();
        await publish(east);
        await wait();
      });
      // The sample would show a restore. Its reader also gets the entries of the last second or two.
      expect(sample).toBeLessThanOrEqual(10);
      expect([reads(), west.backlog()]).toEqual([sample, 0]);
      await east.send(7);
      await lose(east);
      expect(west.backlog()).toBe(7);
    },
  );

  story('a message of the standby costs one read of the stretch before it', ACTIVE, async ({ east, west }) => {
    const reads = west.countReads();
    await east.consume(1_000, async () => {
      await publish(east);
      await west.send(1, { seconds: 0 });
      await publish(east);
      await publish(east);
      await wait();
    });
    expect(west.backlog()).toBe(0);
    expect(reads()).toBeGreaterThan(0);
    expect(reads()).toBeLessThan(250);
  });

  story(
    'a message that stays on the standby is not acknowledged with the copies around it',
    ACTIVE,
    async ({ east, west }) => {
      await east.consume(1_000, async () => {
        await publish(east);
        await west.send(1, { seconds: 0, replicateTo: ['west'] });
        await publish(east);
        await wait();
      });
      // `backlog` counts from the first unacknowledged message.
      expect(west.backlog()).toBe(301);
    },
  );

  story(
    'a copy that may be from an earlier topic is not acknowledged with the others',
    ACTIVE,
    async ({ east, west }) => {
      await east.consume(1_000, async () => {
        await east.send(1, { publishTimeMs: 1 });
        await east.send(4);
        await wait();
      });
      expect(west.backlog()).toBe(5);
    },
  );
});

story(
  'a failover to a mirror needs no confirmation, and its repetition does not undo a rewind',
  ACTIVE,
  async (stage) => {
    const { east, west, lose } = stage;
    await east.consume(10, () => wait(20));
    expect(west.backlog()).toBe(10);
    await lose(east);
    expect(west.backlog()).toBe(0);
    west.rewind();
    await wait();
    await expect(lose(east)).rejects.toThrow('10 messages');
    expect(west.backlog()).toBe(10);
  },
);

story('a failover to a standby that waits needs a confirmation', {}, async (stage) => {
  const { east, west, lose } = stage;
  await east.consume(10);
  await expect(lose(east)).rejects.toThrow('10 messages');
  expect(west.backlog()).toBe(10);
});

story('the refusal of a failover leaves no trace on a new standby', { isPrepared: false }, async (stage) => {
  const { east, west, lose } = stage;
  east.clear();
  await east.consume(0);
  await expect(lose(east)).rejects.toThrow('10 messages');
  await stage.restart(ACTIVE);
  await east.consume(0);
  expect(west.backlog()).toBe(0);
});

story(
  'the status names an unfinished switch as a cause of its trace, and a resync ends the wait',
  { isPrepared: false },
  async (stage) => {
    const { east, west } = stage;
    const lock = await supervisedCluster(west.connect('killed')).subscriptions?.(TOPIC).lock(APP);
    await lock?.ends();
    await lock?.close();
    await east.consume(10, () => wait(90));
    expect(stage.problems()).toMatchObject([{ cause: expect.stringContaining('an unfinished switch') }]);
    await stage.resync(east, { confirm: async () => true });
    await wait(60);
    expect([stage.problems(), west.backlog()]).toEqual([[], 0]);
  },
);

story('a record that is older than a stop needs a confirmation', ACTIVE, async (stage) => {
  const { east, west, lose } = stage;
  await east.consume(10, () => wait(20));
  await stage.stop();
  await stage.store({ active: 'east', used: ['east', 'west'] });
  await expect(lose(east)).rejects.toThrow('10 messages');
  expect(west.backlog()).toBe(10);
});

describe.each([{ subscriptions: [] }, {}, ACTIVE])('a planned switch with the settings %j', (settings) => {
  story(
    'swapped clusters need a confirmation, also after a dry run and a refusal',
    settings,
    async ({ east, west, switchFrom }) => {
      west.clear();
      expect(await switchFrom(west, { isDryRun: true })).toMatchObject({ withoutEvidence: 10 });
      for (const _ of [1, 2]) await expect(switchFrom(west)).rejects.toThrow(REFUSAL);
      expect(east.backlog()).toBe(10);
      await switchFrom(west, { yes: true });
      expect(east.backlog()).toBe(0);
    },
  );

  story(
    'consumers switch forth and back without a confirmation, and a repetition does not undo a rewind',
    settings,
    async ({ east, west, switchFrom }) => {
      await east.consume(4, () => wait(1));
      expect(await switchFrom(east)).toMatchObject({ remaining: 6 });
      await west.consume(6, () => wait(1));
      expect(await switchFrom(west)).toMatchObject({ remaining: 0 });
      east.rewind();
      await expect(switchFrom(west)).rejects.toThrow(REFUSAL);
    },
  );
});

story(
  'the status names the setting that a standby needs, and the setting lets it follow',
  { isPrepared: false },
  async (stage) => {
    const { east, west, lines } = stage;
    east.clear();
    await east.consume(0, async () => {
      await wait();
      const advice = { remedy: expect.stringContaining('set active to east') };
      expect(lines()).toMatchObject([{ from: 'east', repeats: 0, state: 'waiting', advice }]);
    });
    expect(west.backlog()).toBe(10);
    await stage.restart(ACTIVE);
    await east.send(1);
    await east.consume(1);
    expect(west.backlog()).toBe(0);
    expect(lines()).toMatchObject([{ from: 'east', state: 'mirror', failure: undefined }]);
  },
);

story('a look changes no role, and a mirror gets a cleared backlog', ACTIVE, async ({ east, west, lines }) => {
  await east.consume(1);
  await west.consume(0);
  expect(lines()).toMatchObject([{ from: 'east', state: 'mirror', failure: undefined }]);
  east.clear();
  await east.consume(0);
  expect(west.backlog()).toBe(0);
});

describe.each([{}, ACTIVE])('with the settings %j', (settings) => {
  story('regions that both consume miss nothing when each is deployed in turn', settings, async (stage) => {
    const { east, west, problems } = stage;
    await Promise.all([east.consume(10), west.consume(10)]);
    for (const [running, away] of [
      [east, west],
      [west, east],
    ] as const) {
      await stage.restart(settings);
      await east.send(10);
      await running.consume(10);
      expect(away.backlog()).toBe(10);
      await away.consume(10);
    }
    expect(problems()).toContainEqual(expect.objectContaining({ code: 'syncingStopped' }));
  });
});

story('a drill takes nothing from an application that restarts, and `resync` ends it', ACTIVE, async (stage) => {
  const { east, west, lines, problems, notices, resync } = stage;
  await east.consume(10);
  await east.send(8);
  await west.consume(8, async () => {
    await wait();
    await expect(resync(east)).rejects.toThrow('Stop them first');
  });
  await stage.restart(ACTIVE);
  await east.consume(3);
  expect([east.backlog(), west.backlog(), lines()]).toMatchObject([5, 0, [{ from: 'east', state: 'stopped' }]]);
  const command = ['resync', TOPIC, APP, '--from', 'east', '--to', 'west'];
  expect(problems()).toMatchObject([{ code: 'syncingStopped', command }]);
  await expect(resync(west)).rejects.toThrow('the active cluster of app is east');
  expect([await resync(east, { isDryRun: true }), west.backlog()]).toEqual([{ isApplied: false, lacking: 5 }, 0]);
  expect(await resync(east)).toEqual({ isApplied: true, lacking: 0 });
  expect(west.backlog()).toBe(8);
  await east.consume(5);
  expect([west.backlog(), lines(), problems()]).toMatchObject([0, [{ state: 'mirror' }], []]);
  expect(notices).toEqual(['the active cluster of the subscription app is now east']);
});

story('`resync` asks if no role is stored', {}, async ({ east, west, resync }) => {
  west.clear();
  expect([await resync(east), west.backlog()]).toMatchObject([{ isApplied: false, withoutEvidence: 0 }, 0]);
  expect([await resync(east, { confirm: async () => true }), west.backlog()]).toMatchObject([{ isApplied: true }, 10]);
});

story('a wrong setting takes nothing from a job that is between its runs', { active: 'west' }, async (stage) => {
  const { east, west, lines } = stage;
  west.clear();
  await west.consume(0);
  expect([east.backlog(), lines()]).toMatchObject([10, [{ from: 'west', state: 'waiting' }]]);
  await east.consume(1);
  await east.send(1);
  await west.consume(1);
  expect([east.backlog(), lines()]).toMatchObject([10, [{ from: 'west', state: 'stopped' }]]);
});

story('no file is stronger than a switch, whichever value it had before', ACTIVE, async (stage) => {
  const { east, west, lines } = stage;
  await east.consume(1);
  await stage.switchFrom(east);
  for (const active of ['west', 'east']) await stage.restart({ active });
  east.clear();
  await east.consume(0);
  const advice = { command: ['switch', TOPIC, APP, '--from', 'west', '--to', 'east'] };
  expect([west.backlog(), lines()]).toMatchObject([9, [{ from: 'west', state: 'mirror', advice }]]);
});

story('a switch after the consumers have moved makes the old cluster a mirror', ACTIVE, async (stage) => {
  const { east, west, lines, declareStandby } = stage;
  await east.consume(10);
  await east.send(9);
  await west.consume(9, async () => {
    await wait();
    const advice = { command: ['switch', TOPIC, APP, '--from', 'east', '--to', 'west'] };
    expect(lines()).toMatchObject([{ from: 'east', state: 'stopped', advice }]);
    await expect(declareStandby(east, false)).rejects.toThrow('nothing was changed. With --yes');
    expect(east.backlog()).toBe(9);
    await declareStandby(east, true);
    await wait();
  });
  expect([east.backlog(), lines()]).toMatchObject([0, [{ from: 'west', state: 'mirror' }]]);
});

story('a mirror of release 0.5.0 stays one', { subscriptions: [] }, async (stage) => {
  await stage.store({ declaredAtMs: 1, active: 'east', mirrors: ['west'], used: ['east'], setting: 'east' });
  await stage.restart(ACTIVE);
  stage.east.clear();
  await stage.east.consume(0);
  expect([stage.west.backlog(), stage.problems()]).toEqual([0, []]);
});

story('a standby that is no mirror becomes critical at 80 % of its quota', ACTIVE, async ({ west, problems }) => {
  const codesAt = async (share: number) => {
    west.setQuota(share);
    await wait();
    return problems()?.map(({ code }) => code);
  };
  expect(await codesAt(0.7)).not.toContain('standbyNearQuota');
  expect(await codesAt(0.9)).toContain('standbyNearQuota');
});

describe('a mirror that is no longer selected', () => {
  const place = { topic: TOPIC, from: 'east', to: 'west', subscription: APP };
  const remedy = expect.stringContaining(`-X DELETE "$ADMIN/admin/v2/scalable/${TOPIC}/subscriptions/${APP}"`);

  for (const subscriptions of [['*', `!${APP}`], []]) {
    story(`is reported until it is deleted, with subscriptions: [${subscriptions}]`, ACTIVE, async (stage) => {
      const { west, problems } = stage;
      await stage.east.consume(10);
      await stage.restart({ ...ACTIVE, subscriptions });
      await stage.east.send(10);
      await wait();
      expect(problems()).toMatchObject([{ code: 'mirrorNotSelected', place, remedy }]);
      west.setQuota(0.9);
      await wait();
      expect(problems()).toMatchObject([{ code: 'standbyNearQuota', place, remedy }, { code: 'mirrorNotSelected' }]);
      expect(west.backlog()).toBe(10);
      west.unsubscribe();
      await wait();
      expect(problems()).toEqual([]);
    });
  }

  story('is no problem while a second region consumes it, or if no direction leads to it', ACTIVE, async (stage) => {
    await stage.east.consume(10);
    await stage.restart({ subscriptions: [] });
    await wait();
    expect(stage.problems()).toMatchObject([{ code: 'mirrorNotSelected' }]);
    await stage.west.consume(0, async () => {
      await wait();
      expect(stage.problems()).toEqual([]);
    });
    await stage.restart({ subscriptions: [], directions: [['west', 'east']] });
    await wait();
    expect(stage.problems()).toEqual([]);
  });
});

story(
  'a subscription that only a switch has left is reported only near a quota',
  { subscriptions: [] },
  async (stage) => {
    await stage.switchFrom(stage.east);
    await wait();
    expect(stage.problems()).toEqual([]);
    stage.east.setQuota(0.9);
    await wait();
    expect(stage.problems()).toMatchObject([{ code: 'standbyNearQuota', place: { from: 'west', to: 'east' } }]);
  },
);

story(
  'a restart does not apply the setting again after a switch, and `end` removes the roles',
  ACTIVE,
  async (stage) => {
    const { east, west, lines } = stage;
    await stage.switchFrom(east);
    await stage.restart(ACTIVE);
    await west.consume(10);
    expect([east.backlog(), lines()]).toMatchObject([0, [{ from: 'west', failure: undefined }]]);
    await stage.stop();
    const clusters = new Map([east, west].map((site) => [site.name, site.connect('end')]));
    const stored = () =>
      Promise.all([...clusters.values()].map(async ({ state }) => (await state.loadRoles(TOPIC)).size));
    expect(await stored()).toEqual([1, 1]);
    await new DirectionRecords({
      topic: TOPIC,
      from: 'east',
      to: 'west',
      subscriptionPrefix: 'isthmus',
      clusters,
    }).remove();
    expect(await stored()).toEqual([0, 0]);
  },
);

story("the status says so if the standby's subscription has expired while isthmus was down", ACTIVE, async (stage) => {
  await stage.stop();
  stage.west.expireSubscriptions();
  await wait();
  await stage.start(ACTIVE);
  expect(stage.lines()).toMatchObject([{ from: 'east', failure: expect.stringContaining('may have expired') }]);
});

story('consumers that stay on the old cluster after a switch stop the syncing', {}, async (stage) => {
  const { east, west, lines } = stage;
  await stage.switchFrom(east);
  await east.consume(10);
  expect([west.backlog(), lines()]).toMatchObject([10, [{ from: 'west', state: 'stopped' }]]);
  await expect(stage.lose(east)).rejects.toThrow('10 messages');
});

story('a setting that is first applied after a switch does not make the new cluster a mirror', {}, async (stage) => {
  const { east, west } = stage;
  await stage.switchFrom(east);
  await stage.restart(ACTIVE);
  east.clear();
  await east.consume(0);
  expect(west.backlog()).toBe(10);
});

story(
  'the status shows what a failover would miss during a pause, and skip after a cleared backlog',
  { active: 'east' },
  async (stage) => {
    const { east, west, lines, direction, problems } = stage;
    await stage.resync(east, { confirm: async () => true });
    await wait(60);
    expect(lines()).toMatchObject([{ misses: 0, recoveryPointMs: 0, skips: 0 }]);
    direction()?.pause();
    await east.send(7);
    await wait(45);
    expect(lines()).toMatchObject([{ misses: 7, skips: 0, isEstimate: true }]);
    expect(lines()?.[0]?.recoveryPointMs).toBeGreaterThan(45_000);
    direction()?.resume();
    await wait(60);
    west.clear();
    await wait(90);
    expect(lines()).toMatchObject([{ misses: 0, skips: 17 }]);
    expect(problems()).toMatchObject([
      { code: 'failoverAtRisk', cause: expect.stringContaining('skip about 17 messages') },
    ]);
  },
);

story(
  'a pattern selects the subscription of the application, and none of isthmus',
  { ...ACTIVE, subscriptions: ['*'] },
  async ({ east, west, lines, problems, resync }) => {
    await resync(east, { confirm: async () => true });
    await east.consume(10);
    expect([west.backlog(), lines()?.map(({ subscription }) => subscription), problems()]).toEqual([0, [APP], []]);
  },
);

story(
  'a subscription that is neither listed nor excluded is a problem',
  { subscriptions: ['other-*'] },
  async (stage) => {
    const { problems } = stage;
    expect(problems()).toMatchObject([
      { code: 'subscriptionNotCovered', cause: `not covered: the subscription ${APP} of ${TOPIC}` },
    ]);
    await stage.restart({ subscriptions: ['*', `!${APP}`] });
    await wait();
    expect(problems()).toEqual([]);
  },
);

story(
  'consumers that return to the source of a one-way topic without a switch are reported, until that switch',
  { ...ACTIVE, directions: [['east', 'west']] },
  async ({ east, west, problems, switchFrom, declareStandby }) => {
    await east.consume(2);
    await switchFrom(east);
    await wait();
    expect(problems()).toMatchObject([{ code: 'failoverAtRisk', cause: expect.stringContaining('not synced') }]);
    await east.consume(8, async () => {
      await wait();
      expect(problems()).toMatchObject([
        { code: 'syncingStopped', command: ['switch', TOPIC, APP, '--from', 'west', '--to', 'east'] },
      ]);
      await declareStandby(west, true);
      await wait();
    });
    expect([problems(), east.backlog(), west.backlog()]).toEqual([[], 0, 0]);
  },
);
