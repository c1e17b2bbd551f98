/**
 * Tests topic creation on two real clusters over time: a remote topic is deleted, an operator adds partitions on one cluster, or
 * both clusters create the topic at the same time.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { waitFor } from '../scenario.js';
import {
  CreationStage,
  decisionOf,
  type Make,
  nothing,
  OFF,
  ON,
  partitions,
  pathOf,
  plain,
  scalable,
  shapeOn,
  untilDecided,
} from '../topic-creation-stage.js';

let stage: CreationStage;
beforeAll(async () => {
  stage = await CreationStage.open();
});
afterAll(() => stage?.close());
afterEach(() => stage.clear());

describe('changes of a topic that is replicated', () => {
  const KINDS: readonly [string, Make, string, number?][] = [
    ['a plain topic', plain, 'persistent/X?force=true'],
    ['a partitioned topic', partitions(2), 'persistent/X/partitions?force=true', 1],
    ['a scalable topic', scalable(2), 'scalable/X?force=true'],
  ];

  it.each(KINDS)(
    'if %s is deleted on the remote and topic creation is disabled, replication stops and nothing is created',
    async (_, make, path, partition) => {
      const topic = await stage.topic(make, make);
      const { creator, replicators } = stage.startCreator(topic, OFF);
      await untilDecided(creator, 'replicate sameShape');
      expect(await replicators[0]?.run.permit(partition)).toEqual({ type: 'granted' });
      await rest(stage.b.cluster, 'DELETE', path.replace('X', pathOf(topic)));
      expect(await replicators[0]?.run.permit(partition)).toMatchObject({
        type: 'refused',
        reason: expect.stringMatching(/^notReady: topicLost/),
      });
      await untilDecided(creator, 'wait topicMissing');
      expect(replicators.map(({ state }) => state)).toEqual(['stopped']);
      expect(stage.b.proxy.changes(pathOf(topic))).toEqual([]);
      await make(stage.b.cluster, pathOf(topic));
      await untilDecided(creator, 'replicate sameShape');
      expect(replicators.map(({ state }) => state)).toEqual(['stopped', 'running']);
    },
  );

  it.each(KINDS)(
    'if %s is deleted on the remote, one call creates it again and replication restarts',
    async (_, make, path) => {
      const topic = await stage.topic(make, make);
      const { creator, replicators } = stage.startCreator(topic, ON);
      await untilDecided(creator, 'replicate sameShape');
      await rest(stage.b.cluster, 'DELETE', path.replace('X', pathOf(topic)));
      await waitFor('the replicator was started again', () => replicators.length === 2, 20_000);
      expect(creator.status().creation.counters.decisions.topicLost).toBe(1);
      expect(stage.b.proxy.changes(pathOf(topic))).toHaveLength(1);
      expect(await shapeOn(stage.b.admin, topic)).toEqual(await shapeOn(stage.a.admin, topic));
    },
  );

  it('adding partitions to the remote topic does not interrupt the replicator; adding them locally as well restarts it', async () => {
    const topic = await stage.topic(partitions(2), partitions(2));
    const { creator, replicators } = stage.startCreator(topic, ON);
    await untilDecided(creator, 'replicate sameShape');
    await rest(stage.b.cluster, 'POST', `persistent/${pathOf(topic)}/partitions`, 4);
    await untilDecided(creator, 'replicateMatching partitionMismatch');
    expect(creator.status().creation).toMatchObject({
      state: 'running',
      decision: { message: 'local: 2 partitions; remote: 4 partitions' },
    });
    await rest(stage.a.cluster, 'POST', `persistent/${pathOf(topic)}/partitions`, 4);
    await waitFor('the replicator was started again', () => replicators.length === 2, 20_000);
    expect(replicators.map(({ state, run }) => [state, run.scope])).toEqual([
      ['stopped', { type: 'partitioned', partitions: [0, 1] }],
      ['running', { type: 'partitioned', partitions: [0, 1, 2, 3] }],
    ]);
  });

  it('if an operator adds partitions on the local cluster, one call adds them on the remote, and replication restarts', async () => {
    const topic = await stage.topic(partitions(2), partitions(2));
    const { creator } = stage.startCreator(topic, ON, { watchMs: 60_000 });
    await waitFor('the replicator is running', () => decisionOf(creator) === 'replicate sameShape', 20_000);
    await rest(stage.a.cluster, 'POST', `persistent/${pathOf(topic)}/partitions`, 3);
    creator.check();
    await waitFor('the remote is expanded', () => creator.status().creation.counters.starts === 2, 20_000);
    expect(stage.b.proxy.changes(pathOf(topic))).toEqual([`POST persistent/${pathOf(topic)}/partitions`]);
    expect(await shapeOn(stage.b.admin, topic)).toEqual({ type: 'partitioned', partitions: 3, absent: [] });
  });
});

describe('topics that are created on both clusters at the same time', () => {
  /** Pairs of delays in milliseconds, one per cluster: how long after isthmus starts the operator creates the topic. */
  const MOMENTS = [
    [0, 0],
    [0, 40],
    [90, 0],
    [300, 320],
  ] as const;

  async function race(left: Make, right: Make, [leftMs, rightMs]: readonly [number, number]) {
    const topic = await stage.topic(nothing, nothing);
    const forth = stage.startCreator(topic, ON).creator;
    const back = stage.startCreator(topic, ON, { from: stage.b, to: stage.a }).creator;
    const create = async (make: Make, { cluster }: typeof stage.a, afterMs: number) => {
      await sleep(afterMs);
      // If isthmus has already created the topic on this cluster, the operator gets an error.
      await make(cluster, pathOf(topic)).catch(() => undefined);
    };
    await Promise.all([create(left, stage.a, leftMs), create(right, stage.b, rightMs)]);
    const looks = () =>
      [forth, back].map((each) => {
        const { decisions } = each.status().creation.counters;
        return Object.values(decisions).reduce((sum, times) => sum + times, 0);
      });
    let [outcomes, seen] = ['', looks()];
    await waitFor(
      'both directions have decided',
      () => {
        const now = [forth, back].map(decisionOf).join(', ');
        const isNew = now !== outcomes || !/^(replicate|stop) .*, (replicate|stop) /.test(now);
        if (isNew) [outcomes, seen] = [now, looks()];
        return !isNew && looks().every((count, i) => count >= (seen[i] ?? 0) + 2);
      },
      30_000,
    );
    const shapes = await Promise.all([stage.a, stage.b].map(({ admin }) => shapeOn(admin, topic)));
    await Promise.all([forth.stop(), back.stop()]);
    return { outcomes, shapes };
  }

  it.each<[string, Make, Make, RegExp]>([
    ['plain on both', plain, plain, /^replicate sameShape, replicate sameShape$/],
    ['3 partitions on both', partitions(3), partitions(3), /^replicate sameShape, replicate sameShape$/],
    ['2 segments on both', scalable(2), scalable(2), /^replicate sameShape, replicate sameShape$/],
    ['2 and 4 segments', scalable(2), scalable(4), /^replicate (sameShape|layoutsDiffer), replicate \1$/],
    ['2 and 3 partitions', partitions(2), partitions(3), /^(replicate sameShape|stop partitionMismatch), \1$/],
    [
      'plain and 3 partitions',
      plain,
      partitions(3),
      /^(replicate sameShape|stop typeMismatch), \1$|^stop (mixed|localIrregular), stop (mixed|localIrregular)$/,
    ],
    [
      'plain and 2 segments',
      plain,
      scalable(2),
      /^(replicate sameShape|stop kindMismatch), \1$|^stop (both|localIrregular), stop (both|localIrregular)$/,
    ],
  ])(
    'topics that are created on both clusters at the same time are replicated in both directions, or in neither with a reason: %s',
    async (_, left, right, end) => {
      for (const { outcomes, shapes } of await Promise.all(MOMENTS.map((moments) => race(left, right, moments)))) {
        expect(outcomes).toMatch(end);
        for (const { type } of shapes) expect(type).not.toMatch(/orphans|Orphans|Partial|unknown|missing/);
        if (/^replicate sameShape/.test(outcomes)) expect(shapes[0]).toEqual(shapes[1]);
      }
    },
  );
});
