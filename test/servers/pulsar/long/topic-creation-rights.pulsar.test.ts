/**
 * Tests topic creation on a broker with tokens and permissions: which calls each role may make, that a topic is never taken for
 * missing because the role has no access to it, and that a renewed token is used.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  type Broker,
  type Brokers,
  type SecureAccess,
  startBrokers,
} from '../../../../scripts/real-brokers/brokers.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { type AdminOptions, pulsarTopicAdmin } from '../../../../src/pulsar/adapter/index.js';
import type { TopicAdmin, TopicName } from '../../../../src/supervisor/ports/index.js';
import { shapeOn } from '../topic-creation-stage.js';

let brokers: Brokers;
let broker: Broker;
let secure: SecureAccess;
const { signal } = new AbortController();

const named = (name: string, namespace = 'data'): TopicName => ({ tenant: 'team', namespace, name });

beforeAll(async () => {
  brokers = await startBrokers(1, { secure: true });
  broker = brokers.all[0] as Broker;
  secure = broker.secure as SecureAccess;
  await rest(broker, 'PUT', 'tenants/team', { adminRoles: ['owner'], allowedClusters: [broker.name] });
  await rest(broker, 'PUT', 'namespaces/team/data');
  await rest(broker, 'POST', 'namespaces/team/data/permissions/worker', ['produce', 'consume']);
  await rest(broker, 'PUT', 'persistent/team/data/parts/partitions', 2);
  await rest(broker, 'PUT', 'scalable/team/data/segments?numInitialSegments=2', {});
});
afterAll(() => brokers?.stop());

function adminOf(options: Partial<AdminOptions>): TopicAdmin {
  return pulsarTopicAdmin({ urls: [broker.adminUrl], ca: () => secure.ca, ...options });
}

const asRole = (role: string) => adminOf({ token: () => secure.token(role) });

it('with a tenant admin token configured for layout changes, isthmus can look up and create topics', async () => {
  const admin = adminOf({ token: () => secure.token('worker'), layoutToken: () => secure.token('owner') });
  const starts = [0, 0x8000];
  for (const [name, creation, shape] of [
    ['plain', { type: 'createPlain' }, { type: 'nonPartitioned' }],
    ['new', { type: 'createPartitioned', partitions: 1 }, { type: 'partitioned', partitions: 1 }],
    ['new', { type: 'expandPartitions', partitions: 3 }, { type: 'partitioned', partitions: 3 }],
    ['new', { type: 'completePartitions' }, { type: 'partitioned', absent: [] }],
    ['wide', { type: 'createScalable', starts, segments: 2 }, { type: 'scalable', starts }],
  ] as const) {
    expect(await admin.create(named(name), creation, signal)).toEqual({ type: 'done' });
    expect(await shapeOn(admin, named(name))).toMatchObject(shape);
  }
  expect(await shapeOn(admin, named('nothing'))).toEqual({ type: 'missing' });
  expect(await shapeOn(admin, named('x', 'elsewhere'))).toEqual({ type: 'namespaceMissing' });
});

it('a role that may only produce and consume can look up topics, but cannot create any', async () => {
  const admin = asRole('worker');
  expect(await shapeOn(admin, named('parts'))).toMatchObject({ type: 'partitioned', partitions: 2, absent: [] });
  expect(await shapeOn(admin, named('segments'))).toEqual({ type: 'scalable', starts: [0, 0x8000] });
  expect(await shapeOn(admin, named('absent'))).toEqual({ type: 'missing' });
  await expectNoCreation(admin);
});

/** Checks that every call that would create something is refused and has no effect. */
async function expectNoCreation({ create }: TopicAdmin): Promise<void> {
  for (const result of [
    await create(named('mine'), { type: 'createPlain' }, signal),
    await create(named('mine'), { type: 'createPartitioned', partitions: 2 }, signal),
    await create(named('parts'), { type: 'completePartitions' }, signal),
    await create(named('parts'), { type: 'expandPartitions', partitions: 3 }, signal),
    await create(named('mine'), { type: 'createScalable', starts: [0], segments: 1 }, signal),
  ]) {
    expect(result).toMatchObject({ type: 'refused' });
  }
  const owner = asRole('owner');
  expect(await shapeOn(owner, named('mine'))).toEqual({ type: 'missing' });
  expect(await shapeOn(owner, named('parts'))).toMatchObject({ type: 'partitioned', partitions: 2 });
}

describe('look-ups without rights', () => {
  it.each<[string, () => TopicAdmin]>([
    ['a role without rights', () => asRole('stranger')],
    ['an expired token', () => adminOf({ token: () => secure.token('owner', { expiresInSeconds: -60 }) })],
    ['no token', () => adminOf({})],
  ])('with %s, every topic is reported as unknown and no topic is created', async (_, connect) => {
    const admin = connect();
    for (const topic of [named('parts'), named('segments'), named('nothing'), named('x', 'elsewhere')]) {
      expect(await shapeOn(admin, topic)).toMatchObject({ type: 'unknown', failure: 'unauthorized' });
    }
    await expectNoCreation(admin);
  });

  it('with an unknown certificate authority or an unreadable token, a topic is reported as unknown, not as missing', async () => {
    const owner = () => secure.token('owner');
    const unknown = pulsarTopicAdmin({ urls: [broker.adminUrl], token: owner });
    const unreadable = adminOf({
      token: () => {
        throw new Error('no such file');
      },
    });
    for (const admin of [unknown, unreadable]) {
      expect(await shapeOn(admin, named('parts'))).toMatchObject({ type: 'unknown', failure: 'unavailable' });
    }
  });

  it('a renewed token is used for the next request', async () => {
    let token = secure.token('stranger');
    const admin = adminOf({ token: () => token });
    expect(await shapeOn(admin, named('parts'))).toMatchObject({ type: 'unknown' });
    token = secure.token('owner');
    expect(await shapeOn(admin, named('parts'))).toMatchObject({ type: 'partitioned' });
  });
});
