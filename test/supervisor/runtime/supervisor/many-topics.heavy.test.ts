/** A supervisor with many topics does not block other work, and does less for each of them. */
import type { SupervisedTopic } from 'isthmus';
import { expect, it } from 'vitest';
import { supervise, TestCluster } from './stage.js';

const topicsOf = (count: number) =>
  Object.fromEntries(
    Array.from({ length: count }, (_, i) => [`public/default/t${i}`, { directions: [['a', 'b']] as const }]),
  );

it('a leader starts at most 32 layout controllers at once', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  const answered = Promise.withResolvers<void>();
  let requests = 0;
  a.topicPorts = {
    repairLayout: () => {
      requests++;
      return answered.promise;
    },
  };
  const { supervisor, advance } = supervise([a.ports(), b.ports()], { topics: topicsOf(40) });
  await advance();
  expect(requests).toBe(32);
  answered.resolve();
  await advance();
  expect(supervisor.controllers()).toHaveLength(80);
  await supervisor.stop();
});

it('the periodic check visits many topics in slices', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  // Without replicators and controllers, the test is quick.
  for (const cluster of [a, b]) Object.assign(cluster.topicPorts, { source: undefined, layoutHost: undefined });
  const visits = new Map<number, number>();
  const ports = a.ports({
    openTopic: (name) =>
      Object.defineProperty(a.openTopic(name), 'layout', {
        get: () => void visits.set(now(), (visits.get(now()) ?? 0) + 1),
      }),
  });
  const { supervisor, advance, now } = supervise([ports, b.ports()], { topics: topicsOf(300) });
  await advance();
  visits.clear();
  await advance(6_000);
  expect([...visits.values()].slice(0, 2)).toEqual([249, 51]);
  await supervisor.stop();
});

it.each([
  { topics: 10, controller: {}, afterMs: 60_000 },
  { topics: 1_000, controller: {}, afterMs: 100_000 },
  { topics: 2_500, controller: {}, afterMs: 240_000 },
  { topics: 1_000, controller: { antiEntropyMs: 20_000 }, afterMs: 20_000 },
])(
  'with $topics topics and $controller, a layout is sent again after $afterMs ms',
  async ({ topics, controller, afterMs }) => {
    const clusters = [new TestCluster('a'), new TestCluster('b')];
    const LAST = `public/default/t${topics - 1}`;
    // Only one topic has controllers, and none has replicators, so the test is quick.
    const ports = clusters.map((cluster) =>
      cluster.ports({
        openTopic: (name) =>
          (name === LAST ? { layoutHost: cluster.openTopic(name).layoutHost } : {}) as SupervisedTopic,
      }),
    );
    const { supervisor, advance } = supervise(ports, { topics: topicsOf(topics), controller });
    const exchanges = () => supervisor.topic(LAST)?.controller('a')?.exchanges().get('b')?.succeeded;
    await advance(2_000);
    const atStart = exchanges() ?? Number.NaN;
    await advance(afterMs - 3_000);
    expect(exchanges()).toBe(atStart);
    // An unchanged layout waits up to 5 s for those of other topics.
    await advance(3_000 + 5_000);
    expect(exchanges()).toBe(atStart + 1);
    await supervisor.stop();
  },
  60_000,
);
