/** A move from Pulsar 4.0 carries retry topics, schemas, subscriptions and policies. */
import { describe, expect, it } from 'vitest';
import { isCaughtUp } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { numbered, numbersOf, outcomeOf } from '../judge/index.js';
import { type App, ends, FOR_EVER, from, judge, onNamespace, openPlaces, range, to, WAIT } from '../move-places.js';
import { cutOverAll, expectCall, settingsOf, startMoves } from '../move-stage.js';

openPlaces();

describe('retry and dead-letter topics', () => {
  const PUT_OFF = ['0', '2', '4', '6', '8'];

  it.for([
    ['a named topic', 'orders', {}],
    ['a named topic with another name', 'orders', { orders: 'sales' }],
    ['a pattern that adds to the end of each name', '*', { orders: 'orders-v2', '*': '*-v2' }],
  ] as const)(
    'the cut-over of %s brings the messages that a consumer has put off or rejected',
    async ([, entry, names]) => {
      const seen = await judge.expectSame({
        ...{ client: 'java', from, to, destination: { names } },
        async before(app) {
          await app.create('orders', 0, ['app']);
          await app.send('orders', numbered(0, 10));
          await app.consume('orders', 'app', { retries: PUT_OFF, retryDelayMs: 8_000, atLeast: 10, atMost: 10 });
          await app.create('orders-app-DLQ', 0, ['audit']);
          await app.send('orders-app-DLQ', numbered(10, 12));
        },
        async move(source, destination) {
          const isthmus = await startMoves(source, destination, { [entry]: {} });
          await isthmus.until('three topics are copied', (now) => now.topics.length === 3 && isCaughtUp(now));
          await expectCall(isthmus, ['cutover', source.nameOf('orders')], 0, '3 topics: 3 done');
          expect((await isthmus.status()).topics).toHaveLength(3);
        },
        after: async (app) => ({
          retried: numbersOf(await app.consume('orders', 'app', { retries: [], atLeast: 5 })),
          dead: numbersOf(await app.consume(`${app.nameOf('orders').split('/')[2]}-app-DLQ`, 'audit', { atLeast: 2 })),
        }),
      });

      expect(seen).toEqual({ retried: [0, 2, 4, 6, 8], dead: [10, 11] });
    },
  );

  it('a retry topic that the settings move to another name than clients derive stops the cut-over', async () => {
    const [source, destination] = await ends();
    await source.create('orders', 0, ['app']);
    await source.create('orders-app-RETRY', 0, ['app']);
    const isthmus = await startMoves(source, destination, {
      orders: {},
      'orders-app-RETRY': { as: destination.nameOf('elsewhere') },
    });
    await isthmus.until('both are copied', (now) => now.topics.length === 2 && isCaughtUp(now));

    await expectCall(
      isthmus,
      ['cutover', source.nameOf('orders')],
      1,
      /no move takes them there[\s\S]*accept: \[retryTopics\]/,
    );
  });
});

describe('schemas', () => {
  /** Without it, only the brokers of the destination would delete these topics, which have no subscription. */
  const KEEP = {
    inactiveTopicDeleteMode: 'delete_when_no_subscriptions',
    maxInactiveDurationSeconds: 60,
    deleteWhileInactive: false,
  };

  const record = (...fields: object[]) => ({
    type: 'record',
    name: 'Order',
    fields: [{ name: 'id', type: 'string' }, ...fields],
  });
  const [WITH_NOTE, WITHOUT_NOTE] = [record({ name: 'note', type: 'string' }), record()];
  const UNUSED = record({ name: 'later', type: 'string', default: '' });
  const register = (app: App, topic: string, schema: object) => app.send(topic, [], { schema });
  const versionsOf = async (app: App, topic: string) => {
    const all = (await rest(app.place.cluster, 'GET', `schemas/${app.nameOf(topic)}/schemas`)) as {
      getSchemaResponses: { version: number; data: string }[];
    };
    return all.getSchemaResponses.map(({ version, data }) => [version, JSON.parse(data).fields.length]);
  };

  it('all versions arrive in their order, also if messages have them in another order or not at all', async () => {
    const seen = await judge.expectSame({
      ...{ client: 'java', from, to },
      async before(app) {
        await onNamespace(app, 'PUT', 'schemaCompatibilityStrategy', 'BACKWARD');
        await Promise.all([app.create('rolling', 2), app.create('idle')]);
        await onNamespace(app, 'POST', 'retention', FOR_EVER);
        for (const schema of [WITH_NOTE, WITHOUT_NOTE, UNUSED]) await register(app, 'rolling', schema);
        await register(app, 'idle', UNUSED);
        await app.send('rolling', [{ key: 'k', value: { id: 'new' } }], { schema: WITHOUT_NOTE });
        await app.send('rolling', [{ key: 'k', value: { id: 'old', note: '' } }], { schema: WITH_NOTE });
      },
      async move(source, destination) {
        await onNamespace(destination, 'PUT', 'schemaCompatibilityStrategy', 'BACKWARD');
        await onNamespace(destination, 'POST', 'retention', FOR_EVER);
        await onNamespace(destination, 'POST', 'inactiveTopicPolicies', KEEP);
        expect(await cutOverAll(await startMoves(source, destination), 2)).not.toContain('left behind');
      },
      async after(app) {
        await onNamespace(app, 'POST', 'isAllowAutoUpdateSchema', false);
        return {
          versions: [await versionsOf(app, 'rolling'), await versionsOf(app, 'idle')],
          connects: [await outcomeOf(register(app, 'rolling', UNUSED)), await outcomeOf(register(app, 'idle', UNUSED))],
          used: (await app.replay('rolling', { schema: WITHOUT_NOTE, atLeast: 2 })).map((one) => one.schemaVersion),
        };
      },
    });

    expect(seen).toMatchObject({ connects: ['ok', 'ok'], used: [1, 0] });
    expect(seen.versions.map(({ length }) => length)).toEqual([3, 1]);
  });

  it('the versions before a deletion of the schema stay behind, because they would refuse the present one', async () => {
    const [source, destination] = await ends();
    await source.create('orders');
    await register(source, 'orders', WITHOUT_NOTE);
    await rest(from, 'DELETE', `schemas/${source.nameOf('orders')}/schema`);
    await register(source, 'orders', WITH_NOTE);
    await onNamespace(destination, 'POST', 'inactiveTopicPolicies', KEEP);

    expect(await cutOverAll(await startMoves(source, destination))).toContain('all equal');
    expect(await versionsOf(destination, 'orders')).toEqual([[2, 2]]);
  });

  it('a version that only an earlier rule allowed is named as left behind, and is carried with copyAttributes', async () => {
    const [source, destination] = await ends();
    // After the cut-over, the broker would delete a destination without a subscription within seconds.
    await source.create('orders', 0, ['app']);
    await onNamespace(source, 'PUT', 'schemaCompatibilityStrategy', 'ALWAYS_COMPATIBLE');
    for (const schema of [WITHOUT_NOTE, WITH_NOTE]) await register(source, 'orders', schema);
    await onNamespace(source, 'PUT', 'schemaCompatibilityStrategy', 'FULL');
    const isthmus = await startMoves(source, destination);

    expect(await cutOverAll(isthmus)).toMatch(
      /left behind: the 2 versions of the schema: the destination refuses 1 of them/,
    );

    await expectCall(isthmus, 'cutover --all --undo', 0, 'lifted');
    isthmus.configure(settingsOf(source, destination, { '*': { copyAttributes: true } }).more);
    await expect.poll(() => versionsOf(destination, 'orders'), WAIT).toEqual(await versionsOf(source, 'orders'));
    await expect.poll(() => destination.admin('GET', 'orders', 'schemaCompatibilityStrategy'), WAIT).toBeUndefined();
  });
});

it('a subscription arrives with its properties, only on its partitions, and also if its name begins with __', async () => {
  const seen = await judge.expectSame({
    ...{ client: 'java', from, to },
    async before(app) {
      await app.create('orders', 3, ['__mine']);
      await app.consume('orders', 'app', { atMost: 0, properties: { team: 'billing' } });
      await app.consume('orders-partition-1', 'single', { atMost: 0 });
      await app.send('orders', numbered(0, 30));
      await app.consume('orders', '__mine', { type: 'Shared', atLeast: 30, acknowledges: ['0', '1'] });
    },
    move: async (source, destination) =>
      expect(await cutOverAll(await startMoves(source, destination))).toContain('all equal'),
    after: async (app) => ({
      names: await Promise.all(
        [0, 1, 2].map(async (i) => {
          const names = (await app.admin('GET', `orders-partition-${i}`, 'subscriptions')) as string[];
          return names.filter((name) => !name.startsWith('isthmus.')).sort();
        }),
      ),
      properties: await app.admin('GET', 'orders', 'subscription/app/properties'),
      mine: numbersOf(await app.consume('orders', '__mine', { atLeast: 28 })),
      single: await app.consume('orders-partition-1', 'single', { atLeast: 1 }),
    }),
  });

  expect(seen).toMatchObject({ properties: { team: 'billing' }, mine: range(2, 30) });
  expect(seen.names.map((names) => names.includes('single'))).toEqual([false, true, false]);
});

it('a policy that would delete copies is set at the cut-over, taken back by an undo, and not set again once it is removed', async () => {
  const [source, destination] = await ends();
  await source.create('orders', 0, ['app']);
  await source.admin('POST', 'orders', 'messageTTL?messageTTL=86400');
  const isthmus = await startMoves(source, destination, { orders: { copyAttributes: true } });
  const ttl = () => destination.admin('GET', 'orders', 'messageTTL');
  await isthmus.until('all is copied', isCaughtUp);
  expect(await ttl()).toBeUndefined();

  await cutOverAll(isthmus);
  expect(await ttl()).toBe(86_400);
  await expectCall(isthmus, 'cutover --all --undo', 0, 'lifted');
  await expect.poll(ttl, WAIT).toBeUndefined();

  await cutOverAll(isthmus);
  expect(await ttl()).toBe(86_400);
  await destination.admin('DELETE', 'orders', 'messageTTL');
  await expect.poll(ttl, WAIT).toBeUndefined();
  await cutOverAll(isthmus, 1, '--terminate', '--yes');
  expect(await ttl()).toBeUndefined();
});

it('a scalable destination is created with the properties of the source, and its new namespace gets the policies', async () => {
  const [source] = await ends();
  const as = `${source.place.namespace}-new/orders`;
  await source.create('orders', 0, ['app']);
  await source.admin('PUT', 'orders', 'properties', { owner: 'billing' });
  await onNamespace(source, 'POST', 'retention', FOR_EVER);
  const destination = judge.application('java', { cluster: to, namespace: `${source.place.namespace}-new` });
  const isthmus = await startMoves(source, destination, { orders: { segments: 1, copyAttributes: true } });

  expect(await cutOverAll(isthmus)).toContain('all equal');
  expect(await rest(to, 'GET', `scalable/${as}`)).toMatchObject({ properties: { owner: 'billing' } });
  expect(await onNamespace(destination, 'GET', 'retention')).toEqual(FOR_EVER);
});

it('a global policy stays global, and an undo takes it back with a policy that brokers cannot remove', async () => {
  const [source, destination] = await ends();
  await source.create('orders', 0, ['app']);
  await source.admin('POST', 'orders', 'maxUnackedMessagesOnConsumer?isGlobal=true', 7);
  await source.admin('POST', 'orders', 'schemaValidationEnforced', true);
  const isthmus = await startMoves(source, destination, { orders: { copyAttributes: true } });
  const paths = [
    'maxUnackedMessagesOnConsumer',
    'maxUnackedMessagesOnConsumer?isGlobal=true',
    'schemaValidationEnforced',
  ];
  const values = () => Promise.all(paths.map((path) => destination.admin('GET', 'orders', path)));

  await cutOverAll(isthmus);
  expect(await values()).toEqual([undefined, 7, true]);
  await expectCall(isthmus, 'cutover --all --undo', 0, 'lifted');
  await expect.poll(values, WAIT).toEqual([undefined, undefined, false]);
});

it('the dry run foresees a quota that the brokers refuse, and passes once they take it', async () => {
  const [source, destination] = await ends();
  const quota = { limitSize: 2 ** 30, limitTime: -1, policy: 'producer_request_hold' };
  const retain = (retentionSizeInMB: number) =>
    onNamespace(destination, 'POST', 'retention', { retentionTimeInMinutes: -1, retentionSizeInMB });
  await source.create('orders', 0, ['app']);
  await onNamespace(source, 'DELETE', 'retention');
  await source.admin('POST', 'orders', 'backlogQuota', quota);
  await retain(1_024);
  const isthmus = await startMoves(source, destination, { orders: { copyAttributes: true } });
  await isthmus.until('all is copied', isCaughtUp);

  await expect(destination.admin('POST', 'orders', 'backlogQuota', quota)).rejects.toThrow('412');
  await expectCall(isthmus, 'cutover --all --dry-run', 1, 'refuse it');
  await retain(1_025);
  await cutOverAll(isthmus);
  expect(await destination.admin('GET', 'orders', 'backlogQuotaMap')).toMatchObject({ destination_storage: quota });
});

it('a scalable topic keeps its own permissions in a move, and loses the right to produce on the source', async () => {
  const [, place] = await ends();
  const [topic, as] = [place.nameOf('old'), place.nameOf('new')];
  await rest(to, 'PUT', `scalable/${topic}?numInitialSegments=1`, {});
  await rest(to, 'POST', `scalable/${topic}/permissions/shop`, ['produce']);
  const isthmus = await startMoves(place, place, { old: { as, copyAttributes: true } });
  const rightsOn = (name: string) => rest(to, 'GET', `scalable/${name}/permissions`);

  await cutOverAll(isthmus);
  expect(await rightsOn(as)).toEqual({ shop: ['produce'] });
  expect(await rightsOn(topic)).not.toEqual({ shop: ['produce'] });
  await expectCall(isthmus, 'cutover --all --undo', 0, 'lifted');
  expect(await rightsOn(topic)).toEqual({ shop: ['produce'] });
});
