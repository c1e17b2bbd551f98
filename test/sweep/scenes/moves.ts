/** The move of a classic topic from `a` to `b`: `check`, `run`, `cutover` and `end`. */
import { TOPIC } from '../../pulsar/classic/stage.js';
import { type Step, scenesOf } from '../scene.js';
import {
  after,
  COPYING,
  CUTOVER,
  connected,
  cutOver,
  GROUP,
  granted,
  MOVE,
  moving,
  retryTopic,
  UNDO,
} from './move-steps.js';
import {
  after30s,
  answering,
  called,
  killedAt,
  namespaceHas,
  on,
  producing,
  ran,
  running,
  subscribed,
  topicHas,
  wait,
} from './steps.js';

const copyLost: Step = (stage) => {
  for (const entry of stage.topic('b').ledgers.entries)
    if (entry.payloads.includes('m2')) Object.assign(entry, stage.entry());
};

const killedGroup = killedAt(/\|cutover$/, { line: 'cutover --all', config: GROUP });

export const MOVE_SCENES = [
  scenesOf(
    'a planned move',
    after(MOVE, granted),
    ['check', 0, 'left behind'],
    [CUTOVER, 1, 'begins when isthmus run is started'],
  ),
  scenesOf(
    'a move with hidden policies',
    after(MOVE, answering('b', /namespaces.geo.shop$/, '{"reason":"Unauthorized"}', 403)),
    ['check --json', 0, `"notChecked":["${TOPIC}"]`],
  ),
  scenesOf(
    'a move',
    moving(),
    [`${CUTOVER} --terminate --yes`, 0, 'terminated the source'],
    [`merge ${TOPIC} 0 0`, 1, 'does not change layouts'],
  ),
  scenesOf('clients that keep running', { ...moving(), answer: true }, [
    `${CUTOVER} --keep-clients`,
    0,
    'lead to the destination',
  ]),
  scenesOf('a declined cut-over', { ...moving(), answer: false }, [`${CUTOVER} --terminate`, 1, 'nothing was changed']),
  scenesOf('a new permission', moving(granted), [`${CUTOVER} --dry-run --yes`, 0, 'app']),
  scenesOf(
    'attributes to copy',
    after(COPYING, running(COPYING, 10), granted, topicHas('a', { messageTTL: 86_400 })),
    [CUTOVER, 0, 'Start producers'],
    [`${CUTOVER} --dry-run`, 0, 'will be carried first'],
  ),
  scenesOf('a policy that stays behind', moving(topicHas('a', { deduplication: true })), [CUTOVER, 1, 'deduplication']),
  scenesOf('consumers on the source', { ...moving(connected('a')), isPartial: true, patienceMs: 3_000 }, [
    CUTOVER,
    1,
    'stop the consumers',
  ]),
  scenesOf('a move with a gap', moving(copyLost), [CUTOVER, 1, 'not known to equal']),
  scenesOf('a paused move', moving(called(`pause ${TOPIC}`, MOVE)), [CUTOVER, 1, 'is paused']),
  scenesOf('a move without a process', after(MOVE, ran(MOVE)), [CUTOVER, 1, 'no process runs']),
  scenesOf('a group', after(GROUP, retryTopic, running(GROUP, 10)), ['cutover --all', 0, '2 topics: 2 done']),
  scenesOf(
    'an unfinished group',
    after(
      GROUP,
      (stage) => stage.broker('a').createClassic(`${TOPIC}-other`, 0),
      ran(GROUP, killedGroup),
      running(GROUP, 10),
    ),
    [UNDO, 1, 'To divide the group'],
  ),
  scenesOf(
    'a move that is cut over',
    moving(granted, cutOver),
    [UNDO, 0, 'lifted the fence'],
    [`${UNDO} --dry-run`, 0, 'would lift'],
  ),
  scenesOf(
    'a used destination',
    moving(
      cutOver,
      on('b', (site) => site.publish('new', 2)),
    ),
    [UNDO, 1, 'To leave them there'],
  ),
  scenesOf('a terminated source', moving(called(`${CUTOVER} --terminate --yes`, MOVE)), [UNDO, 1, 'cannot be undone']),
  scenesOf(
    'a move that is no longer selected',
    after({}, ran(MOVE, cutOver, wait(2))),
    [`end ${TOPIC} --yes`, 0, 'removed'],
    [`end ${TOPIC} --dry-run`, 0, 'would remove'],
  ),
  scenesOf('a new move', after(COPYING, granted, after30s(on('a', (site) => site.publish('late', 2)))), ['run', 0, '']),
  scenesOf(
    'an early consumer',
    moving(
      subscribed('b', 'billing'),
      on('b', (site) => site.consume()),
    ),
    [CUTOVER, 1, 'has acknowledged some'],
  ),
  scenesOf('an early producer', { ...moving(producing('b', 'app')), answer: true }, [
    `${CUTOVER} --keep-clients`,
    1,
    'before the cut-over',
  ]),
  scenesOf('a destination with a standby', moving(namespaceHas('b', { replication: ['b', 'c'] })), [
    CUTOVER,
    1,
    'standby',
  ]),
  scenesOf('a client on the destination', { ...moving(cutOver, connected('b')), answer: true }, [
    `${UNDO} --keep-clients`,
    1,
    'Stop them before the undo',
  ]),
  scenesOf(
    'a skipped message',
    moving(
      namespaceHas('b', { maxMessageSize: 1_000 }),
      on('a', (site) => site.publish('x'.repeat(2_000), 1)),
      wait(10),
      called(`skip ${TOPIC} --yes`, MOVE),
      wait(5),
      namespaceHas('b', { maxMessageSize: 5_242_880 }),
    ),
    [CUTOVER, 1, 'that the move has skipped'],
  ),
];
