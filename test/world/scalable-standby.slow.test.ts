/** What people do to the subscription of a scalable topic, while isthmus follows it between two simulated Pulsar clusters. */
import { describe, expect, it } from 'vitest';
import { PulsarConnection, supervisedCluster } from '../../src/adapters/pulsar/cluster/index.js';
import { DirectionRecords } from '../../src/adapters/pulsar/cluster/stored-direction.js';
import { declareOnly, replaceLost, switchConsumers } from '../../src/cli/commands/switch/switch.js';
import { createSupervisor, joinBuffers, systemClock, type TopicSettings, writeEntry } from '../../src/index.js';
import { CODECS } from './actors/product.js';
import type { Broker } from './broker/broker.js';
import { type Scalable, segmentName } from './broker/disk.js';
import { readEntry } from './broker/entries.js';
import type { Consumer, Subscription } from './broker/subscription.js';
import type { Topic } from './broker/topic.js';
import { addressesOf, onModels } from './on-model.js';
import { furnish } from './plan/furnish.js';
import { NAMESPACE } from './plan/mix.js';
import { PLAIN, TOPIC } from './plan/plain.js';

const APP = 'app';
const wait = (seconds = 75) => systemClock.sleep(seconds * 1_000, new AbortController().signal);

function siteOf(broker: Broker) {
  const { name, disk, controller } = broker;
  furnish(broker, PLAIN);
  controller.create(TOPIC, 1);
  const layout = disk.scalables.get(TOPIC) as Scalable;
  controller.subscribe(TOPIC, layout, APP, 'STREAM');
  const [segment = ''] = Array.from(layout.segments.values(), (one) => segmentName(TOPIC, one));
  const topic = () => broker.topic(segment) as Topic;
  const subscription = () => topic().subscriptions.get(APP) as Subscription;
  const unacknowledged = () =>
    topic().ledgers.entries.filter((one) => !one.isMarker && one.position > subscription().cursor.markDelete);
  const last = (count: number) => unacknowledged().slice(0, count).at(-1)?.position ?? 0;
  const { serviceUrl, adminUrl } = addressesOf(name);
  return {
    name,
    connect: (process: string) =>
      new PulsarConnection({ name, process, serviceUrls: [serviceUrl], adminUrls: [adminUrl] }),
    backlog: () => subscription() && unacknowledged().length,
    async send(count: number) {
      const entry = writeEntry([{ payload: Buffer.from('x') }], { producerName: 'shop', publishTimeMs: Date.now() });
      for (let i = 0; i < count; i++) topic().append(readEntry(joinBuffers(entry)));
      await wait(15);
    },
    /** A consumer connects, acknowledges that many messages, and leaves after `meanwhile`. */
    async consume(count: number, meanwhile: () => Promise<unknown> = wait) {
      while (subscription().consumers.size > 0) await wait(1);
      let left = count;
      const consumer: Consumer = {
        ...{ clientVersion: 'Java', address: `${Date.now()}`, permits: 1_000 },
        ...{ onEndOfTopic: () => undefined, onClosed: () => undefined },
        onEntry: ({ position }) => void (left-- > 0 && subscription().acknowledgeUpTo(position, consumer)),
      };
      subscription().add(consumer, 'Exclusive');
      subscription().deliverSoon();
      await meanwhile();
      subscription().remove(consumer);
    },
    clear: () => subscription().clear(),
    skip: () => void subscription().skip(1_000),
    expire: () => subscription().expireUpTo(last(1_000)),
    rewind: () => subscription().seek(topic().ledgers.entries[0]?.position ?? 0),
    expireSubscriptions: () =>
      disk.namespaces.set(NAMESPACE, { ...disk.namespaces.get(NAMESPACE), subscriptionExpirationTime: 1 }),
  };
}
type Site = ReturnType<typeof siteOf>;

function stageOf(brokers: Record<'east' | 'west', Broker>) {
  const east = siteOf(brokers.east);
  const west = siteOf(brokers.west);
  const notices: string[] = [];
  let supervisor: ReturnType<typeof createSupervisor> | undefined;
  const command = (source: Site, answer: boolean) => {
    const from = source.connect(`command${Date.now()}`);
    const to = (source === east ? west : east).connect(`command${Date.now()}`);
    return {
      ...{ topic: TOPIC, subscription: APP, subscriptionPrefix: 'isthmus', from, to, clusters: [from, to] },
      ...{ directions: undefined, isDryRun: false, isForced: false, log: () => undefined, confirm: async () => answer },
    };
  };
  return {
    ...{ east, west, notices },
    lines: () => supervisor?.status().topics.flatMap(({ subscriptions }) => subscriptions),
    problems: () => supervisor?.status().problems,
    direction: () => supervisor?.topic(TOPIC)?.direction('east', 'west'),
    stop: () => supervisor?.stop(),
    async start(settings: Partial<TopicSettings>) {
      const clusters = [east, west].map((site) => supervisedCluster(site.connect(`p${Date.now()}`)));
      const topics = { [TOPIC]: { subscriptions: [APP], convergeLayouts: false, ...settings } };
      const started = createSupervisor({ clusters }, { codecs: CODECS, topics });
      supervisor = started;
      started.start();
      void (async () => {
        for await (const event of started)
          if (event.type === 'notice' && event.message.includes('active')) notices.push(event.message);
      })();
      await wait(25);
    },
    switchFrom: (site: Site, { yes = false, isDryRun = false } = {}) =>
      switchConsumers({ ...command(site, yes), isDryRun }),
    lose: (site: Site, yes = false) => replaceLost({ ...command(site, yes), lost: site.name }),
    declareStandby: (site: Site, yes: boolean) => declareOnly(command(site, yes)),
  };
}

/** Both clusters begin with a backlog of 10 messages. */
function story(
  title: string,
  settings: Partial<TopicSettings>,
  script: (stage: ReturnType<typeof stageOf>) => Promise<void>,
) {
  it(title, { timeout: 120_000 }, () =>
    onModels({ east: {}, west: {} }, async (brokers) => {
      const stage = stageOf(brokers);
      await stage.start(settings);
      await stage.east.send(10);
      await script(stage);
    }),
  );
}

const ACTIVE = { active: 'east' };
const REFUSAL = /^10 messages .* on east without evidence .* Nothing was changed/;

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

  story(
    'a failover needs no confirmation, and its repetition does not undo a rewind',
    settings,
    async ({ east, west, lose }) => {
      await east.consume(10);
      await lose(east);
      expect(west.backlog()).toBe(0);
      west.rewind();
      await wait();
      await expect(lose(east)).rejects.toThrow('10 messages');
      expect(west.backlog()).toBe(10);
    },
  );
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

story('the status names the setting that a standby needs, and the setting lets it follow', {}, async (stage) => {
  const { east, west, lines } = stage;
  await east.consume(10);
  expect(west.backlog()).toBe(10);
  expect(lines()).toMatchObject([{ from: 'east', repeats: 0, failure: expect.stringContaining('Set `active`') }]);
  await stage.stop();
  await stage.start(ACTIVE);
  await east.consume(0);
  expect(west.backlog()).toBe(0);
  expect(lines()).toMatchObject([{ from: 'east', failure: undefined }]);
});

story('a look changes no role, and a mirror gets a cleared backlog', ACTIVE, async ({ east, west, lines, notices }) => {
  await west.consume(0);
  expect(lines()).toMatchObject([{ from: 'east', failure: undefined }]);
  east.clear();
  await east.consume(0);
  expect([west.backlog(), notices]).toEqual([0, []]);
});

story('an acknowledgement on a mirror ends that role until the switch that the status names', ACTIVE, async (stage) => {
  const { east, west, lines, notices, declareStandby } = stage;
  await west.consume(1);
  await east.consume(10, async () => {
    await wait();
    const failure = expect.stringContaining(`isthmus switch ${TOPIC} app --from west --to east`);
    expect(lines()).toMatchObject([{ from: 'east', failure }]);
    expect([await declareStandby(west, false), west.backlog()]).toEqual([false, 9]);
    await declareStandby(west, true);
    await wait();
  });
  expect(west.backlog()).toBe(0);
  expect(notices).toEqual(['west', 'east'].map((name) => `the active cluster of the subscription app is now ${name}`));
});

story(
  'a restart does not apply the setting again after a switch, and `end` removes the roles',
  ACTIVE,
  async (stage) => {
    const { east, west, lines } = stage;
    await stage.switchFrom(east);
    await stage.stop();
    await stage.start(ACTIVE);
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

story('consumers that stay on the old cluster after a switch keep it active, and can fail over', {}, async (stage) => {
  const { east, west, lines } = stage;
  await stage.switchFrom(east);
  await east.consume(10);
  expect(lines()).toMatchObject([{ from: 'east', repeats: 0 }]);
  await stage.lose(east);
  expect(west.backlog()).toBe(0);
});

story('a setting that is first applied after a switch does not make the new cluster a mirror', {}, async (stage) => {
  const { east, west } = stage;
  await stage.switchFrom(east);
  await stage.stop();
  await stage.start(ACTIVE);
  east.clear();
  await east.consume(0);
  expect(west.backlog()).toBe(10);
});

story(
  'the status shows what a failover would miss during a pause, and skip after a cleared backlog',
  { active: 'east' },
  async (stage) => {
    const { east, west, lines, direction, problems } = stage;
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
