/** The setting `classicTopics`. test/servers/pulsar/long/topic-creation-classic.pulsar.test.ts has the whole table on real brokers. */
import type { SupervisorOptions } from 'isthmus';
import { expect, it } from 'vitest';
import { classicJob } from '../../../../src/pulsar/classic/index.js';
import type { ClassicTopics } from '../../../../src/pulsar/classic/ports/index.js';
import { parseConfig } from '../../../../src/pulsar/cli/config/index.js';
import type { TopicShape } from '../../../../src/supervisor/core/topic-creation/index.js';
import { supervise, TestCluster } from '../../../supervisor/runtime/supervisor/stage.js';

const X = 't/n/x';
const CREATE = { 't/n/*': { createTopics: true } };

function start(
  classicTopics: SupervisorOptions['classicTopics'],
  counts: Record<string, number>,
  more: Record<string, Partial<ClassicTopics>> = {},
) {
  const clusters = ['a', 'b', 'c'].map((name) => {
    const ports = {
      names: async () => [],
      replication: async () => undefined,
      release: async () => false,
      storedAudits: () => [],
      shapes: async (_, selects) => {
        const partitions = counts[name];
        return new Map<string, TopicShape>(
          partitions && selects(X) ? [[X, { type: 'partitioned', partitions, absent: [] }]] : [],
        );
      },
      destinations: async () => (name === 'a' ? ['a', 'b'] : [name]),
      create: async (_, creation) =>
        void Object.assign(counts, { [name]: 'partitions' in creation && creation.partitions }),
      ...more[name],
    } satisfies Partial<ClassicTopics>;
    return { ...new TestCluster(name).ports(), classicTopics: { ...ports, job: classicJob } };
  });
  const { supervisor, advance } = supervise(clusters, { topics: {}, classicTopics });
  const outcome = async () => {
    await advance(60_000);
    return [counts, ...supervisor.status().problems.map(({ cause }) => cause)];
  };
  return { supervisor, outcome };
}

const fails = () => Promise.reject(new Error('403'));

it('a topic is created only when the setting allows it, and only where its policy replicates it', async () => {
  const { supervisor, outcome } = start(undefined, { a: 2 });
  expect(await outcome()).toEqual([{ a: 2 }]);
  supervisor.change({ topics: {}, classicTopics: { [X]: { createTopics: false }, ...CREATE } });
  expect(await outcome()).toEqual([{ a: 2 }, 'topicMissing: local: 2 partitions; remote: no topic']);
  supervisor.change({ topics: {}, classicTopics: CREATE });
  expect(await outcome()).toEqual([{ a: 2, b: 2 }]);
});

it.each([
  ['a destination that does not answer', { b: { shapes: fails } }, /cannot be compared: 403/],
  ['a refused creation', { b: { create: fails } }, /the attempt to create it: 403/],
  ['a missing namespace', { b: { shapes: async () => undefined } }, /^namespaceMissing/],
  ['a policy with other names of the clusters', { a: { destinations: async () => ['east', 'b'] } }, /has east, b/],
])('%s is a problem, and nothing is created', async (_, more, cause) => {
  expect(await start(CREATE, { a: 2 }, more).outcome()).toEqual([{ a: 2 }, expect.stringMatching(cause)]);
});

it.each([
  [{ 't/*/x': {} }, /only the last part/],
  [{ x: {} }, /tenant\/namespace\/topic/],
  [{ [X]: { onPartitionMismatch: 'expand' } }, /needs createTopics/],
  [{ [X]: { onPartitionMismatch: 'shrink' } }, /stop.* expand/],
  [{ [X]: { directions: [] } }, /directions/],
  [{ [X]: { audit: 'often' } }, /audit.*true, false or positions/],
  [{ [X]: { subscriptions: { billing: true } } }, /subscriptions/],
])('the library and the configuration file refuse classicTopics of %j', (classicTopics, rule) => {
  expect(() => start(classicTopics as never, {})).toThrow(rule);
  const cluster = (name: string) => ({ serviceUrls: `pulsar://${name}`, adminUrls: `http://${name}` });
  const text = JSON.stringify({ clusters: { a: cluster('a'), b: cluster('b') }, classicTopics });
  expect(() => parseConfig(text, 'isthmus.yaml')).toThrow(rule);
});
