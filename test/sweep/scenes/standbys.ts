/** Topics that would not work with their standby, and policies that a destination must refuse. */
import { NAMESPACE, TOPIC } from '../../pulsar/classic/stage.js';
import { routeBetween } from '../../world/broker/replication.js';
import { type Step, scenesOf } from '../scene.js';
import { after, COPYING, CUTOVER, moveWith, partitioned } from './move-steps.js';
import {
  addSchema,
  deleted,
  halfConsumed,
  namespaceHas,
  on,
  producing,
  running,
  SYNCED,
  topicHas,
  wait,
} from './steps.js';

const ACCEPTING = moveWith({ accept: ['standby'] });
const DRY_RUN = `${CUTOVER} --dry-run`;

/** A move from `a` to `b`, which is replicated with `c` in both directions. */
const replicated = (first: Step, ...later: Step[]) => ({
  ...after(
    ACCEPTING,
    deleted('c'),
    (stage) => stage.replicate('b', 'c'),
    (stage) => stage.replicate('c', 'b'),
    first,
    running(ACCEPTING, 10),
    ...later,
  ),
  names: ['a', 'b', 'c'],
});
/** `c` has the default strategy, under which a field cannot change from a number to a text. */
const conflicting: Step = (stage) => {
  for (const type of ['int', 'string'])
    addSchema(stage, 'a', JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type }] }));
};
const blocked =
  (from: string, to: string): Step =>
  (stage) => {
    const route = routeBetween(stage.network, from, to);
    route.block();
    for (const cut of route.connections) cut(true);
  };

export const STANDBY_SCENES = [
  scenesOf('a standby that works', replicated([]), [DRY_RUN, 0, 'as accepted']),
  // Pulsar 5.0 starts no replicator to such a topic.
  scenesOf(
    'a standby with other partitions',
    replicated([(stage) => stage.replicate('c'), partitioned('c', 2), blocked('b', 'c')]),
    [CUTOVER, 1, 'partitions is 2 on c'],
  ),
  scenesOf('a replicator that cannot connect', replicated(blocked('b', 'c')), [CUTOVER, 1, 'standby:replicator']),
  scenesOf(
    'schemas that conflict on the standby',
    replicated(conflicting),
    [DRY_RUN, 1, 'standby:schemas'],
    [CUTOVER, 1, 'standby:schemas'],
  ),
  scenesOf(
    'a silent standby',
    replicated([], (stage) => stage.broker('c').end('killed')),
    [CUTOVER, 1, 'c does not answer'],
  ),
  scenesOf('an exclusive producer and a standby', replicated([], producing('a', 'app', 1)), [
    CUTOVER,
    1,
    'standby:exclusiveProducers',
  ]),
  scenesOf(
    'a quota above the retention',
    after(
      COPYING,
      (stage) => stage.broker('a').disk.namespaces.set(NAMESPACE, {}),
      namespaceHas('b', { retention: { retentionTimeInMinutes: -1, retentionSizeInMB: 1 } }),
      topicHas('a', { backlogQuota: { limitSize: 2 ** 30, limitTime: -1, policy: 'producer_request_hold' } }),
      running(COPYING, 10),
    ),
    [DRY_RUN, 1, 'refuse it'],
    [CUTOVER, 1, 'refuse it'],
  ),
  scenesOf(
    'a standby that gets nothing',
    {
      config: { classicTopics: { [TOPIC]: SYNCED } },
      prepare: [halfConsumed, blocked('a', 'b'), on('a', (site) => site.publish('late', 1)), wait(1)],
    },
    ['check', 1, 'has a backlog, and is not connected'],
  ),
];
