/** A scalable topic that isthmus replicates, with all commands that control it. */
import { NAMESPACE, pass } from '../../pulsar/classic/stage.js';
import { Site } from '../../pulsar/classic/sync/standby-stage.js';
import { type Step, scenesOf } from '../scene.js';
import { ALL, after30s, called, namespaceHas, ran, running, SYNCED, wait } from './steps.js';

const TOPIC = `${NAMESPACE}/events`;
const SWITCH = `switch ${TOPIC} --from a --to b`;
const LOST = `switch ${TOPIC} --lost a --to b`;
const RESYNC = `resync ${TOPIC} --from a --to b`;
const CONFIG = { topics: { [TOPIC]: SYNCED } };
const MOVE = { moves: { [TOPIC]: { from: 'a', to: 'b' } } };
const ONE_WAY = { topics: { [ALL]: { directions: ['a -> b'] } } };

class Segments extends Site {
  override get partitions() {
    return this.broker.controller.segmentsOf(TOPIC);
  }
}

const on =
  (cluster: string, act: (site: Site) => unknown): Step =>
  (stage) =>
    act(new Segments(stage.broker(cluster)));
const subscribed =
  (cluster: string, name: string): Step =>
  (stage) => {
    const { controller, disk } = stage.broker(cluster);
    for (const [topic, layout] of disk.scalables) controller.subscribe(topic, layout, name, 'QUEUE');
  };
const created =
  (segments: number): Step =>
  (stage) => {
    for (const broker of Object.values(stage.brokers)) broker.controller.create(TOPIC, segments);
  };
const after = (...all: Step[]) => ({
  config: CONFIG,
  senders: [],
  prepare: [created(1), subscribed('a', 'billing'), ...all],
});
const oneWay = (...all: Step[]) => ({ ...after(subscribed('b', 'billing'), ...all), config: ONE_WAY });

const published = (prefix: string) => [on('a', (site) => site.publish(prefix, 3)), wait(2)];
const consuming = on('a', async (site) => {
  site.connect();
  site.consume('m1', 'm2');
  await pass(60_000);
  site.disconnect();
});
const mirrored = ran(CONFIG, published('m'), consuming);
const drilled = [mirrored, on('b', (site) => site.consume())];
const connected = (cluster: string) => on(cluster, (site) => site.connect());
const backlog = [ran(ONE_WAY, published('m')), published('late')];
/** Replaces the copy of `m1` with a local message. */
const copyLost: Step = (stage) => {
  for (const entry of new Segments(stage.broker('b')).partitions.flatMap(({ ledgers }) => ledgers.entries))
    if (entry.payloads.includes('m1')) Object.assign(entry, stage.entry({ replicateTo: ['b'] }));
};
const backlogCleared = on('a', ({ partitions }) => {
  for (const topic of partitions) {
    for (const subscription of topic.subscriptions.values()) subscription.clear();
    topic.roll();
  }
});
const tooLarge = [
  namespaceHas('b', { maxMessageSize: 1_000 }),
  running(ONE_WAY),
  on('a', (site) => site.publish('x'.repeat(2_000), 1)),
  published('m'),
  wait(10),
];
const DROPS = `reset ${TOPIC} --from latest`;

export const SCALABLE_SCENES = [
  scenesOf(
    'a scalable mirror',
    after(
      mirrored,
      on('a', (site) => site.consume('m2')),
    ),
    [SWITCH, 0, 'continue with 1'],
    [`${SWITCH} --dry-run --yes`, 0, 'would continue with 1'],
    [LOST, 0, 'continues on b'],
    [`${LOST} --dry-run`, 0, 'would continue on b'],
    [`resync ${TOPIC} --from b --to a --yes`, 1, 'Only a switch'],
    [`end ${TOPIC}`, 1, 'still selects'],
    [`pause ${TOPIC} 0`, 1, 'its own segments'],
  ),
  scenesOf(
    'a cleared scalable mirror',
    after(
      mirrored,
      on('b', (site) => site.clear()),
    ),
    [`switch ${TOPIC} --from b --to a`, 1, 'add --yes'],
  ),
  scenesOf('unsynced consumers on both clusters', oneWay(backlog, connected('a'), connected('b')), [
    `switch ${ALL} billing --from a --to b --yes`,
    1,
    'Stop them first',
  ]),
  scenesOf('scalable consumers on both clusters', after(mirrored, connected('a'), connected('b')), [
    'switch --all --from a --to b --yes',
    1,
    'Stop them first',
  ]),
  scenesOf(
    'scalable consumers on the standby',
    after(drilled, connected('b')),
    [SWITCH, 1, 'With --yes'],
    [`${RESYNC} --yes`, 1, 'Stop them first'],
  ),
  scenesOf('an unlisted scalable subscription', { ...after(mirrored, subscribed('a', 'shipping')), isPartial: true }, [
    SWITCH,
    1,
    'shipping',
  ]),
  scenesOf(
    'a replication from the latest entry',
    { ...after(mirrored), config: { topics: { [TOPIC]: { startAt: 'latest' } } } },
    [`switch ${TOPIC} billing --from a --to b`, 1, 'add --force'],
  ),
  scenesOf(
    'a scalable drill',
    after(drilled),
    [`${RESYNC} --yes`, 0, 'is now a mirror'],
    [RESYNC, 1, 'add --yes'],
    [`${RESYNC} --dry-run --yes`, 0, 'would be rewound'],
  ),
  scenesOf('a declined scalable resync', { ...after(drilled), answer: false }, [RESYNC, 1, 'nothing was changed']),
  scenesOf(
    'a scalable gap',
    after(mirrored, copyLost),
    [`verify ${TOPIC}`, 1, '1 message missing'],
    [`verify ${TOPIC} --repair`, 0, '1 message sent again'],
    [`verify ${TOPIC} --repair --dry-run`, 1, '1 message missing'],
    [SWITCH, 1, 'add --force'],
  ),
  scenesOf(
    'a topic that is no longer selected',
    {
      ...after(
        ran({ topics: { [TOPIC]: { ...SYNCED, directions: ['a -> b'] } } }, published('m'), consuming),
        published('late'),
      ),
      config: {},
    },
    [`end ${TOPIC} --yes`, 0, 'merges segments by itself'],
    [`end ${TOPIC} --dry-run --yes`, 0, 'would remove'],
    [`end ${TOPIC} --lost b --yes`, 0, 'removed the subscription'],
  ),
  scenesOf(
    'a declined loss of a backlog',
    { ...after(backlog), config: {}, answer: false },
    [`end ${TOPIC}`, 1, 'nothing was changed'],
    [DROPS, 1, 'nothing was changed'],
  ),
  scenesOf('a process that still replicates', { ...after(running(ONE_WAY), published('m')), config: {} }, [
    `end ${TOPIC} --yes`,
    1,
    'still replicates',
  ]),
  scenesOf(
    'a backlog',
    { ...oneWay(backlog), probe: `${DROPS} --dry-run` },
    [`${DROPS} --yes`, 0, 'after its last entry'],
    [`${DROPS} --dry-run --yes`, 0, 'would start'],
  ),
  scenesOf(
    'a running replication',
    oneWay(running(ONE_WAY), published('m')),
    [`pause ${TOPIC}`, 0, 'paused'],
    [`pause ${TOPIC} --dry-run`, 0, 'would pause'],
    [`pause ${TOPIC} 7`, 1, 'has no segment 7'],
    [`skip ${TOPIC}`, 1, 'nothing was skipped'],
    [`reset ${TOPIC} --from earliest`, 0, 'at its first entry'],
    ['status --fail-on warning', 0, 'no problems'],
  ),
  scenesOf(
    'a pause',
    oneWay(running(ONE_WAY), called(`pause ${TOPIC}`, ONE_WAY), published('m')),
    [`resume ${TOPIC}`, 0, 'resumed'],
    [`resume ${TOPIC} --dry-run`, 0, 'would resume'],
  ),
  scenesOf(
    'a held entry',
    oneWay(tooLarge),
    [`skip ${TOPIC} --yes`, 0, 'skipped entry'],
    [`skip ${TOPIC} --dry-run --yes`, 0, 'would skip'],
  ),
  scenesOf('a declined skip', { ...oneWay(tooLarge), answer: false }, [`skip ${TOPIC}`, 1, 'nothing was changed']),
  scenesOf(
    'a lost backlog',
    {
      ...oneWay(
        backlog,
        namespaceHas('a', { messageTTL: 5 }),
        wait(20),
        backlogCleared,
        wait(10),
        ran(ONE_WAY, published('new'), wait(60)),
      ),
      retaining: [],
      probe: `accept-loss ${TOPIC} --dry-run`,
    },
    [`accept-loss ${TOPIC}`, 0, 'accepted'],
    [`accept-loss ${TOPIC} --dry-run`, 0, 'would accept'],
  ),
  scenesOf(
    'three segments',
    { ...oneWay(), prepare: [created(3), subscribed('a', 'billing'), subscribed('b', 'billing'), running(ONE_WAY)] },
    [`merge ${TOPIC} 0 1`, 0, 'merged'],
    [`merge ${TOPIC} 0 1 --dry-run`, 0, 'would merge'],
    [`merge ${TOPIC} 0 2`, 1, 'not neighbours'],
  ),
  scenesOf('a limit of scalable consumers', after(namespaceHas('b', { maxConsumersPerTopic: 1 })), [
    'check',
    1,
    'maxConsumersPerTopic',
  ]),
  scenesOf('a lost scalable standby', { ...after(subscribed('c', 'billing'), mirrored), names: ['a', 'b', 'c'] }, [
    `switch ${TOPIC} billing --lost c --to b`,
    1,
    'the active cluster is a',
  ]),
  scenesOf(
    'a cluster that is down',
    after(mirrored, (stage) => stage.broker('a').end('killed')),
    [`pause ${TOPIC} 0`, 1, 'not all clusters answer'],
  ),
  scenesOf('a replicated topic', oneWay(backlog, after30s(published('new'))), ['run', 0, '']),

  scenesOf(
    'a switch against the direction',
    oneWay(backlog),
    [`switch ${TOPIC} billing --from b --to a`, 1, 'nothing is replicated'],
    [`end ${TOPIC} --lost b --yes`, 1, 'still selects'],
  ),
  scenesOf(
    'a scalable move',
    {
      config: MOVE,
      senders: [],
      prepare: [
        (stage) => stage.broker('a').controller.create(TOPIC, 1),
        subscribed('a', 'billing'),
        published('m'),
        on('a', (site) => site.consume('m2')),
        running(MOVE, 10),
      ],
    },
    [`cutover ${TOPIC}`, 0, 'continues with 1'],
  ),
  scenesOf('a merge without a process', { ...oneWay(), prepare: [created(2), ran(ONE_WAY)] }, [
    `merge ${TOPIC} 0 1`,
    1,
    'no process has answered',
  ]),
  scenesOf(
    'a scalable consumer that returns to the old cluster',
    { ...after(drilled, connected('b')), answer: true, race: [/Continue\?/, connected('a')] },
    [SWITCH, 1, 'Stop them first'],
  ),
  scenesOf(
    'checkpoint consumers',
    after(subscribed('b', 'billing'), (stage) =>
      stage.broker('a').disk.scalables.get(TOPIC)?.subscriptions.set('billing', 'CHECKPOINT'),
    ),
    [SWITCH, 1, 'checkpoint consumers'],
  ),
  scenesOf(
    'no scalable topic on the standby',
    after((stage) => stage.broker('b').controller.delete(TOPIC, true)),
    [SWITCH, 1, 'b: Scalable topic not found'],
  ),
  scenesOf('a scalable consumer that returns', { ...after(mirrored), race: [/^a subscribe segment/, connected('a')] }, [
    SWITCH,
    1,
    'Stop them first',
  ]),
  scenesOf(
    'a merge that the brokers refuse',
    {
      ...oneWay(),
      prepare: [
        created(2),
        (stage) => stage.broker('a').failingPaths.add(`/admin/v2/scalable/${TOPIC}/merge/0/1`),
        running(ONE_WAY),
      ],
      isPartial: true,
    },
    [`merge ${TOPIC} 0 1`, 1, 'is not done yet'],
  ),
];
