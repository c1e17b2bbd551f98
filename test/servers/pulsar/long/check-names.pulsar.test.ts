/** Scalable topics with special characters in their names. Pulsar 5.0.1 takes a name in a path as it is, and 5.0.2 decodes it. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { expectEqual, FORTH, settle, waitFor, write } from '../scenario.js';
import { expectOk, Stage } from '../stage.js';

describe.each(['5.0.1', '5.0.2'] as const)('on Pulsar %s', (version) => {
  const decodes = version !== '5.0.1';
  let stage: Stage;
  beforeAll(async () => {
    stage = await Stage.open(decodes ? {} : await startBrokers(2, { version }));
  });
  afterAll(() => stage?.close());

  it.concurrent.each(['a+b', 'a:b=c@d', ...(decodes ? [] : ['a%20b'])])(
    'the topic name %s is replicated, also after a split',
    async (name) => {
      const odd = await stage.topic(name, 1);
      const stateNamespace = `public/state-${Buffer.from(name).toString('hex')}`;
      const written = await write(stage.a, odd, { count: 50, seed: 1 });
      expectOk(await stage.a.admin.split(odd, 0));
      await write(stage.a, odd, { count: 50, seed: 2 });
      const replicator = await stage.replicate(odd, { ...FORTH, stateNamespace });
      await settle(stage, odd, replicator);
      await replicator.stop();
      await expectEqual(stage, odd, [written], 100, [stage.b]);
    },
  );

  it.runIf(decodes)(
    'a name that the brokers take for another one is refused, and requests reach only its own topic',
    async () => {
      const [topic, other] = ['public/default/x%20y', 'public/default/x y'];
      for (const { admin } of stage.sides)
        for (const one of [topic, other]) expectOk(await admin.createScalable(one, 1));
      const { admin, broker } = stage.a;
      const settings = { clusters: [broker, stage.b.broker], topics: [topic] };
      expect(await ReplicatorProcess.run(settings, 'check')).toEqual({
        code: 1,
        output: expect.stringContaining('the name of another topic'),
      });
      const subscriptions = () =>
        Promise.all(
          ['x%2520y', 'x%20y'].map(async (name) => {
            const stats = await rest(broker, 'GET', `scalable/public/default/${name}/stats`);
            return Object.keys((stats as { subscriptions: object }).subscriptions);
          }),
        );
      await rest(broker, 'PUT', 'scalable/public/default/x%20y/subscriptions/kept?type=QUEUE');
      expectOk(await admin.putSubscription(topic, 'kept'));
      expect(await subscriptions()).toEqual([['kept'], ['kept']]);
      expectOk(await admin.deleteSubscription(topic, 'kept'));
      expect(await subscriptions()).toEqual([[], ['kept']]);
    },
  );

  it.concurrent('if a URL cannot contain the name of a topic, check and the status say so, and ignore its twin', async () => {
    const namespace = 'public/unreachable-names';
    const topics = ['a b', 'ü', '100%'].map((name) => `${namespace}/${name}`);
    for (const { broker, admin } of stage.sides) {
      await rest(broker, 'PUT', `namespaces/${namespace}`);
      for (const one of topics) expectOk(await admin.createScalable(one, 1));
    }
    for (const { broker } of stage.sides) {
      const listed = () => rest(broker, 'GET', `scalable/${namespace}`) as Promise<readonly string[]>;
      await waitFor(
        'the broker lists each, and its twin if it has one',
        async () => (await listed()).length === (decodes ? 3 : 6),
        180_000,
      );
    }
    const settings = {
      clusters: [stage.a.broker, stage.b.broker],
      topics: [`${namespace}/*`],
      more: { stateNamespace: 'public/state-names' },
    };
    const { code, output } = await ReplicatorProcess.run(settings, 'check');
    const fault = output.split('\n').find((line) => /^fault: .*a character that a URL must encode/.test(line));
    for (const one of topics) expect(fault, output).toContain(`topic ${one} on cluster a`);
    expect([code, output]).toEqual([1, expect.stringContaining('selects 3 topics')]);
    const replicator = await ReplicatorProcess.start(settings);
    try {
      const hasCause = (one: unknown) => JSON.stringify(one).includes('a character that a URL must encode');
      await replicator.until(
        'each topic has the cause',
        (status) => status.topics.filter(hasCause).length === 3,
        180_000,
      );
      expect((await replicator.status()).topics).toHaveLength(3);
    } finally {
      await replicator.stop();
    }
  });
});
