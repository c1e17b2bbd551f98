/** The random histories of `testBroker`. Most bugs show only after several steps, which chance alone rarely puts together. */
import { seededRandom } from '../lossy-network.js';
import { type Chance, either, listOf, oneOf } from './chance.js';
import {
  anyTime,
  atOnce,
  calm,
  failInTurn,
  long,
  type Part,
  perhaps,
  plain,
  type Role,
  request,
  reshape,
  reshapeTo,
  soon,
  stepsOf,
  strike,
  trap,
  unreliable,
  write,
  writeAll,
  writeMany,
  writing,
} from './course-parts.js';
import { factCourses } from './fact-courses.js';
import { type Action, type Habits, type History, KEYS } from './history.js';
import { withMovingConsumer } from './region-courses.js';
import { LINK_FAULTS } from './simulated-link.js';
import { topicCourses } from './topic-courses.js';

function course(weight: number, ...parts: readonly Part[]): (readonly Part[])[] {
  return Array.from({ length: weight }, () => parts);
}

function pruning(on: Role): Part[] {
  return [
    [on, plain('consume'), either(atOnce, atOnce, anyTime, oneOf('long', 'minute'))],
    [on, plain('prune'), soon],
  ];
}

const SINGLE_STEPS = [
  // Segments are sealed and replicated. Only one cluster has consumed them.
  course(
    2,
    ['source', writeAll],
    ['destination', reshape, atOnce],
    ['source', reshape, oneOf('long', 'minute')],
    ['source', plain('prune'), atOnce],
    ...pruning('destination'),
  ),
  course(4, ['source', write, anyTime]),
  course(3, ['source', reshape, anyTime]),
  course(2, ['source', plain('consume', 'prune', 'crash'), anyTime]),
  course(2, ['source', strike(...LINK_FAULTS), atOnce], ['source', write, anyTime]),
  course(2, ['source', unreliable('unreliableLink'), atOnce], ['source', writeAll, anyTime]),
];

const NETWORK = [
  // A later copy overtakes an earlier one.
  course(
    3,
    calm,
    ['source', strike('loseRequest', 'delayRequest', 'delayRequest', 'timeOut'), atOnce],
    ['source', writeAll],
    ['source', writeAll],
  ),
  // A later copy goes to a new segment of the destination, while an earlier one is still on its way to the old segment.
  course(
    2,
    calm,
    ['source', strike('loseRequest', 'delayRequest'), atOnce],
    ['source', writeAll],
    ['destination', reshape, atOnce],
    ['source', writeAll],
  ),
  // A child segment could overtake its parent, also through an empty segment that is pruned.
  course(
    2,
    calm,
    ['source', strike('loseRequest', 'delayRequest'), atOnce],
    ['source', writeAll, soon],
    ['source', reshape, soon],
    ['source', reshape, soon],
    ...pruning('source'),
    ['source', writeAll],
  ),
  // The source crashes with unconfirmed copies, which may or may not have arrived.
  course(
    2,
    calm,
    ['source', strike('loseRequest', 'loseResponse'), atOnce],
    ['source', writeAll],
    ['source', plain('crash')],
  ),
  // Copies come again after their segment has gone.
  course(
    2,
    calm,
    ['source', strike('loseResponse', 'timeOut', 'delayRequest'), atOnce],
    ['source', writeAll],
    ['destination', reshape, soon],
    ...pruning('destination'),
    ['source', either(plain('crash'), writeAll)],
  ),
  // One half of the destination stores its part of a batch, and the other half is sealed. Then the halves merge.
  course(
    2,
    ['source', reshapeTo(), atOnce],
    ['destination', reshapeTo(0x8000), atOnce],
    ['source', writeAll, atOnce],
    calm,
    ['destination', either(reshapeTo(0x8000, 0xc000), reshapeTo(0x4000, 0x8000)), atOnce],
    ['source', strike('loseResponse', 'delayResponse'), atOnce],
    ['source', writeAll],
    ['destination', reshapeTo()],
  ),
  // A view of the destination is outdated when it arrives.
  course(
    1,
    ['source', strike('delayResponse'), atOnce],
    ['source', plain('crash'), soon],
    ['source', writeAll],
    ['destination', reshape],
  ),
  // One destination is away, while the source prunes, and the third cluster could pass copies on.
  course(
    2,
    ['source', plain('cut'), atOnce],
    ['source', either(writeAll, writeMany)],
    ['source', reshape],
    ['source', write],
    ...pruning('source'),
    ...pruning('destination'),
    ['source', plain('heal', 'crash'), anyTime],
  ),
  // A message of the source follows a long run of copies.
  course(1, ['source', plain('cut'), atOnce], ['third', writeMany], ['source', write], calm),
];

const STORE = [
  course(2, calm, ['destination', failInTurn(request), atOnce], ['source', writeAll]),
  course(1, ['source', failInTurn(oneOf('produce', 'prune')), atOnce], ['source', write], ...pruning('source')),
  course(1, calm, ['destination', trap('crashWithin', request), atOnce], ['source', writeAll]),
  course(1, ['source', trap('crashWithin', oneOf('produce', 'loops')), atOnce], ['source', writeAll]),
  course(
    1,
    ['source', unreliable('unreliableStore'), atOnce],
    ['source', writeAll],
    ['source', reshape, soon],
    ['source', writeAll, long],
  ),
  // A layout change fails halfway, and copies come again.
  course(
    2,
    calm,
    ['source', strike('loseResponse'), atOnce],
    ['source', writeAll],
    ['destination', either(failInTurn(oneOf('reshape')), trap('crashWithin', oneOf('reshape'))), atOnce],
    ['destination', reshape],
  ),
  // A batch must be opened, and cannot be.
  course(
    2,
    ['source', reshapeTo(), atOnce],
    ['destination', reshapeTo(0x8000), atOnce],
    ['source', plain('breakDecode'), atOnce],
    ['source', writeAll, long],
    ['source', writeAll, long],
  ),
];

const RACES = [
  // A request races with its own repetition, with a producer, or with a layout change.
  course(1, calm, ['source', strike('repeat'), atOnce], ['source', writeAll]),
  course(
    3,
    calm,
    ['destination', trap('hold', request), atOnce],
    ['source', strike('loseResponse'), atOnce],
    ['source', writeAll],
    ['destination', either(reshape, reshape, writeAll)],
  ),
  // A layout change races with copies, a producer and a pruning.
  course(
    2,
    calm,
    ['destination', trap('hold', oneOf('reshape')), atOnce],
    ['destination', reshape, atOnce],
    ['source', strike('loseResponse'), atOnce],
    ['source', writeAll, soon],
    ['destination', either(writeAll, writeAll, plain('prune'))],
  ),
  // A producer races with copies and a layout change.
  course(
    3,
    calm,
    ['source', trap('hold', oneOf('produce')), atOnce],
    ['source', writeAll, atOnce],
    ['destination', writeAll, oneOf('none', 'usual')],
    ['source', reshape],
  ),
  // A read races with the last write of a segment, and its seal.
  course(2, calm, ['source', trap('hold', oneOf('loops')), atOnce], ['source', writeAll, atOnce], ['source', reshape]),
];

/** Here, the cluster that goes back has the role `destination`. */
const AROUND_RESTORE: readonly Part[] = [
  ['source', write, anyTime],
  ['source', reshape, anyTime],
  ['source', plain('crash', 'catchUp'), anyTime],
  ['source', strike(...LINK_FAULTS), atOnce],
  ['third', write, anyTime],
  ['destination', write, anyTime],
  ['destination', reshape, anyTime],
  ['destination', reshape, anyTime],
];

/** The other clusters do not prune after the backup, because only they can replace what the restore removes. */
function restore(ownSteps: Chance<Action>, random: () => number): Part[] {
  const around = () => listOf(oneOf<Part>(...AROUND_RESTORE, ['destination', ownSteps, anyTime]), 0, 2)(random);
  return [
    ['destination', plain('backUp'), atOnce],
    ...perhaps(['destination', reshape, soon], random),
    ['destination', writeAll, atOnce],
    ['source', writeAll, anyTime],
    ...perhaps(['source', reshape], random),
    ...around(),
    ['destination', plain('restore', 'failOver', 'failOver'), atOnce],
    // New segments take the ids of lost ones, and new batches their indexes.
    ...perhaps(['destination', reshape, atOnce], random),
    ...around(),
    ['destination', writing(oneOf(KEYS), oneOf(1, 3)), soon],
    // Without a new message of the source, only its check of an idle topic can notice the restore.
    ...perhaps(['source', writeAll], random),
  ];
}

/** The source still knows a segment that the restore has removed, and whose id a segment with another range takes. */
const REUSED_ID: readonly Part[] = [
  ['source', reshapeTo(), atOnce],
  ['destination', reshapeTo(), atOnce],
  ['source', writeAll, atOnce],
  calm,
  ['destination', plain('backUp'), atOnce],
  ['destination', reshapeTo(0x8000), atOnce],
  ['source', writing(oneOf(['anna']), oneOf(1))],
  ['destination', plain('restore', 'failOver'), atOnce],
  ['destination', reshapeTo(0xc000), atOnce],
  ['source', writeAll],
];

const START: readonly Part[] = [
  ['source', reshape, atOnce],
  ['destination', reshape, atOnce],
  ['third', reshape],
];

/** A window or a cursor that is ahead shows only with the next message. */
const LAST_WRITES: readonly Part[] = [
  calm,
  ['source', writeAll, atOnce],
  ['destination', writeAll, atOnce],
  ['third', writeAll, atOnce],
];

const courses = listOf(oneOf(...[...SINGLE_STEPS, ...NETWORK, ...STORE].flat()), 9, 12);
const races = listOf(oneOf(...RACES.flat()), 4, 6);

/** The share of the histories with two restores. */
const SECOND_RESTORES = 1 / 3;

export function historyOf(seed: number, { lacking, keepsTags }: Pick<Habits, 'lacking' | 'keepsTags'>): History {
  const random = seededRandom(seed);
  const stepsOfAll = (all: readonly (readonly Part[])[]) => all.flatMap((parts) => stepsOf(parts, random));
  const usual = [START, ...courses(random), ...races(random)];
  const firstRestore = random() < 0.2 ? REUSED_ID : restore(plain('consume', 'prune', 'crash'), random);
  const [beginning, end] = [stepsOfAll(usual), stepsOfAll([LAST_WRITES, firstRestore])];
  // What depends on a hook is drawn last, so that the steps above are the same with any hooks.
  const hasSecond = !lacking.includes('backUp') && random() < SECOND_RESTORES;
  // The second one can strike any cluster, even before the first one is healed. So no cluster may prune.
  const secondRestore = stepsOfAll(hasSecond ? [restore(plain('consume', 'crash'), random)] : []);
  const facts = factCourses(lacking, random);
  const [ofFacts, ofTopics] = [stepsOfAll(facts), stepsOfAll(topicCourses(lacking, random))];
  const steps = [...beginning, ...ofFacts, ...ofTopics, ...end, ...secondRestore];
  return { steps: keepsTags && !lacking.includes('reader') ? withMovingConsumer(steps, random) : steps };
}
