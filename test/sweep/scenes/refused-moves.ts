/** Moves that must not begin or go on. `check` and `run` share these refusals. */
import { TOPIC } from '../../pulsar/classic/stage.js';
import { readEntry, writeEntry } from '../../world/broker/entries.js';
import { type Step, scenesOf } from '../scene.js';
import { after, CUTOVER, MOVE, moveWith, partitioned } from './move-steps.js';
import { answering, deleted, namespaceHas, on, producing, ran, subscribed, topicHas, wait } from './steps.js';

const refusedMove = (name: string, says: string, ...all: Step[]) =>
  scenesOf(name, after(MOVE, ...all), ['check', 1, says]);
const destination: Step = (stage) => stage.broker('b').createClassic(TOPIC, 0);
const refusedWith = (name: string, settings: object, says: string, ...all: Step[]) =>
  scenesOf(name, after(moveWith(settings), ...all), ['check', 1, says]);
const ofTwoPartitions = (...all: Step[]) => ({
  ...after(MOVE, ...all),
  partitions: 2,
});
const encrypted: Step = (stage) => {
  const outer = { producerName: 'app', sequenceId: 0, publishedAtMs: Date.now(), isEncrypted: true };
  const message = { key: 'k', payload: 'secret' };
  stage.topic('a').append(readEntry(writeEntry(outer, [message, message], false)));
};
const FORBIDDEN = JSON.stringify({ reason: 'Unauthorized' });

export const REFUSED_MOVE_SCENES = [
  refusedMove('a missing source', 'does not exist', deleted('a')),
  refusedMove('a missing namespace', 'does not exist', (stage) => stage.broker('b').disk.namespaces.delete('geo/shop')),
  refusedMove('a source of both kinds', 'a classic and a scalable', (stage) =>
    stage.broker('a').controller.create(TOPIC, 1),
  ),
  refusedMove(
    'a history above the quota',
    'quota',
    topicHas('a', { backlogQuota: { limitSize: 100, limitTime: -1, policy: 'producer_exception' } }),
  ),
  refusedMove(
    'a destination with messages',
    'has messages already',
    destination,
    on('b', (site) => site.publish('own', 1)),
  ),
  refusedMove('a destination with shadows', 'shadow', destination, subscribed('b', 'pulsar.repl-shadow')),
  refusedMove(
    'a destination that deduplicates',
    'the destination deduplicates',
    namespaceHas('a', { deduplication: true }),
    on('a', (site) => site.unload()),
    producing('a', 'app'),
    namespaceHas('b', { deduplication: true }),
  ),
  refusedMove('a deleted destination', 'was deleted', ran(MOVE), deleted('b')),

  refusedMove('a replaced destination', 'created again', ran(MOVE), deleted('b'), wait(1), destination),
  refusedMove('a source that cannot fence', 'cannot fence producers', answering('a', /brokers.version$/, '2.10.6')),
  refusedWith('a name of a partition', { as: `${TOPIC}-partition-x`, partitions: 1 }, 'that of a partition'),
  refusedWith('a name that needs encoding', { as: `${TOPIC}ä`, segments: 1 }, 'cannot be scalable'),
  refusedWith('a missing hash', { partitions: 3 }, 'needs the hash'),
  refusedWith('encrypted batches', { segments: 2 }, 'encrypted batches', encrypted),
  refusedWith(
    'a changed hash',
    { partitions: 3, hash: 'go' },
    'has begun with',
    ran(moveWith({ partitions: 3, hash: 'java' })),
  ),
  refusedWith('a removed hash', { partitions: 3 }, 'needs the hash', ran(moveWith({ partitions: 3, hash: 'java' }))),
  refusedWith('a destination of another shape', { partitions: 1 }, 'correct or remove that setting', destination),
  refusedWith(
    'hidden attributes',
    { copyAttributes: true },
    'may not read the policies',
    answering('a', /namespaces.geo.shop$/, FORBIDDEN, 403),
  ),
  refusedWith(
    'a missing tenant',
    { as: 'new/shop/orders', copyAttributes: true },
    'create the tenant',
    answering('b', /brokers.configuration/, FORBIDDEN, 403),
  ),
  scenesOf(
    'a destination without scalable topics',
    { ...after(moveWith({ segments: 1 })), settings: { olderVersion: '4.0.8' } },
    ['check', 1, 'has no scalable topics'],
  ),
  scenesOf('a source that has grown', ofTwoPartitions(wait(100), partitioned('a', 4), partitioned('b', 4)), [
    'check',
    1,
    'before partitions were added',
  ]),
  scenesOf(
    'a source that grows',
    ofTwoPartitions(ran(MOVE), partitioned('a', 4)),
    ['check', 1, 'has grown from 2'],
    [CUTOVER, 1, 'has more partitions'],
  ),
  scenesOf('a destination that grows', ofTwoPartitions(ran(MOVE), partitioned('b', 4)), ['check', 1, 'instead of 2']),
  scenesOf(
    'a move onto itself',
    after(MOVE, (stage) => {
      const [a, b] = [stage.broker('a'), stage.broker('b')];
      b.serve = a.serve.bind(a);
    }),
    ['check', 1, 'one cluster'],
  ),
  scenesOf(
    'a reset above the quota',
    after(
      MOVE,
      ran(MOVE),
      topicHas('a', { backlogQuota: { limitSize: 100, limitTime: -1, policy: 'producer_exception' } }),
    ),
    [`reset ${TOPIC} --from earliest --yes`, 1, 'quota'],
  ),
  scenesOf('an unknown move', after({}, ran(moveWith({ as: `${TOPIC}-new` }))), [
    `end ${TOPIC} --lost b --yes`,
    1,
    'an unknown move',
  ]),
];
