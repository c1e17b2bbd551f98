/** What `check` says about classic topics, and what `check` and `cutover` do about the parts that they cannot cover. */
import { createSupervisor } from 'isthmus';
import { describe, expect, it } from 'vitest';
import { defaultCodecs } from '../../../../../src/platform/index.js';
import { supervisedCluster } from '../../../../../src/pulsar/adapter/cluster/index.js';
import { topicRequests } from '../../../../../src/pulsar/adapter/index.js';
import type { Broker } from '../../../../world/broker/broker.js';
import type { Policies } from '../../../../world/broker/disk.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from '../../../classic/stage.js';

const ALL = `${NAMESPACE}/*`;
const EVENTS = `${NAMESPACE}/events`;
const FOLLOWED = { subscriptions: ['billing'], active: 'a' };
/** Every first check has this advice. */
const USUAL = /the state namespace|fails over by itself/;

async function checked(stage: Stage, more: object, line = 'check', as = {}) {
  const { code, said } = await stage.call(line, more, as);
  const findings = said.filter((one) => /^(fault|advice):/.test(one) && !USUAL.test(one));
  return { code, said, findings: findings.map((one) => one.split('\n')[0]) };
}

function classic(stage: Stage, settings: object = FOLLOWED, as = {}) {
  stage.topic('a').subscribe('billing', 'earliest');
  return checked(stage, { classicTopics: { [TOPIC]: settings } }, 'check', as);
}

const outcome = (code: number, ...findings: RegExp[]) => ({
  code,
  findings: findings.map((one) => expect.stringMatching(one)),
});

function createScalable(stage: Stage): void {
  for (const { controller, disk } of Object.values(stage.brokers)) {
    controller.create(EVENTS, 1);
    controller.subscribe(EVENTS, disk.scalables.get(EVENTS) ?? expect.unreachable(), 'billing', 'QUEUE');
  }
}

async function runFor(stage: Stage, settings: object): Promise<void> {
  const clusters = ['a', 'b'].map((name) => supervisedCluster(stage.connect(name)));
  const supervisor = createSupervisor({ clusters }, { topics: {}, ...settings, codecs: await defaultCodecs() });
  await supervisor.start();
  await pass(30_000);
  await supervisor.stop();
}

function fail(broker: Broker, path: string): void {
  broker.failingPaths.add(`/admin/v2/${path}`);
}

describe('check of a classic topic', () => {
  it('has no finding for a healthy one-way setup, and counts the topic', () =>
    onStage({ partitions: 2 }, async (stage) => {
      const result = await classic(stage, { ...FOLLOWED, audit: true });
      expect(result).toMatchObject(outcome(0));
      expect(result.said).toContain('checked 1 of 1 topic');
    }));

  it.each<[Policies, number, ...RegExp[]]>([
    [
      { subscriptionTypesEnabled: ['Shared'] },
      1,
      /Enabled is Shared on b/,
      /on cluster b: exclusive subscriptions are disabled/,
    ],
    [
      { autoSubscriptionCreation: { allowAutoSubscriptionCreation: false } },
      1,
      /Creation: false on b/,
      /may not create subscriptions/,
    ],
    [{ maxConsumersPerTopic: 2 }, 1, /is 2 on b/, /maxConsumersPerTopic is 2, and isthmus needs 3/],
    [{ maxConsumersPerTopic: 3 }, 0, /is 3 on b/, /maxConsumersPerTopic is 3, and isthmus/],
    [{ subscriptionExpirationTime: 5 }, 0, /unused subscriptions expire after 5 min/],
    [{ messageTTL: 60 }, 0, /messageTTL on b is 60, and on a 0, so b deletes messages/],
  ])('names the policy %j of the standby, and exits with %i', (policies, code, ...texts) =>
    onStage({}, async (stage) => {
      stage.setPolicies('b', policies);
      expect(await classic(stage, { ...FOLLOWED, audit: true })).toMatchObject(outcome(code, ...texts));
    }),
  );

  it.each<[readonly string[], ...RegExp[]]>([
    [[], /no audit, and no retention on a and b, so verify cannot tell/],
    [['a'], /no audit, and no retention on b, so/],
    [['a', 'b']],
  ])('says what verifying needs if only %j have a retention, and exits with 0', (retaining, ...texts) =>
    onStage({ retaining }, async (stage) => {
      const result = await checked(stage, {}, `check ${TOPIC}`);
      expect(result).toMatchObject(outcome(0, ...texts));
      expect(result.said.at(-1)?.includes('but deleted messages cannot be compared')).toBe(texts.length > 0);
      const audited = await checked(stage, { classicTopics: { [TOPIC]: { audit: true } } });
      expect([audited.code, audited.said.join()]).toEqual([0, expect.not.stringContaining('verify cannot tell')]);
    }),
  );

  it("takes a topic's own retention before that of its namespace", () =>
    onStage({ retaining: ['a'], settings: { hasTopicPolicies: true } }, async (stage) => {
      const retention = (limit: number) => ({ retention: { retentionTimeInMinutes: limit, retentionSizeInMB: limit } });
      stage.broker('a').disk.topicPolicies.set(TOPIC, retention(0));
      stage.broker('b').disk.topicPolicies.set(TOPIC, retention(60));
      expect(await checked(stage, {}, `check ${TOPIC}`)).toMatchObject(outcome(0, /no retention on a, so/));
    }));

  it("names a topic's own expiry, which syncing does not know", () =>
    onStage({ settings: { hasTopicPolicies: true } }, async (stage) => {
      stage.broker('b').disk.topicPolicies.set(TOPIC, { subscriptionExpirationTime: 5 });
      expect(await classic(stage)).toMatchObject(outcome(0, /by its own policy/, /expire after 5 min/));
    }));

  it.each<[object, number, ...RegExp[]]>([
    [
      { subscriptions: ['biling'] },
      1,
      /not covered: the subscription billing/,
      /no cluster has the subscription biling. Did you mean billing\?/,
    ],
    [{ subscriptions: ['billing'] }, 0, /billing exists on a and on b, so the subscription of the standby gets no/],
    [FOLLOWED, 0, /on cluster b: isthmus has not created billing there, so it gets no/],
    [
      { ...FOLLOWED, active: 'b' },
      0,
      /does not replicate it from the active cluster b/,
      /on cluster a: isthmus has not created/,
    ],
  ])('explains the settings %j', (settings, code, ...texts) =>
    onStage({}, async (stage) => {
      stage.topic('b').subscribe('billing', 'earliest');
      expect(await classic(stage, settings)).toMatchObject(outcome(code, ...texts));
    }),
  );

  it('does not name a mirror that isthmus has created', () =>
    onStage({}, async (stage) => {
      stage.topic('a').subscribe('billing', 'earliest');
      await runFor(stage, { classicTopics: { [TOPIC]: FOLLOWED } });
      expect(stage.topic('b').subscriptions.has('billing')).toBe(true);
      expect(await classic(stage)).toMatchObject(outcome(0));
    }));

  it('refuses a cluster with another name than in Pulsar', () =>
    onStage({}, async (stage) => {
      expect(await classic(stage, FOLLOWED, { b: 'dr' })).toMatchObject(outcome(1, /cluster dr: .* lack this name/));
    }));

  it('refuses a failover of topics that are not replicated, only mentions them for an audit, and loads none', () =>
    onStage({ senders: [] }, async (stage) => {
      const local = /does not replicate it/;
      const check = (entry: string, settings: object) => checked(stage, { classicTopics: { [entry]: settings } });
      stage.broker('a').unload(`persistent://${TOPIC}`);
      expect(await check(TOPIC, FOLLOWED)).toMatchObject(outcome(1, local));
      expect(await check(ALL, FOLLOWED)).toMatchObject(outcome(1, local, /a failover protects nothing/));
      expect(await check(ALL, { audit: true })).toMatchObject(outcome(0, local));
      expect(stage.broker('a').loaded.has(`persistent://${TOPIC}`)).toBe(false);
    }));

  it('accepts a pattern that selects a local topic beside a replicated one', () =>
    onStage({ settings: { hasTopicPolicies: true } }, async (stage) => {
      const local = `${TOPIC}-local`;
      stage.broker('a').disk.topicPolicies.set(local, { replication: ['a'] });
      stage.broker('a').createClassic(local, 0);
      stage.topic('a').subscribe('billing', 'earliest');
      const { code, said } = await checked(stage, { classicTopics: { [ALL]: FOLLOWED } });
      expect([code, said]).toEqual([
        0,
        expect.arrayContaining([expect.stringMatching(/-local: Pulsar does not replicate it/)]),
      ]);
    }));

  it('names a subscription that the active cluster lacks', () =>
    onStage({ senders: ['a', 'b'] }, async (stage) => {
      expect(await classic(stage, { ...FOLLOWED, active: 'b' })).toMatchObject(
        outcome(0, /billing exists on a, but not on the active cluster b/),
      );
    }));

  it('names a mirror whose subscription was deleted on the active cluster', () =>
    onStage({}, async (stage) => {
      const settings = { classicTopics: { [TOPIC]: { subscriptions: ['billing'] } } };
      stage.topic('a').subscribe('billing', 'earliest');
      await runFor(stage, settings);
      expect(await checked(stage, settings)).toMatchObject(outcome(0));
      stage.topic('a').unsubscribe('billing');
      expect(await checked(stage, settings)).toMatchObject(outcome(0, /on cluster b: billing is the mirror of/));
    }));
});

describe('check with only clusters', () => {
  it('accepts brokers without scalable topics, and checks the topics that the call names', () =>
    onStage({ settings: { olderVersion: '4.0.8' } }, async (stage) => {
      expect(await stage.call('check')).toEqual({ code: 0, said: [expect.stringContaining('no topic was checked')] });
      expect(await stage.call(`check ${ALL}`)).toEqual({
        code: 0,
        said: ['checked 1 of 1 topic', `ready to verify: isthmus verify '${ALL}'`],
      });
      expect(await checked(stage, {}, `check ${TOPIC}x`)).toMatchObject(outcome(1, /selects no classic topic/));
    }));

  it('loads no local topic without a subscription, also if it may not read policies', () =>
    onStage({ senders: [], settings: { hasTokens: true } }, async (stage) => {
      const { name } = stage.topic('a');
      stage.broker('b').deleteTopic(name);
      stage.broker('a').unload(name);
      expect((await checked(stage, {}, `check ${ALL}`)).findings.join()).toContain('Pulsar does not replicate it');
      expect(stage.broker('a').loaded.has(name)).toBe(false);
    }));

  it('says in its last line that a consumer may not read policies, and tries a reader instead', () =>
    onStage({ settings: { hasTokens: true } }, async (stage) => {
      const { code, said } = await stage.call(`check ${TOPIC}`);
      expect([code, said.at(-1)]).toEqual([0, expect.stringContaining('but policies were not checked')]);
      expect(said[0]).toBe('checked 0 of 1 topic in full');
      const [json = ''] = (await stage.call(`check ${TOPIC} --json`)).said;
      expect(JSON.parse(json).notChecked).toEqual([TOPIC]);
      stage.broker('b').setRights(NAMESPACE, 'reader', ['produce']);
      expect(await checked(stage, {}, `check ${TOPIC}`)).toMatchObject(
        outcome(1, /not checked/, /its retention on a and b cannot be read/, /refuse a reader/),
      );
    }));
});

it('check names a standby of a scalable topic until it is declared', () =>
  onStage({}, async (stage) => {
    createScalable(stage);
    const settings = (more = {}) => ({
      topics: { [EVENTS]: { convergeLayouts: false, subscriptions: ['billing'], ...more } },
    });
    expect(await checked(stage, settings())).toMatchObject(outcome(0, /billing exists on a and on b/));
    // The setting alone stores no role.
    await runFor(stage, settings({ active: 'a' }));
    const named = await checked(stage, settings({ active: 'a' }));
    expect(named).toMatchObject(outcome(0, /on cluster b: isthmus has not created billing there/));
    expect(named.said.join()).toContain(`isthmus resync ${EVENTS} billing --from a --to b`);
    expect(await stage.call(`resync ${EVENTS} billing --from a --to b --yes`, settings())).toMatchObject({ code: 0 });
    expect(await checked(stage, settings())).toMatchObject(outcome(0));
  }));

it.each([
  [`scalable/${NAMESPACE}`, { topics: [ALL] }],
  [`scalable/${EVENTS}/stats`, { topics: { [EVENTS]: FOLLOWED } }],
  [`persistent/${TOPIC}/stats`, { classicTopics: { [ALL]: { audit: true } } }],
])('check is not ready if a broker fails to answer %s', (path, settings) =>
  onStage({}, async (stage) => {
    createScalable(stage);
    fail(stage.broker('b'), path);
    const { code, said } = await stage.call('check', settings);
    expect([code, said]).toEqual([1, expect.arrayContaining(['checked 0 of 1 topic'])]);
  }),
);

it('a subscription does not count as deleted while a segment is left out of the statistics, and does not answer', () =>
  onStage({}, async (stage) => {
    createScalable(stage);
    stage.broker('a').deleteTopic(`segment://${EVENTS}/0000-ffff-0`);
    const requests = topicRequests(stage.connect('a').admin, `topic://${EVENTS}`);
    await requests.deleteSubscription('billing', []);
    fail(stage.broker('a'), `scalable/${EVENTS}/segments/0/stats`);
    await expect(requests.deleteSubscription('billing', [])).rejects.toThrow('the statistics of segment 0');
  }));

it.each([
  ['a move that the configuration lacks', { moves: { [TOPIC]: { from: 'a', to: 'b' } } }, `${TOPIC} is left out`],
  ['no move', { topics: { [EVENTS]: {} } }, 'none of its topics is moved'],
])('cutover fails if its pattern matches %s', (_, running, text) =>
  onStage({ senders: [] }, async (stage) => {
    createScalable(stage);
    await runFor(stage, running);
    const { code, said } = await stage.call(`cutover ${ALL}`, { moves: {} });
    expect([code, said[0]]).toEqual([1, expect.stringContaining(text)]);
  }),
);
