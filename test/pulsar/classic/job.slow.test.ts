/** A Pulsar cluster brings the job for the classic topics to the supervisor. */
import { createSupervisor, type SupervisedCluster } from 'isthmus';
import { expect, it } from 'vitest';
import { defaultCodecs } from '../../../src/platform/index.js';
import { supervisedCluster } from '../../../src/pulsar/adapter/cluster/index.js';
import { TestCluster } from '../../supervisor/runtime/supervisor/stage.js';
import { onStage, pass, TOPIC } from './stage.js';

const SETTINGS = { topics: {}, classicTopics: { [TOPIC]: { audit: true } }, defaults: { auditIntervalSeconds: 10 } };
const REFUSAL = `${TOPIC}: classicTopics needs two Pulsar clusters`;

/** Forwards each call, as a host does that logs or traces its clusters. */
const forwarding = (cluster: SupervisedCluster) =>
  Object.fromEntries(
    Object.entries(cluster).map(([name, member]) => [
      name,
      typeof member === 'function' ? (...given: unknown[]) => member(...given) : member,
    ]),
  ) as unknown as SupervisedCluster;

it.each<[string, (cluster: SupervisedCluster) => SupervisedCluster]>([
  ['a copy', (cluster) => ({ ...cluster })],
  ['a derived object', (cluster) => Object.create(cluster)],
  ['a proxy', (cluster) => new Proxy(cluster, {})],
  ['functions that forward', forwarding],
])('a supervisor audits classic topics if the host wraps each Pulsar cluster in %s', (_, wrap) =>
  onStage({}, async (stage) => {
    const clusters = ['a', 'b'].map((name) => wrap(supervisedCluster(stage.connect(name))));
    const supervisor = createSupervisor({ clusters }, { ...SETTINGS, codecs: await defaultCodecs() });
    supervisor.start();
    await pass(40_000);
    await stage.write('a', 2);
    await stage.drop(3);
    await stage.write('a', 2);
    await pass(60_000);
    expect(supervisor.status().audits[0]?.difference).toContain('3 messages missing');
    await supervisor.stop();
  }),
);

it('a supervisor without a Pulsar cluster refuses classicTopics, at its creation and at a change', () => {
  const clusters = ['a', 'b'].map((name) => new TestCluster(name).ports());
  expect(() => createSupervisor({ clusters }, SETTINGS)).toThrow(REFUSAL);
  expect(() => createSupervisor({ clusters }, { topics: {} }).change(SETTINGS)).toThrow(REFUSAL);
});

it('a supervisor with only one Pulsar cluster refuses classicTopics', () =>
  onStage({}, async (stage) => {
    const clusters = [supervisedCluster(stage.connect('a')), new TestCluster('b').ports()];
    expect(() => createSupervisor({ clusters }, SETTINGS)).toThrow(REFUSAL);
  }));
