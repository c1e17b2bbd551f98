/** The standby of a classic topic: `switch`, `resync`, `end`, `check` and `run`. */
import { NAMESPACE, TOPIC } from '../../pulsar/classic/stage.js';
import { type Step, scenesOf, startProgram } from '../scene.js';
import {
  ALL,
  after30s,
  deleted,
  halfConsumed,
  namespaceHas,
  on,
  ran,
  running,
  SYNCED,
  subscribed,
  topicHas,
} from './steps.js';

const SWITCH = `switch ${TOPIC} --from a --to b`;
const LOST = `switch ${TOPIC} --lost a --to b`;
const RESYNC = `resync ${TOPIC} --from a --to b`;
const END = `end ${TOPIC}`;
const CONFIG = { classicTopics: { [TOPIC]: SYNCED } };
const AUDITED = { classicTopics: { [ALL]: { ...SYNCED, audit: true } } };

const after = (...all: Step[]) => ({ config: CONFIG, senders: ['a', 'b'], prepare: [halfConsumed, ...all] });
const mirrored = ran(CONFIG);
const consumed = on('a', (site) => site.consume('m3'));
const drilled = [mirrored, on('b', (site) => site.consume())];
const connected = (cluster: string) => on(cluster, (site) => site.connect());
const created =
  (topic: string): Step =>
  (stage) => {
    stage.broker('b').createClassic(topic, 0);
    stage.broker('a').createClassic(topic, 0)[0]?.subscribe('billing', 'earliest');
  };

export const CLASSIC_SCENES = [
  scenesOf(
    'a mirror',
    { ...after(mirrored, consumed), partitions: 2 },
    [SWITCH, 0, 'continue with 1'],
    [`${SWITCH} --dry-run --yes`, 0, 'would miss 0'],
  ),
  scenesOf(
    'a mirror without a restart of its brokers',
    { ...after(async (stage) => (await startProgram(stage, CONFIG)).stop()), partitions: 2 },
    [LOST, 0, 'returns as its mirror'],
    [`${LOST} --dry-run`, 0, 'would become'],
  ),
  scenesOf(
    'a stopped sync',
    after(mirrored),
    [`resync ${TOPIC} --from b --to a --yes`, 1, 'Only isthmus switch'],
    [END, 1, 'still selects'],
  ),
  scenesOf('a mirror whose use is unknown', { ...after(mirrored), config: {} }, [END, 1, 'add --yes']),
  scenesOf('two topics', { ...after(created(`${NAMESPACE}/other`)), config: AUDITED }, [
    'switch --all --from a --to b',
    0,
    '2 subscriptions: 2 done',
  ]),
  scenesOf(
    'no mirror',
    after(),
    [LOST, 1, 'Create it there'],
    [`${SWITCH} --dry-run`, 1, 'b lacks'],
    [`switch ${TOPIC} other --from a --to b`, 1, 'no subscription'],
    ['status', 1, 'no process'],
  ),
  scenesOf(
    'no topic on the standby',
    after((stage) => stage.block(), deleted('b')),
    [SWITCH, 1, 'does not have the topic'],
  ),
  scenesOf('consumers on the active cluster', after(connected('a')), [SWITCH, 1, 'Stop them first']),
  scenesOf(
    'a standby with a gap',
    after(mirrored, (stage) => stage.drop(2)),
    [SWITCH, 1, '--force'],
    [`${SWITCH} --dry-run`, 1, 'would not succeed'],
    [`${SWITCH} --force`, 0, '2 messages not delivered'],
  ),
  scenesOf('a declined switch', { ...after((stage) => stage.drop(2)), answer: false }, [
    `${SWITCH} --force`,
    1,
    'nothing was changed',
  ]),
  scenesOf(
    'an unlisted subscription',
    { ...after(subscribed('a', 'shipping')), isPartial: true },
    [SWITCH, 1, 'shipping'],
    ['check', 0, 'shipping'],
  ),
  scenesOf('an unlisted retry topic', { ...after(created(`${TOPIC}-billing-RETRY`)), isPartial: true }, [
    SWITCH,
    1,
    'RETRY',
  ]),
  scenesOf(
    'a standby that refuses applications',
    after(
      mirrored,
      (stage) => stage.broker('a').setRights(NAMESPACE, 'app', ['consume']),
      topicHas('b', { maxProducersPerTopic: 1 }),
    ),
    [`${SWITCH} --dry-run`, 0, 'can refuse the applications'],
  ),
  scenesOf(
    'a drill',
    { ...after(drilled), partitions: 2 },
    [`${RESYNC} --yes`, 0, 'is now a mirror'],
    [RESYNC, 1, 'add --yes'],
    [`${RESYNC} --dry-run --yes`, 0, 'would become'],
    [`switch ${TOPIC} --from b --to a`, 1, 'add --yes'],
  ),
  scenesOf('a declined resync', { ...after(drilled), answer: false }, [RESYNC, 1, 'nothing was changed']),
  scenesOf(
    'consumers on the standby',
    {
      ...after(
        mirrored,
        connected('b'),
        on('b', (site) => site.consume()),
      ),
      partitions: 2,
    },
    [`${RESYNC} --yes`, 1, 'Stop them first'],
    [SWITCH, 1, 'With --yes'],
    [`${SWITCH} --yes`, 0, 'is now a mirror'],
  ),
  scenesOf(
    'an unused mirror',
    { ...after(ran(AUDITED)), config: {}, partitions: 2 },
    [`${END} --yes`, 0, 'removed the unused mirror'],
    [`${END} --dry-run --yes`, 0, 'would remove'],
  ),
  scenesOf('a used mirror', { ...after(drilled), config: {} }, [`${END} --yes`, 0, 'stays on b']),
  scenesOf('a process that still syncs', { ...after(running(CONFIG)), config: {} }, [
    `${END} --yes`,
    1,
    'still audits or syncs',
  ]),
  scenesOf('a limit of consumers', { ...after(topicHas('b', { maxConsumersPerTopic: 1 })), config: AUDITED }, [
    'check',
    1,
    'maxConsumersPerTopic',
  ]),
  scenesOf('only Shared subscriptions', after(namespaceHas('b', { subscriptionTypesEnabled: ['Shared'] })), [
    'check',
    1,
    'add Exclusive',
  ]),
  scenesOf('old brokers', { ...after(), settings: { olderVersion: '3.0.7' } }, ['check', 1, 'upgrade its brokers']),
  scenesOf('a synced topic', after(after30s(consumed)), ['run', 0, '']),
  scenesOf(
    'a subscription that Pulsar replicates',
    after(mirrored, (stage) => Object.assign(stage.topic('a').stored, { replicated: new Set(['billing']) })),
    [`${SWITCH} --dry-run`, 0, 'test consumers under that name'],
    ['check', 0, 'test consumers under that name'],
  ),
  scenesOf('a lost standby', { ...after(mirrored), names: ['a', 'b', 'c'] }, [
    `switch ${TOPIC} billing --lost c --to b`,
    1,
    'the active cluster is a',
  ]),
  scenesOf('unrelated topics', { ...after(subscribed('b', 'billing')), senders: [] }, [
    `switch ${TOPIC} billing --from a --to b`,
    1,
    'replicat',
  ]),

  scenesOf('no topic on the active cluster', { ...after(deleted('a')), senders: [] }, [
    `switch ${TOPIC} billing --from a --to b`,
    1,
    'does not have the topic',
  ]),
  scenesOf(
    'a topic for a third cluster',
    { ...after((stage) => stage.replicate('a', 'c'), subscribed('b', 'billing')), names: ['a', 'b', 'c'], senders: [] },
    [`switch ${ALL} billing --from a --to b`, 1, 'replicate'],
    [`resync ${ALL} billing --from a --to b --yes`, 1, 'replicate'],
  ),
  scenesOf('a consumer that returns', { ...after(mirrored, consumed), race: [/^a subscribe/, connected('a')] }, [
    SWITCH,
    1,
    'Stop them first',
  ]),
  scenesOf(
    'a consumer that comes during a resync',
    { ...after(drilled), race: [/^a GET .*internalStats/, connected('b')] },
    [`${RESYNC} --yes`, 1, 'Stop them first'],
  ),
  scenesOf(
    'a consumer that returns to the old cluster',
    {
      ...after(
        mirrored,
        connected('b'),
        on('b', (site) => site.consume()),
      ),
      answer: true,
      race: [/Continue\?/, connected('a')],
    },
    [SWITCH, 1, 'Stop them first'],
  ),
  scenesOf(
    'a gap during a switch',
    {
      ...after(mirrored, consumed),
      isPartial: true,
      race: [
        /^b connect/,
        [
          on('b', (site) => site.clear()),
          (stage) => {
            stage.broker('b').end('stopped');
            stage.broker('b').start();
          },
        ],
      ],
    },
    [SWITCH, 1, 'was interrupted'],
  ),
  scenesOf('a subscription that only the lost cluster may have had', { ...after(), config: {} }, [
    `switch ${ALL} billing --lost a --to b`,
    1,
    'If a had it',
  ]),
  scenesOf(
    'an audit of the other direction',
    { ...after(ran({ classicTopics: { [TOPIC]: { audit: true } } })), senders: ['a'], config: {} },
    [`${END} --to a --yes`, 1, 'no records of it exist'],
  ),
];
