/** A broker deletes a loaded topic that is idle and has no subscription, so a pattern must not load a local one. */
import { createSupervisor } from 'isthmus';
import { expect, it, vi } from 'vitest';
import { defaultCodecs } from '../../../src/platform/index.js';
import { supervisedCluster } from '../../../src/pulsar/adapter/cluster/index.js';
import type { ClassicTopicSettings } from '../../../src/supervisor/core/selection/index.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from './stage.js';

const ALL = `${NAMESPACE}/*`;
const NAME = `persistent://${TOPIC}`;
const BOTH = { audit: true, subscriptions: ['billing'] };

const isLoaded = (stage: Stage) => stage.broker('a').loaded.has(NAME);

const withIdleTopic = (script: (stage: Stage) => Promise<void>) =>
  onStage({ senders: [] }, async (stage) => {
    await stage.write('a', 2);
    stage.broker('b').deleteTopic(NAME);
    stage.broker('a').unload(NAME);
    await script(stage);
  });

async function supervise(stage: Stage, settings: ClassicTopicSettings = BOTH) {
  const a = stage.connect('a');
  const supervisor = createSupervisor(
    { clusters: [a, stage.connect('b')].map((one) => supervisedCluster(one)) },
    { topics: {}, classicTopics: { [ALL]: settings }, codecs: await defaultCodecs() },
  );
  const problems = () => supervisor.status().problems.map(({ code, cause }) => `${code}: ${cause}`);
  return { supervisor, problems, ports: a.classicTopics };
}

async function run(stage: Stage, settings?: ClassicTopicSettings) {
  const running = await supervise(stage, settings);
  running.supervisor.start();
  await pass(40_000);
  return running;
}

it.each([
  [BOTH, [expect.stringMatching(/^patternEmpty: Pulsar replicates no such topic/)]],
  [{ createTopics: true }, []],
])('a pattern with %j does not load an idle local topic', (settings, expected) =>
  withIdleTopic(async (stage) => {
    const { problems } = await run(stage, settings);
    expect(isLoaded(stage)).toBe(false);
    await pass(330_000);
    expect([isLoaded(stage), problems()]).toEqual([false, expected]);
  }),
);

it.each<[string, (stage: Stage) => unknown]>([
  ['it gets a subscription', (stage) => stage.topic('a').subscribe('billing', 'earliest')],
  ['another cluster has it', (stage) => stage.broker('b').createClassic(TOPIC, 0)],
  ['its policy replicates it', (stage) => stage.replicate('a', 'b')],
])('the topic is read when %s, and is not asked for stored cursors again', (_, change) =>
  withIdleTopic(async (stage) => {
    const { ports } = await run(stage);
    change(stage);
    stage.broker('a').unload(NAME);
    await pass(30_000);
    const asked = vi.spyOn(ports, 'storedCursors');
    expect(isLoaded(stage)).toBe(true);
    await pass(40_000);
    expect(asked).not.toHaveBeenCalled();
  }),
);

it('the topic is reported and not loaded while the other cluster is down', () =>
  withIdleTopic(async (stage) => {
    stage.broker('b').end('killed');
    const { problems } = await run(stage);
    await pass(330_000);
    expect(isLoaded(stage)).toBe(false);
    expect(problems()).toContainEqual(expect.stringMatching(/^lagUnknown: .* not all clusters/));
    expect(problems().join()).not.toContain('patternEmpty');
  }));

it('the topic is reported and not loaded when its stored cursors can no longer be read', () =>
  withIdleTopic(async (stage) => {
    const { problems, ports } = await run(stage);
    vi.spyOn(ports, 'storedCursors').mockRejectedValue(new Error('status 500'));
    await pass(330_000);
    expect([isLoaded(stage), problems()]).toEqual([false, [expect.stringMatching(/^lagUnknown: .*status 500/)]]);
  }));

it('a topic whose stored cursors have never been readable is read', () =>
  withIdleTopic(async (stage) => {
    const { supervisor, ports } = await supervise(stage);
    vi.spyOn(ports, 'storedCursors').mockRejectedValue(new Error('status 403'));
    supervisor.start();
    await pass(30_000);
    expect(isLoaded(stage)).toBe(true);
  }));

it('the check of old brokers does not load the topic', () =>
  withIdleTopic(async (stage) => {
    const { supervisor, ports } = await supervise(stage);
    vi.spyOn(ports, 'brokers').mockResolvedValue({ version: '3.0.0', clusters: ['a', 'b'] });
    const { findings } = await supervisor.check();
    expect([isLoaded(stage), findings.find(({ what }) => what.includes('3.0.0'))?.severity]).toEqual([false, 'advice']);
  }));

it.each(['end', 'accept-loss'])('%s with a pattern does not load the topic', (command) =>
  withIdleTopic(async (stage) => {
    await stage.call(`${command} ${ALL}`, { classicTopics: { [ALL]: BOTH } });
    expect(isLoaded(stage)).toBe(false);
  }),
);
