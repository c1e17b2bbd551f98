/**
 * Tests topic creation on two real clusters with every reachable combination of local and remote topic, with creation disabled
 * and enabled. A proxy records all requests to the remote, to find every call that creates something.
 */
import { pulsarTopicAdmin } from 'isthmus/adapters/pulsar';
import { testTopicAdmin } from 'isthmus/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { SEEN } from '../../../../scripts/topic-creation/seen.js';
import { cellOf, creationRuleOf, policyFromConfig } from '../../../../src/supervisor/core/topic-creation/index.js';
import { both, CELLS, LOCALS, REMOTES } from '../topic-creation-cells.js';
import {
  CreationStage,
  exceeding,
  halfMade,
  type Make,
  makeNamespace,
  mixed,
  nothing,
  OFF,
  ON,
  orphans,
  partitions,
  pathOf,
  plain,
  shapeOn,
  untilDecided,
} from '../topic-creation-stage.js';

let stage: CreationStage;
beforeAll(async () => {
  stage = await CreationStage.open();
});
afterAll(() => stage?.close());
it('the tests of topic creation cover every combination of topics that occurs on released brokers', () => {
  const own = ['namespaceMissing', 'unknown'];
  const sides = SEEN.filter(({ phase, remote }) => phase === 'waiting' && !own.includes(remote));
  const here = new Set(CELLS.map(([local, remote]) => `${local} against ${remote}`));
  expect(sides.filter(({ local, remote }) => !here.has(`${local} against ${remote}`))).toEqual([]);
});

describe('decision table on real clusters', () => {
  it.concurrent.each(CELLS)(
    'with the local topic "%s" and the remote topic "%s", the decision is: %s',
    async (local, remote, off, on = off, calls = []) => {
      const topic = await stage.topic(LOCALS[local], REMOTES[remote] ?? nothing);
      const [here, there] = await Promise.all([shapeOn(stage.a.admin, topic), shapeOn(stage.b.admin, topic)]);
      const cell = cellOf({ local: here, remote: there, policy: OFF, phase: 'waiting' });
      expect([cell.local, cell.remote]).toEqual([local, remote]);
      const { outcome, reason } = creationRuleOf(cell);
      expect(`${outcome} ${reason}`).toBe(off);

      const waiting = stage.startCreator(topic, OFF);
      await untilDecided(waiting.creator, off);
      await waiting.creator.stop();
      expect(stage.b.proxy.changes(pathOf(topic))).toEqual([]);
      expect(await shapeOn(stage.b.admin, topic)).toEqual(there);

      const acting = stage.startCreator(topic, ON);
      await untilDecided(acting.creator, on);
      expect(acting.replicators).toHaveLength(on.startsWith('replicate') ? 1 : 0);
      expect(stage.b.proxy.changes(pathOf(topic))).toEqual(calls.map((call) => call.replace('X', pathOf(topic))));
      if (calls.length === 0) expect(await shapeOn(stage.b.admin, topic)).toEqual(there);
      else expect(await shapeOn(stage.b.admin, topic)).toEqual(here);
      expect(stage.a.proxy.changes(pathOf(topic))).toEqual([]);
      await acting.creator.stop();
    },
  );

  it.concurrent.each<[string, string, Make]>([
    ['nothing', 'wait localMissing', nothing],
    ['partitions without a record', 'stop localIrregular', orphans(2)],
    ['a record and a plain topic', 'stop localIrregular', mixed],
    ['a classic and a scalable topic', 'stop localIrregular', both],
    ['an incomplete scalable topic', 'stop localIrregular', halfMade],
  ])('if the local cluster has %s, the decision is "%s", whatever the remote has', async (_, decision, make) => {
    const topic = await stage.topic(make, nothing);
    for (const policy of [OFF, ON]) {
      const { creator } = stage.startCreator(topic, policy);
      await untilDecided(creator, decision);
      await creator.stop();
    }
    expect(stage.b.proxy.changes(pathOf(topic))).toEqual([]);
  });

  it.concurrent.each<[string, keyof typeof LOCALS, Make, Record<string, unknown>, string, (readonly string[])?]>([
    [
      'fewer partitions and the policy expand',
      'partitioned',
      partitions(2),
      { onPartitionMismatch: 'expand' },
      'replicate sameShape',
      ['POST persistent/X/partitions'],
    ],
    [
      'fewer partitions, others beyond them and the policy expand',
      'partitioned',
      exceeding(2, 4),
      { onPartitionMismatch: 'expand' },
      'stop orphansBeyond',
    ],
    [
      'more partitions and the policy expand',
      'partitioned',
      partitions(5),
      { onPartitionMismatch: 'expand' },
      'replicateMatching partitionMismatch',
    ],
    [
      'fewer partitions and the policy replicateMatching',
      'partitioned',
      partitions(2),
      { onPartitionMismatch: 'replicateMatching' },
      'replicateMatching partitionMismatch',
    ],
  ])(
    'if the remote has %s, the decision and the calls to the remote are the expected ones',
    async (_, local, remote, config, decision, calls = []) => {
      const topic = await stage.topic(LOCALS[local], remote);
      const { creator } = stage.startCreator(topic, policyFromConfig(config));
      await untilDecided(creator, decision);
      await creator.stop();
      expect(stage.b.proxy.changes(pathOf(topic))).toEqual(calls.map((call) => call.replace('X', pathOf(topic))));
    },
  );
});

/** Sample topic policies that cover every value format of the broker's admin REST API. */
const CLASSIC_POLICIES = {
  retention: { retentionTimeInMinutes: 5, retentionSizeInMB: 5 },
  messageTTL: 600,
  backlogQuotaMap: {
    destination_storage: { limit: 1e6, limitSize: 1e6, limitTime: -1, policy: 'producer_request_hold' },
  },
};

describe('pulsarTopicAdmin on a real broker', () => {
  let made = 0;
  testTopicAdmin(async () => {
    const { cluster, proxy, admin } = stage.a;
    const namespace = { tenant: 'public', namespace: `suite-${++made}-${Date.now().toString(36)}` };
    await makeNamespace(cluster, `${namespace.tenant}/${namespace.namespace}`);
    return {
      admin,
      namespace,
      async makeOrphans(topic) {
        await orphans(1)(cluster, pathOf(topic));
        return [1];
      },
      deletePartition: async (topic, index) => {
        await rest(cluster, 'DELETE', `persistent/${pathOf(topic)}-partition-${index}?force=true`);
      },
      deleteSegment: async (topic, { segmentId, start }) => {
        const range = start === 0 ? '0000-7fff' : '8000-ffff';
        await rest(cluster, 'DELETE', `segments/${pathOf(topic)}/${range}-${segmentId}`);
      },
      attributes: (kind) => ({
        properties: { owner: 'team', purpose: 'test' },
        policies: kind === 'scalable' ? { autoScalePolicy: { enabled: false, maxSegments: 8 } } : CLASSIC_POLICIES,
        subscriptions: kind === 'scalable' ? { app: 'STREAM', jobs: 'QUEUE' } : { app: '' },
      }),
      setReachable(isReachable) {
        proxy.answer = isReachable ? undefined : { status: 503, body: '' };
      },
      teardown() {
        proxy.answer = undefined;
      },
    };
  }, it);
});

describe('remote cluster', () => {
  afterEach(async () => {
    stage.b.proxy.answer = undefined;
    await stage.clear();
  });

  it('a plain topic that is named like a partition is not created while the remote lacks the partitioned topic', async () => {
    const whole = await stage.topic(partitions(2), nothing);
    const topic = { ...whole, name: `${whole.name}-partition-0` };
    const { creator } = stage.startCreator(topic, ON);
    await untilDecided(creator, 'wait partitionNamed');
    expect(stage.b.proxy.changes(pathOf(whole))).toEqual([]);
    await partitions(2)(stage.b.cluster, pathOf(whole));
    await untilDecided(creator, 'replicate sameShape');
  });

  it.each(Object.entries(LOCALS))(
    'a missing remote namespace is not created for the local topic "%s", and replication starts once the namespace exists',
    async (_, make) => {
      const namespace = `public/only-here-${Date.now().toString(36)}`;
      await makeNamespace(stage.a.cluster, namespace);
      const topic = await stage.topic(make, nothing, namespace);
      const { creator } = stage.startCreator(topic, ON);
      await untilDecided(creator, 'wait namespaceMissing');
      expect(stage.b.proxy.changes(namespace)).toEqual([]);
      await makeNamespace(stage.b.cluster, namespace);
      await untilDecided(creator, 'replicate sameShape');
      expect(await shapeOn(stage.b.admin, topic)).toEqual(await shapeOn(stage.a.admin, topic));
    },
  );

  it.each([
    ['a 401 with a page', 401, '<html><h2>HTTP ERROR 401 Unauthorized</h2></html>'],
    ['a 404 from another server', 404, '<html>404 Not Found</html>'],
    ['a 404 about another topic', 404, '{"reason":"Topic persistent://public/default/other not found"}'],
    ['a 412', 412, '{"reason":"Namespace missing local cluster name in clusters list"}'],
    ['a 500', 500, '{"reason":"Namespace not found"}'],
    ['an HTML page', 200, '<html></html>'],
  ])(
    'if the remote answers look-ups with %s, running replicators continue, and no new replicator starts',
    async (_, status, body) => {
      const [topic, other] = await Promise.all([stage.topic(plain, plain), stage.topic(plain, nothing)]);
      const running = stage.startCreator(topic, ON);
      await untilDecided(running.creator, 'replicate sameShape');
      stage.b.proxy.answer = { status, body };
      const waiting = stage.startCreator(other, ON);
      await untilDecided(running.creator, 'hold remoteUnknown');
      await untilDecided(waiting.creator, 'hold remoteUnknown');
      expect(running.replicators.map(({ state }) => state)).toEqual(['running']);
      expect(stage.b.proxy.changes(pathOf(other))).toEqual([]);
      stage.b.proxy.answer = undefined;
      await untilDecided(waiting.creator, 'replicate sameShape');
      expect(running.replicators.map(({ state }) => state)).toEqual(['running']);
    },
  );

  it('if the remote is unreachable or does not serve the namespace, the remote topic is reported as unknown and not created', async () => {
    const tenant = `elsewhere-${Date.now().toString(36)}`;
    await rest(stage.b.cluster, 'PUT', `clusters/${tenant}`, { serviceUrl: 'http://127.0.0.1:9' });
    for (const [{ cluster }, replication] of [
      [stage.a, stage.a.cluster.name],
      [stage.b, tenant],
    ] as const) {
      await rest(cluster, 'PUT', `tenants/${tenant}`, { adminRoles: [], allowedClusters: [cluster.name, replication] });
      await rest(cluster, 'PUT', `namespaces/${tenant}/x`, { replication_clusters: [replication] });
    }
    const topic = await stage.topic(plain, nothing, `${tenant}/x`);
    expect(await shapeOn(stage.b.admin, topic)).toMatchObject({ type: 'unknown', failure: 'refused' });
    const { creator } = stage.startCreator(topic, ON);
    await untilDecided(creator, 'hold remoteUnknown');
    expect(stage.b.proxy.changes(tenant)).toEqual([]);
    const dead = pulsarTopicAdmin({ urls: ['http://127.0.0.1:9'] });
    expect(await shapeOn(dead, topic)).toMatchObject({ type: 'unknown', failure: 'unavailable' });
  });
});
