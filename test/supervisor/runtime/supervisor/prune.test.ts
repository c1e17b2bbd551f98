/** What `supervisor.prune()` says about a cluster that it cannot prune. */
import type { SupervisedCluster } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { openBroker } from 'isthmus/adapters/storage';
import { expect, it } from 'vitest';
import { supervise, TestCluster, virtualTime } from './stage.js';

const NO_PORT = expect.stringMatching(/^prune\(\) has deleted nothing of x on a, .* no port `prune`/);

it('without the port, prune resolves, and one notice for the cluster says that it has deleted nothing', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  b.topicPorts = { prune: () => undefined };
  const { supervisor, advance, eventsOf } = supervise([a.ports(), b.ports()], { topics: { x: {}, y: {} } });
  await advance(5_000);
  expect(eventsOf('notice')).toEqual([]);

  for (let i = 0; i < 3; i++) await supervisor.prune();
  await advance();
  expect(eventsOf('notice')).toEqual([{ type: 'notice', place: { cluster: 'a', topic: 'x' }, message: NO_PORT }]);
  expect([eventsOf('failed'), eventsOf('problem'), eventsOf('obstacle')]).toEqual([[], [], []]);
  await supervisor.stop();
});

it('prune says nothing about a cluster that this process only sends to', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  a.topicPorts = { prune: () => undefined };
  const whole = b.ports();
  const destination: SupervisedCluster = {
    name: 'b',
    async openTopic(name, context) {
      const ports = await whole.openTopic(name, context);
      return ports.remote === undefined ? {} : { remote: ports.remote };
    },
  };
  const { supervisor, advance, eventsOf } = supervise([a.ports(), destination], { topics: { x: {} } });
  a.write('x');
  await advance(5_000);
  await supervisor.prune();
  await advance();
  expect([b.copies('x'), eventsOf('notice')]).toEqual([1, []]);
  await supervisor.stop();
});

it('prune also reports the missing port of a topic that sleeps', async () => {
  const { clock } = virtualTime();
  const a = await openBroker(memoryStorage(), { cluster: 'a', remotes: ['b'], clock, codecs: {} });
  const b = await openBroker(memoryStorage(), { cluster: 'b', remotes: ['a'], clock, codecs: {} });
  for (const broker of [a, b]) await broker.createTopic('x');
  const withoutPort: SupervisedCluster = {
    ...a,
    openTopic(name) {
      const { prune: _, ...ports } = a.openTopic(name);
      return ports;
    },
  };
  const { supervisor, advance, eventsOf } = supervise([withoutPort, b], { topics: { x: {} }, sleepAfterMs: 5_000 });
  await advance(120_000);
  expect(supervisor.status().topics).toMatchObject([{ topic: 'x', isAsleep: true }]);

  for (let i = 0; i < 2; i++) await supervisor.prune();
  await advance();
  expect(eventsOf('notice').map(({ message }) => message)).toEqual([NO_PORT]);
  await supervisor.stop();
});
