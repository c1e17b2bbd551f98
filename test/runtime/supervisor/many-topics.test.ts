/** A supervisor with many topics does not block other work. */
import { expect, it } from 'vitest';
import { deferred } from '../../../src/platform/index.js';
import { supervise, TestCluster } from './stage.js';

const topicsOf = (count: number) =>
  Object.fromEntries(
    Array.from({ length: count }, (_, i) => [`public/default/t${i}`, { directions: [['a', 'b']] as const }]),
  );

it('a leader starts at most 32 layout controllers at once', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  const answered = deferred<void>();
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
