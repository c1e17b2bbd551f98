/** Cut-overs that stop because of their clients, or because something changes while they run. */

import { storeOf } from '../../../src/pulsar/adapter/cluster/index.js';
import { pass, TOPIC } from '../../pulsar/classic/stage.js';
import { type Step, scenesOf, take } from '../scene.js';
import { after, CUTOVER, connected, cutOver, GROUP, granted, MOVE, moveWith, moving, UNDO } from './move-steps.js';
import { answering, deleted, killedAt, namespaceHas, on, producing, ran, running, subscribed, wait } from './steps.js';

const KEEPING = `${CUTOVER} --keep-clients`;
const RENAMED = moveWith({ as: `${TOPIC}-new` });
const PREPARED = /^\+ b: (\S+ has the subscription billing|billing of \S+ has acknowledged m[01])$/;

const prepared = (...all: Step[]) => ({ ...moving(...all), prepares: PREPARED, answer: true });
const racing = (at: RegExp, step: Step) => ({ ...prepared(), race: [at, step] as const });
const closed = killedAt(/closing the address/, { line: KEEPING, config: MOVE, answer: true });
const tooLarge = [namespaceHas('b', { maxMessageSize: 1_000 }), on('a', (site) => site.publish('x'.repeat(2_000), 1))];
/** A producer that finds the source without the address, and so returns after each unload. */
const returning: Step = (stage) => {
  const connect = async () => {
    for (; ; await pass(300)) await take(producing('a', 'app'), stage);
  };
  void connect();
};
/** Writes the record that release 0.3.0 leaves when it is killed. */
const redirected: Step = async (stage) => {
  const connection = stage.connect('b');
  await connection.state.writeMove(storeOf(TOPIC, 'a', 'b', TOPIC), 'redirected', {});
  await connection.close();
};

export const REFUSED_CUTOVER_SCENES = [
  scenesOf('a declined closing of the address', { ...prepared(), answer: false }, [KEEPING, 1, 'not confirmed']),
  scenesOf(
    'no way to close the address',
    after(MOVE),
    [KEEPING, 2, 'needs a terminal'],
    [`${CUTOVER} --switch-address missing`, 2, 'an executable file'],
  ),
  scenesOf(
    'a closed address',
    moving(closed),
    [CUTOVER, 1, 'may have closed the address'],
    [UNDO, 1, 'may have closed the address'],
  ),
  scenesOf(
    'a closed address without a destination',
    { ...after(MOVE, ran(MOVE, closed), deleted('b')), answer: true },
    [KEEPING, 1, 'To open it, add --undo'],
  ),
  scenesOf('an address that stays open', prepared(returning), [KEEPING, 1, 'still reach the source']),
  scenesOf(
    'a client that does not follow',
    { ...moving(producing('a', 'app')), answer: true, isPartial: true, patienceMs: 20_000 },
    [KEEPING, 1, '0 of 1 clients have arrived on the destination'],
  ),
  scenesOf('a client of an unknown library', { ...moving(connected('a')), answer: true }, [
    KEEPING,
    1,
    'not known to follow',
  ]),
  scenesOf('a client without a permission', { ...moving(granted, producing('a', 'app')), answer: true }, [
    KEEPING,
    1,
    'rights',
  ]),
  scenesOf('running clients of a renamed topic', { ...after(RENAMED, running(RENAMED, 10)), answer: true }, [
    KEEPING,
    1,
    'keeps its name',
  ]),
  scenesOf(
    'an unfinished redirection',
    after(MOVE, ran(MOVE), redirected, answering('a', /namespaces.geo.shop$/, '{"migrated":true}')),
    [UNDO, 1, 'has not ended'],
  ),
  scenesOf('a move that the configuration lacks', after({}, ran(MOVE)), [CUTOVER, 1, 'this configuration lacks it']),
  scenesOf('a connected early consumer', moving(subscribed('b', 'billing'), connected('b')), [
    CUTOVER,
    1,
    'on the destination before the cut-over',
  ]),
  scenesOf('no room for the fence', moving(producing('a', 'app'), namespaceHas('a', { maxProducersPerTopic: 1 })), [
    CUTOVER,
    1,
    'limit of producers',
  ]),
  scenesOf(
    'a full quota on the source',
    moving(
      ...['a', 'b'].map((name) =>
        namespaceHas(name, { backlogQuota: { limitSize: 10, limitTime: -1, policy: 'producer_exception' } }),
      ),
      wait(10),
    ),
    [CUTOVER, 1, 'quota is exceeded'],
  ),
  scenesOf(
    'a destination that has deleted its messages',
    {
      ...moving(
        cutOver,
        on('b', (site) => {
          site.publish('new', 2);
          site.consume();
        }),
        (stage) => stage.roll('b'),
        wait(30),
      ),
      retaining: [],
    },
    [UNDO, 1, 'has deleted its oldest'],
  ),
  scenesOf(
    'a fence of a silent process',
    { ...after(MOVE, ran(MOVE, cutOver), producing('a', 'isthmus.fence.silent')), isPartial: true },
    [UNDO, 1, 'still holds the fence'],
  ),
  scenesOf('an undo without a source', after(MOVE, ran(MOVE, cutOver), deleted('a')), [UNDO, 0, 'lifted']),
  scenesOf('a late subscription', racing(/stopping the producers/, subscribed('a', 'shipping')), [
    CUTOVER,
    1,
    'was created during the cut-over',
  ]),
  scenesOf(
    'an open transaction',
    {
      ...prepared(answering('a', /pendingAckStats/, '{"state":"Ready","ongoingTxnSize":1}')),
      patienceMs: 5_000,
      // If the transactions are hidden, only the cursor proves an acknowledgement, and it has no pending one.
      optional: /pendingAckStats/,
    },
    [CUTOVER, 1, 'an open transaction'],
  ),
  scenesOf(
    'a late topic',
    {
      ...after(GROUP, running(MOVE, 10)),
      prepares: PREPARED,
      race: [/^b ack/, (stage) => stage.broker('a').createClassic(`${TOPIC}-late`, 0)],
    },
    ['cutover --all', 1, 'the group has got'],
  ),
  scenesOf('a late message that is held', racing(/stopping the producers/, tooLarge), [CUTOVER, 1, 'has not copied']),
  scenesOf(
    'a fence that is refused',
    racing(/stopping the producers/, [producing('a', 'app'), namespaceHas('a', { maxProducersPerTopic: 1 })]),
    [CUTOVER, 1, 'the fence does not hold'],
  ),
  scenesOf(
    'a late acknowledgement on the destination',
    racing(
      /comparing the latest/,
      on('b', (site) => site.consume()),
    ),
    [CUTOVER, 1, 'would not get 2'],
  ),
];
