/** Names such as `a%20b`, which Pulsar 5.0.2 decodes in the path of a scalable topic, on the simulated Pulsar. */
import { expect, it } from 'vitest';
import { PulsarAdmin, pulsarTopicAdmin } from '../../../../src/pulsar/adapter/index.js';
import { runCommand } from '../../../sweep/command.js';
import { factsOf } from '../../../sweep/facts.js';
import { take } from '../../../sweep/scene.js';
import { answering } from '../../../sweep/scenes/steps.js';
import { addressesOf } from '../../../world/on-model.js';
import { NAMESPACE, onStage, pass, type Stage } from '../../classic/stage.js';

const [TOPIC, OTHER] = [`${NAMESPACE}/a%20b`, `${NAMESPACE}/a b`];
const REPLICATED = { topics: { [TOPIC]: { directions: ['a -> b'], createTopics: true } } };
const DECODING = { senders: [], settings: { decodesNames: true } };

function create(stage: Stage, topic: string, clusters = ['a', 'b']): void {
  for (const name of clusters) stage.broker(name).controller.create(topic, 1);
}

const factsAbout = (stage: Stage, topic: string) =>
  [...factsOf(Object.values(stage.brokers))].filter((fact) => fact.includes(topic) && !fact.includes('record'));

async function isthmus(stage: Stage, line: string, config: object): Promise<string> {
  const { exit, lines } = await runCommand(stage, { line, config });
  return `${exit}: ${lines.join('\n')}`;
}

it.each([
  ['replication', { topics: { [TOPIC]: {} } }, ['a', 'b']],
  ['replication that would create it', REPLICATED, ['a']],
  ['a move', { moves: { [TOPIC]: { from: 'a', to: 'b', as: `${NAMESPACE}/new`, partitions: 0 } } }, ['a']],
])('%s refuses a misread name, and changes neither topic', (_, config, clusters) =>
  onStage(DECODING, async (stage) => {
    create(stage, TOPIC, clusters);
    create(stage, OTHER);
    const facts = () => [TOPIC, OTHER].map((topic) => factsAbout(stage, topic));
    const before = facts();
    expect(await isthmus(stage, 'check', config)).toMatch(/^1: .*the name of another topic/s);
    const program = stage.program('one', config);
    await pass(40_000);
    expect(JSON.stringify(program.status().problems)).toContain('the name of another topic');
    expect(facts()).toEqual(before);
  }),
);

it('5.0.1 replicates such a name. After an upgrade of the brokers, end frees that topic, and leaves the other alone', () =>
  onStage({ senders: [] }, async (stage) => {
    create(stage, TOPIC);
    const program = stage.program('one', REPLICATED);
    await pass(15_000);
    stage.broker('a').controller.segmentsOf(TOPIC)[0]?.append(stage.entry());
    expect(await isthmus(stage, `verify ${TOPIC}`, REPLICATED)).toMatch(/^0: .*equal: 1 message/s);
    await program.stop();

    for (const broker of Object.values(stage.brokers)) Object.assign(broker.settings, DECODING.settings);
    create(stage, OTHER);
    const { controller, disk } = stage.broker('a');
    controller.subscribe(OTHER, disk.scalables.get(OTHER) ?? expect.unreachable(), 'isthmus.b', 'QUEUE');
    const before = factsAbout(stage, OTHER);
    const left = () => factsAbout(stage, TOPIC).filter((fact) => /subscription|scales/.test(fact));
    expect(left()).not.toEqual([]);
    expect(await isthmus(stage, `end ${TOPIC}`, { topics: {} })).toMatch(/^0: .*removed/s);
    expect([left(), factsAbout(stage, OTHER)]).toEqual([[], before]);
  }));

it.each([false, true])('permissions go to the named topic alone, with decodesNames %s', (decodesNames) =>
  onStage({ senders: [], settings: { decodesNames } }, async (stage) => {
    for (const topic of [TOPIC, OTHER]) create(stage, topic);
    const admin = new PulsarAdmin({ urls: [addressesOf('a').adminUrl] });
    await admin.classic.setRights(`topic://${TOPIC}`, 'app', ['consume']);
    const { rights } = stage.broker('a').disk;
    expect([...rights.keys()].filter((name) => name.includes(`${NAMESPACE}/`))).toEqual([TOPIC]);
  }),
);

it('on 5.0.1, a resync rewinds the topic a+b, and not the one with its encoded name', () =>
  onStage({ senders: [] }, async (stage) => {
    const topics = [`${NAMESPACE}/a+b`, `${NAMESPACE}/a%2Bb`];
    const subscriptions = topics.map((topic) => {
      create(stage, topic);
      for (const { controller, disk } of Object.values(stage.brokers))
        controller.subscribe(topic, disk.scalables.get(topic) ?? expect.unreachable(), 'app', 'STREAM');
      const [segment] = stage.broker('b').controller.segmentsOf(topic);
      segment?.append(stage.entry());
      segment?.subscriptions.get('app')?.clear();
      return segment?.subscriptions.get('app');
    });
    const config = { topics: { [`${NAMESPACE}/a+b`]: { subscriptions: ['app'] } } };
    const preparing = stage.program('one', { topics: {} });
    await pass(15_000);
    await preparing.stop();
    expect(await isthmus(stage, `resync ${topics[0]} app --from a --to b --yes`, config)).toMatch(/^0: .*is rewound/s);
    expect(subscriptions.map((one) => one?.backlog)).toEqual([1, 0]);
  }));

it('a classic topic with such a name is moved, also beside the scalable topic with the decoded name', () =>
  onStage(DECODING, async (stage) => {
    create(stage, OTHER);
    stage.broker('a').createClassic(TOPIC, 0)[0]?.append(stage.entry());
    const config = { moves: { [TOPIC]: { from: 'a', to: 'b' } } };
    const program = stage.program('one', config);
    await pass(15_000);
    expect(await isthmus(stage, `cutover ${TOPIC} --terminate`, config)).toMatch(
      /^0: .*1 message compared, all equal/s,
    );
    await program.stop();
    expect(await isthmus(stage, `end ${TOPIC}`, {})).toMatch(/^0: .*removed/s);
  }));

it.each([
  ['is 5.0.2', 200, '5.0.2', 'unsupported', 'refused'],
  ['is hidden', 403, '', 'unsupported', 'refused'],
  ['cannot be read', 503, '', 'unavailable', 'failed'],
])('if the version %s, the other topic is neither read, created nor changed', (_, status, text, failure, result) =>
  onStage(DECODING, async (stage) => {
    create(stage, OTHER);
    await take(answering('a', /brokers.version/, text, status), stage);
    const before = factsOf([stage.broker('a')]);
    const options = { urls: [addressesOf('a').adminUrl] };
    const { lookUps, create: createTopic, addAttributes } = pulsarTopicAdmin(options);
    const [name, { signal }] = [{ tenant: 'geo', namespace: 'shop', name: 'a%20b' }, new AbortController()];
    const attributes = { subscriptions: { app: 'QUEUE' }, properties: {}, policies: {} };
    expect(await lookUps.segments(name, signal)).toMatchObject(status === 503 ? { failure } : { type: 'missing' });
    expect(await lookUps.segment(name, { segmentId: 0, start: 0 }, signal)).toMatchObject({ failure });
    expect(await lookUps.attributes(name, 'scalable', signal)).toMatchObject({ failure });
    const creation = { type: 'createScalable', starts: [0], segments: 1 } as const;
    expect(await createTopic(name, creation, signal)).toMatchObject({ type: result });
    expect(await addAttributes?.(name, 'scalable', attributes, signal)).toMatchObject({ type: result });
    const admin = new PulsarAdmin(options);
    const layout = await admin.scalableLayout(TOPIC);
    expect(layout.type).toBe(status === 503 ? 'unavailable' : 'notFound');
    await admin.split(TOPIC, 0);
    await admin.deleteScalable(TOPIC);
    expect(factsOf([stage.broker('a')])).toEqual(before);
  }),
);
