/** Classic topics with gaps: `verify`, its repair, the audit and `accept-loss`. */
import { lose, REPAIR } from '../../pulsar/classic/gaps.js';
import { NAMESPACE, TOPIC } from '../../pulsar/classic/stage.js';
import { urlsOf } from '../command.js';
import { type Step, scenesOf } from '../scene.js';
import {
  ALL,
  addSchema,
  deleted,
  namespaceHas,
  on,
  producing,
  ran,
  running,
  subscribed,
  topicHas,
  wait,
} from './steps.js';

const VERIFY = `verify ${TOPIC}`;
const ACCEPT = `accept-loss ${TOPIC}`;
const AUDITED = { classicTopics: { [ALL]: { audit: true } } };

const copied: Step = (stage) => stage.write('a', 1);
const dropped: Step = (stage) => stage.drop(2);
const gap = [copied, dropped];
const reported = [wait(60), gap, copied, wait(130)];
const secondTopic: Step = (stage) => {
  stage.broker('b').createClassic(`${NAMESPACE}/other`, 0);
  stage.broker('a').createClassic(`${NAMESPACE}/other`, 0)[0]?.append(stage.entry());
};
const lostWithSchema: Step = (stage) => lose(stage, [stage.entry({ schemaVersion: addSchema(stage, 'a', 'one') })]);
const quota = (limitSize: number, limitTime: number) => ({ limitSize, limitTime, policy: 'consumer_backlog_eviction' });
const refusedRepair = (name: string, says: string, ...all: Step[]) =>
  scenesOf(name, { prepare: [...all] }, [REPAIR, 1, says]);

export const VERIFY_SCENES = [
  scenesOf(
    'a gap',
    { senders: ['a', 'b'], prepare: gap },
    [VERIFY, 1, '2 messages missing'],
    [REPAIR, 0, '2 messages sent again'],
    [`${REPAIR} --dry-run --yes`, 1, 'would send 2'],
  ),
  scenesOf('a gap in one of two topics', { partitions: 2, prepare: [secondTopic, gap] }, [
    `verify ${ALL}`,
    1,
    '2 messages missing',
  ]),
  scenesOf('a gap on one of three clusters', { names: ['a', 'b', 'c'], prepare: gap }, [
    VERIFY,
    1,
    '2 messages missing',
  ]),
  scenesOf(
    'replication is switched off',
    { senders: ['a', 'b'], prepare: [copied, (stage) => stage.replicate('a'), copied] },
    [VERIFY, 1, 'has no replicator'],
  ),
  scenesOf(
    'only the policy shows a missing replicator',
    {
      senders: ['b'],
      prepare: [copied, namespaceHas('a', { replication: ['a', 'b'] }), (stage) => stage.broker('a').peers.clear()],
    },
    [VERIFY, 1, 'its policy lists'],
  ),
  scenesOf('a topic that is not replicated', { senders: [], prepare: [copied] }, [VERIFY, 3, 'not replicated']),
  refusedRepair('a time to live', 'time to live', gap, wait(60), namespaceHas('b', { messageTTL: 60 })),
  refusedRepair("a topic's time to live", 'time to live', gap, wait(60), topicHas('b', { messageTTL: 60 })),
  refusedRepair('a longer time to live', '--yes', gap, wait(60), namespaceHas('b', { messageTTL: 300 })),
  refusedRepair('a policy of compaction', 'compacted', gap, topicHas('b', { compactionThreshold: 1e9 })),
  refusedRepair('a compacted destination', 'compacted', gap, subscribed('b', '__compaction')),
  refusedRepair('a quota of size', 'quota', gap, topicHas('b', { backlogQuota: quota(200, -1) })),
  refusedRepair('a quota of age', 'quota', gap, wait(60), namespaceHas('b', { ageQuota: quota(-1, 60) })),
  refusedRepair('a shadow topic', 'shadow', gap, subscribed('b', 'pulsar.repl-shadow')),
  refusedRepair('no older copy', 'no older copy', dropped, copied),
  refusedRepair(
    'a processed gap',
    'has acknowledged them',
    gap,
    on('a', (site) => site.subscribe('latest')),
    subscribed('b', 'billing'),
    on('b', (site) => site.connect()),
  ),
  refusedRepair('another schema', 'schema', copied, (stage) => addSchema(stage, 'b', 'own'), lostWithSchema),
  scenesOf('a declined repair', { answer: false, prepare: [dropped, copied] }, [REPAIR, 1, 'no older copy']),
  scenesOf(
    'a reported gap',
    { config: AUDITED, probe: `${ACCEPT} --dry-run`, prepare: [ran(AUDITED, reported)] },
    [ACCEPT, 1, 'Add --yes'],
    [`${ACCEPT} --yes`, 0, 'accepted'],
    [`${ACCEPT} --dry-run --yes`, 0, 'would accept'],
  ),
  scenesOf('an audit with a gap', { config: AUDITED, prepare: [ran(AUDITED, reported)] }, ['run', 1, 'missing']),
  scenesOf('a running audit', { config: AUDITED, prepare: [ran(AUDITED, reported), running(AUDITED, 60)] }, [
    'status --fail-on warning',
    1,
    'missing',
  ]),
  refusedRepair('an outdated schema', 'older than one', copied, lostWithSchema, (stage) =>
    ['a', 'b'].map((name) => addSchema(stage, name, 'two')),
  ),
  scenesOf('a gap without a replicator', { prepare: [gap, (stage) => stage.replicate('a')] }, [
    REPAIR,
    3,
    'switch replication on',
  ]),
  refusedRepair('a second repair', 'another repair', gap, producing('b', 'isthmus.repair.a')),
  scenesOf(
    'an audited topic that is not replicated',
    { senders: [], config: { classicTopics: { [TOPIC]: { audit: true } } }, prepare: copied },
    [VERIFY, 3, 'although its entry'],
  ),

  refusedRepair('a stalled replicator', 'may still send them', gap, (stage) => stage.block(), copied),
  refusedRepair('a destination that refuses messages', 'refuses them', gap, namespaceHas('b', { maxMessageSize: 60 })),
  refusedRepair(
    'no room for a repair',
    'admits no producer',
    gap,
    producing('b', 'app'),
    namespaceHas('b', { maxProducersPerTopic: 1 }),
  ),
  scenesOf(
    'a new consequence',
    { prepare: [gap, wait(60)], race: [/about to send/, namespaceHas('b', { messageTTL: 300 })] },
    [REPAIR, 1, 'has changed since it was shown'],
  ),
  scenesOf(
    'a deletion during a repair',
    {
      retaining: ['a'],
      prepare: [subscribed('b', 'billing'), gap],
      race: [
        /^b producer .*orders/,
        [
          on('b', (site) => {
            site.publish('own', 1);
            site.consume();
          }),
          (stage) => stage.roll('b'),
        ],
      ],
    },
    [REPAIR, 1, 'has deleted entries during'],
  ),
  scenesOf(
    'a cluster with another name',
    { prepare: gap, config: { clusters: { east: urlsOf('a'), b: urlsOf('b') } } },
    [REPAIR, 3, 'its name in Pulsar'],
  ),
  scenesOf('a destination without the topic', { prepare: [gap, (stage) => stage.block(), deleted('b')] }, [
    REPAIR,
    3,
    'lacks the topic',
  ]),
  scenesOf(
    'a destination with other partitions',
    { prepare: [gap, (stage) => stage.block(), deleted('b'), (stage) => stage.broker('b').createClassic(TOPIC, 2)] },
    [`${REPAIR} --yes`, 1, 'other partitions'],
  ),
  scenesOf(
    'a topic that is created again',
    {
      prepare: gap,
      race: [/^b subscribe .*orders/, [deleted('b'), (stage) => stage.broker('b').createClassic(TOPIC, 0)]],
    },
    [REPAIR, 3, 'Repeat the command'],
  ),
];
