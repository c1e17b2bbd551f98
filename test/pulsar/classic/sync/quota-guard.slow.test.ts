/** What the guard of a standby's quota may give up, what it reports, and which mirrors it watches. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { PulsarFollowedTopic } from '../../../../src/pulsar/adapter/classic/index.js';
import { StateMirrors } from '../../../../src/pulsar/adapter/state/mirrors.js';
import { Quotas } from '../../../world/broker/quotas.js';
import { routeBetween } from '../../../world/broker/replication.js';
import { failRequests } from '../../../world/stories/command-line.js';
import { onStage, TOPIC } from '../stage.js';
import { has, Scene, SYNCED, selecting, story } from './guard-scene.js';
import { wait } from './standby-stage.js';

afterEach(() => void vi.restoreAllMocks());

describe('the guard', () => {
  story('gives up nothing in a partition that is far from the quota', { partitions: 2 }, async (scene) => {
    await scene.orphan(20, 4);
    await wait(20);
    scene.limit(0.85);
    await wait(20);
    expect(scene.standby.open).toHaveLength(15 + 4);
  });

  story('ignores the backlog of another subscription whose name has the same beginning', {}, async (scene) => {
    scene.stage.topic('b').subscribe('billing-report', 'earliest');
    await scene.stage.write('a', 20);
    scene.active.consume();
    await wait(15);
    await scene.orphan(4);
    scene.limit(0.85);
    await wait(30);
    expect(scene.standby.open).toHaveLength(4);
  });

  story('gives up nothing, and reports no loss, if a consumer has come during its search', {}, async (scene) => {
    const { addGivenUp } = StateMirrors.prototype;
    const counting = vi.spyOn(StateMirrors.prototype, 'addGivenUp');
    counting.mockImplementationOnce(async function (this: StateMirrors, change) {
      const takeBack = await addGivenUp.call(this, change);
      scene.standby.connect();
      // The consumer leaves after the next statistics, so its connection alone does not protect it.
      const { acknowledge } = PulsarFollowedTopic.prototype;
      vi.spyOn(PulsarFollowedTopic.prototype, 'acknowledge').mockImplementation(function (
        this: PulsarFollowedTopic,
        ...all
      ) {
        scene.standby.disconnect();
        return acknowledge.apply(this, all);
      });
      return takeBack;
    });
    await scene.orphan(20);
    scene.limit(0.85);
    await wait(40);
    expect(counting).toHaveBeenCalled();
    expect([scene.standby.open.length, scene.codes]).toEqual([20, ['standbyNearQuota']]);
  });

  for (const [when, isApplied, open] of [
    ['after', true, 15],
    ['before', false, 20],
  ] as const) {
    story(
      `counts and logs exactly what is gone if an acknowledgement fails ${when} it takes effect`,
      {},
      async (scene) => {
        const { acknowledge } = PulsarFollowedTopic.prototype;
        await scene.orphan(20);
        await wait(20);
        vi.spyOn(PulsarFollowedTopic.prototype, 'acknowledge').mockImplementation(async function (
          this: PulsarFollowedTopic,
          ...all
        ) {
          if (isApplied) await acknowledge.apply(this, all);
          throw new Error('the connection has ended');
        });
        scene.limit(0.85);
        await wait(42);
        const counted = scene.status.problems?.filter(({ code }) => code === 'messagesGivenUp');
        expect(counted).toMatchObject(isApplied ? [{ cause: has('given up 5 entries') }] : []);
        expect([scene.standby.open.length, scene.loggedAsGivenUp]).toEqual([open, 20 - open]);
      },
    );
  }

  story('does not count the processed entries of a synced mirror whose rounds fail', {}, async (scene) => {
    const { acknowledge } = PulsarFollowedTopic.prototype;
    vi.spyOn(PulsarFollowedTopic.prototype, 'acknowledge').mockImplementation(async function (
      this: PulsarFollowedTopic,
      name,
      partition,
      given,
      way,
    ) {
      const all = [...given];
      // Only the guard acknowledges cumulatively here.
      if (all.some(({ entries }) => entries.length > 0)) throw new Error('the connection has ended');
      await acknowledge.call(this, name, partition, all, way);
    });
    scene.standby.publish('own', 4);
    await scene.stage.write('a', 16);
    scene.active.consume();
    await wait(20);
    expect(scene.standby.open).toHaveLength(20);
    scene.limit(5);
    await wait(30);
    expect([scene.standby.open.length, scene.loggedAsGivenUp]).toEqual([0, 4]);
  });

  story('leaves a quota that only evicts to the broker', {}, async (scene) => {
    await scene.orphan(20);
    scene.limit(0.85, 'consumer_backlog_eviction');
    await wait(40);
    expect([scene.standby.open.length, scene.codes]).toEqual([20, ['standbyNearQuota']]);
  });

  story(
    'keeps the messages that an unknown cluster may still deliver',
    { names: ['a', 'b', 'c'], senders: ['a', 'c'] },
    async (scene) => {
      const { stage } = scene;
      routeBetween(stage.network, 'c', 'a').block();
      await stage.write('c', 20);
      scene.limit(0.85);
      await wait(40);
      expect([scene.standby.open.length, scene.codes]).toEqual([20, ['standbyNearQuota']]);
      expect((await stage.call('check', SYNCED, { c: '' })).said.join()).toContain('also replicates it with c');
    },
  );

  story(
    'gives up the messages of the standby that lie directly before a backlog of the consumers',
    {},
    async (scene) => {
      scene.standby.publish('own', 4);
      scene.active.publish('owed', 16);
      await wait(2);
      scene.limit(0.99);
      await wait(40);
      expect(scene.standby.open).toEqual(scene.active.open);
    },
  );

  story('reports what it has given up until an operator accepts that, also after a restart', {}, async (scene) => {
    await scene.orphan(20);
    await wait(20);
    scene.limit(0.85);
    await wait(20);
    scene.stage.topic('b').unsubscribe('billing');
    await scene.restart({ topics: {} });
    const line = `accept-loss ${TOPIC} --cluster a --to b`;
    const loss = {
      code: 'messagesGivenUp',
      severity: 'critical',
      cause: has('given up 5 entries'),
      command: line.split(' '),
    };
    expect(await scene.isthmus(`${line} --dry-run`)).toEqual([0, has('would accept')]);
    expect(scene.status.problems).toMatchObject([loss]);
    expect(await scene.isthmus(line)).toEqual([0, has('given up 5 entries')]);
    expect(scene.codes).toEqual([]);
  });
});

describe('a quota whose policy the role may not read', () => {
  const hidePolicies = ({ stage }: Scene) =>
    failRequests(stage.broker('b'), (path) => /namespaces\/geo\/shop$|backlogQuota/.test(path), 403);

  story('takes no message from a mirror, and the alert says that it may block', {}, async (scene) => {
    hidePolicies(scene);
    await scene.orphan(20);
    scene.limit(0.85, 'consumer_backlog_eviction');
    await wait(200);
    expect([scene.standby.open.length, scene.codes]).toEqual([20, ['standbyNearQuota']]);
    expect(scene.status.problems?.[0]?.cause).toContain('may block');
  });

  story('is only a warning for a consumer that rests', {}, async (scene) => {
    hidePolicies(scene);
    await scene.stage.write('a', 20);
    scene.limit(0.85, 'consumer_backlog_eviction');
    await wait(90);
    expect(scene.status.problems).toMatchObject([{ severity: 'warning', cause: has('may block') }]);
  });

  story(
    'is relieved once it has visibly held the replicator for longer than a check of the broker',
    {},
    async (scene) => {
      hidePolicies(scene);
      await scene.orphan(20);
      await wait(20);
      scene.limit(1.1);
      await scene.stage.write('a', 1);
      await wait(70);
      expect([scene.standby.open.length >= 20, scene.codes]).toEqual([
        true,
        expect.arrayContaining(['standbyNearQuota']),
      ]);
      await wait(150);
      expect([scene.stage.topic('b').isOverQuota, scene.codes]).toEqual([
        false,
        expect.arrayContaining(['messagesGivenUp']),
      ]);
    },
  );

  story('is not taken for a blocking one while it is full and the replicator is connected', {}, async (scene) => {
    hidePolicies(scene);
    await scene.orphan(20);
    vi.spyOn(Quotas.prototype, 'apply').mockImplementation(() => undefined);
    scene.limit(1.1, 'consumer_backlog_eviction');
    await wait(240);
    expect([scene.standby.open.length, scene.codes]).toEqual([20, ['standbyNearQuota']]);
  });
});

story('a mirror that moves is critical before it is near its quota, and gives up nothing', {}, async (scene) => {
  const { active, standby, stage } = scene;
  const limitSize = 12_000;
  standby.setPolicies({ backlogQuota: { limitSize, limitTime: -1, policy: 'producer_exception' } });
  const used = () => stage.topic('b').quotas.backlogBytes / limitSize;
  active.connect();
  for (let step = 100; used() < 0.7; step++, await wait(2)) {
    active.publish(`m${step}-`, 3);
    active.consume(...active.open.slice(1));
    if (used() < 0.4) expect(scene.codes).toEqual([]);
  }
  expect(scene.status.problems).toMatchObject([{ code: 'standbyNearQuota', remedy: has('catch up') }]);
  await wait(30);
  expect(standby.open).toEqual(active.open);
  expect(scene.status.topics[0]?.subscriptions[0]?.backlog).toBe(active.open.length);
  expect(await scene.isthmus('check')).toEqual([0, has('on b blocks producers at 12,000 bytes, and a has no limit')]);
  active.consume();
  await wait(30);
  expect(scene.codes).toEqual([]);
});

describe('a mirror that is no longer selected', () => {
  const FILES = { 'is excluded': selecting('*', '!billing'), 'has left the file with its topic': { topics: {} } };
  for (const [how, file] of Object.entries(FILES)) {
    story(`is reported, blocks nothing, and goes with the named command, if it ${how}`, {}, async (scene) => {
      const { active, standby } = scene;
      await scene.restart(file);
      active.publish('done', 16);
      active.consume();
      active.publish('owed', 4);
      await wait(20);
      expect(scene.status.problems).toMatchObject([{ code: 'mirrorNotSelected', command: ['end', TOPIC] }]);
      expect(standby.open).toHaveLength(20);
      scene.limit(2);
      await wait(20);
      expect(scene.stage.topic('b').isOverQuota).toBe(false);
      expect(standby.open).toEqual(expect.arrayContaining(active.open));
      expect(scene.status.problems?.[0]).toMatchObject({
        code: 'messagesGivenUp',
        cause: has(`given up ${20 - standby.open.length} entries that consumers on a have processed`),
      });
      expect(scene.loggedAsGivenUp).toBe(20 - standby.open.length);
      expect(await scene.isthmus(`accept-loss ${TOPIC}`)).toEqual([0, has('accepted')]);
      if ('classicTopics' in file) expect(await scene.isthmus('check')).toEqual([0, has(`isthmus end ${TOPIC}`)]);
      expect(await scene.isthmus(`end ${TOPIC}`)).toEqual([0, has('removed the unused mirror')]);
      await wait(30);
      expect([standby.subscriptions, scene.codes]).toEqual([[], []]);
    });
  }

  story('blocks nothing after its service is retired, and reports what it gives up', {}, async (scene) => {
    await scene.orphan(20);
    await scene.restart(selecting('shipping'));
    scene.limit(0.85);
    await wait(40);
    expect(scene.standby.open).toHaveLength(15);
    expect(scene.codes).toEqual(expect.arrayContaining(['mirrorNotSelected', 'messagesGivenUp']));
  });

  story('is no problem once a second region consumes it, and keeps its backlog near the quota', {}, async (scene) => {
    await scene.restart(selecting());
    await scene.stage.write('a', 1);
    scene.standby.consume();
    await scene.stage.write('a', 20);
    scene.active.consume();
    await wait(20);
    expect(scene.codes).toEqual([]);
    scene.limit(0.85);
    await wait(20);
    expect([scene.standby.open.length, scene.codes]).toEqual([20, ['standbyNearQuota']]);
  });

  it('is found without a record, as an earlier release leaves it, and has no removing command if isthmus has not created it', () =>
    onStage({ senders: ['a', 'b'] }, async (stage) => {
      const scene = new Scene(stage);
      scene.active.subscribe();
      expect((await stage.call(`switch ${TOPIC} billing --from a --to b`)).code).toBe(0);
      await scene.restart({ classicTopics: { [TOPIC]: {} } });
      await wait(15);
      expect(scene.status.problems).toMatchObject([{ code: 'mirrorNotSelected', remedy: has('remove it on a with') }]);
    }));
});
