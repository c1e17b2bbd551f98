/** The random histories of `testBroker`. Most bugs show only after several steps, which chance alone rarely puts together. */
import { seededRandom } from '../lossy-network.js';
import { type Chance, either, listOf, oneOf, someOf, upTo } from './chance.js';
import {
  type Action,
  CLUSTERS,
  type ClusterName,
  FURTHER_TOPICS,
  type History,
  type Hook,
  KEYS,
  othersOf,
  type Pause,
  type PlainAction,
  type Step,
  type Target,
} from './history.js';
import { LINK_FAULTS, type LinkFault } from './link.js';

const request = upTo(840);

function plain(...types: PlainAction['type'][]): Chance<Action> {
  return (random) => ({ type: oneOf(...types)(random) });
}

function writing(keys: Chance<readonly string[]>, times: Chance<number>): Chance<Action> {
  return (random) => ({ type: 'write', keys: keys(random), times: times(random) });
}
const writeOne = writing(listOf(oneOf(...KEYS), 1, 1), oneOf(1));
const write = writing(listOf(oneOf(...KEYS), 1, 5), oneOf(1, 1, 2, 3));
const writeAll = writing(oneOf(KEYS), oneOf(1, 1, 2));
/** More batches than one read or one request usually has. */
const writeMany = writing(oneOf(['anna'], ['anna', 'dan']), oneOf(20, 70, 300));

function reshaping(boundaries: Chance<readonly number[]>, buckets: Chance<number>): Chance<Action> {
  return (random) => ({ type: 'reshape', form: { boundaries: boundaries(random), buckets: buckets(random) } });
}
const reshape = reshaping(someOf([0x4000, 0x8000, 0xc000]), oneOf(1, 1, 2, 4));
const reshapeTo = (...boundaries: number[]) => reshaping(oneOf(boundaries), oneOf(1));

function strike(...faults: LinkFault[]): Chance<Action> {
  const [fault, lateness] = [oneOf(...faults), oneOf(2, 3, 12)];
  return (random) => ({ type: 'strike', fault: fault(random), request: request(random), lateness: lateness(random) });
}

function unreliable(type: 'unreliableLink' | 'unreliableStore'): Chance<Action> {
  return (random) => ({ type, seed: upTo(2 ** 31)(random) });
}

function failInTurn(target: Chance<Exclude<Target, 'loops'>>): Chance<Action> {
  return (random) => ({ type: 'failInTurn', target: target(random) });
}

/** A call has a few statements in one broker, and dozens in another. Most often, its first read is outside a lock. */
function trap(type: 'hold' | 'crashWithin', target: Chance<Target>): Chance<Action> {
  const statements = either(oneOf(1), upTo(4), upTo(8), upTo(24));
  return (random) => ({ type, target: target(random), statements: statements(random) });
}

/** The steps of the source concern its requests to the destination, and the other way round. */
type Role = 'source' | 'destination' | 'third';
type Part = readonly [on: Role, action: Chance<Action>, pause?: Chance<Pause>];
type Roles = Readonly<Record<Role, ClusterName>>;

const atOnce = oneOf<Pause>('none');
const soon = oneOf<Pause>('none', 'short');
const anyTime = oneOf<Pause>('none', 'short', 'usual', 'usual', 'long');
const long = oneOf<Pause>('long');

const anyRoles: Chance<Roles> = (random) => {
  const source = oneOf(...CLUSTERS)(random);
  const [destination = source, third = source] = random() < 0.5 ? othersOf(source) : othersOf(source).reverse();
  return { source, destination, third };
};

/** Steps that follow each other, with new roles for the clusters. */
function stepsOf(parts: readonly Part[], random: () => number): Step[] {
  const roles = anyRoles(random);
  return parts.map(([on, action, pause]) => {
    const peer = on === 'destination' ? roles.source : roles.destination;
    return { ...action(random), cluster: roles[on], peer, pause: pause?.(random) ?? 'usual' };
  });
}

function course(weight: number, ...parts: readonly Part[]): (readonly Part[])[] {
  return Array.from({ length: weight }, () => parts);
}

function perhaps(part: Part, random: () => number): Part[] {
  return someOf([part])(random);
}

/** A course begins without a backlog or a retry, so that its fault strikes the intended request. */
const calm: Part = ['source', plain('catchUp'), atOnce];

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

/** A write waits for its lock, while that of another producer is stored and read. */
const OVERTAKEN_WRITE: readonly Part[] = [
  calm,
  ['source', (random) => ({ type: 'hold', target: 'produce', statements: oneOf(0, 0, 1, 1, 2, 3)(random) }), atOnce],
  ['source', writing(oneOf(KEYS), oneOf(1)), atOnce],
  ['source', oneOf({ type: 'secondWrite', keys: KEYS, times: 1 })],
];

/** Retention deletes batches that a destination lacks. If it is a single batch, no report on another one can cover its loss. */
const earlyDeletion: Chance<Part[]> = (random) => {
  const failure = either(
    failInTurn(oneOf('expire')),
    failInTurn(oneOf('expire')),
    trap('crashWithin', oneOf('expire')),
  );
  return [
    calm,
    ['source', plain('cut'), atOnce],
    ['source', either(writeOne, writeOne, writeOne, writeAll, writeMany), anyTime],
    ...perhaps(['source', reshape, soon], random),
    ['source', plain('consume'), atOnce],
    ...perhaps(['source', failure, atOnce], random),
    ['source', plain('expire'), soon],
    ...perhaps(['source', writeAll, soon], random),
    // A restart takes the deleted batches out of the sender's memory.
    ...oneOf<Part[]>([], [['source', plain('crash')]], [['source', plain('crash')]])(random),
  ];
};

/** A batch comes and goes between two statements of a read, which then finds the next batch. */
function deletionWithinRead(statements: number): Part[] {
  return [
    calm,
    ['source', oneOf({ type: 'hold', target: 'loops', statements }), atOnce],
    ['source', writing(oneOf(KEYS), oneOf(1))],
    ['source', plain('consume'), atOnce],
    ['source', plain('expire'), atOnce],
    ['source', writing(oneOf(KEYS), oneOf(1)), atOnce],
  ];
}

/** The statements of all loops are counted together, so one try rarely strikes a read at the right place. */
const deletionsWithinReads: Chance<Part[]> = (random) => [
  ['source', reshapeTo(), atOnce],
  ...listOf(upTo(8), 3, 3)(random).flatMap(deletionWithinRead),
];

/** The replica lacks the last batch of a segment when the primary shows its seal. */
const LAGGING_REPLICA: readonly Part[] = [
  calm,
  ['source', plain('pauseReplica'), atOnce],
  ['source', writeAll, soon],
  ['source', reshape, oneOf('usual', 'long')],
  ['source', writeAll, anyTime],
];

/** Each of these entries is in every second history, if the setup has its hook. */
const FACTS: readonly (readonly [Hook, Chance<readonly Part[]>])[] = [
  ['intercept', oneOf(OVERTAKEN_WRITE)],
  ['intercept', oneOf(OVERTAKEN_WRITE)],
  ['expire', earlyDeletion],
  ['expire', earlyDeletion],
  ['expire', deletionsWithinReads],
  ['pauseReplica', oneOf(LAGGING_REPLICA)],
];

function writeIn(topic: string): Chance<Action> {
  return (random) => ({ type: 'writeTopic', topic, keys: listOf(oneOf(...KEYS), 1, 3)(random) });
}

/** One request carries several topics, whose segments and producers have the same ids. Some of the topics are new. */
const severalTopics: Chance<Part[]> = (random) => [
  ...perhaps(['source', strike(...LINK_FAULTS), atOnce], random),
  ...FURTHER_TOPICS.map((topic): Part => ['source', writeIn(topic), atOnce]),
  ['source', write, anyTime],
  ['destination', writeIn(oneOf(...FURTHER_TOPICS)(random)), soon],
  ...perhaps(['source', plain('crash'), soon], random),
];

/** Retention deletes the batches of a further topic before their copy. */
const earlyDeletionInTopic: Chance<Part[]> = (random) => [
  calm,
  ['source', plain('cut'), atOnce],
  ['source', writeIn(oneOf(...FURTHER_TOPICS)(random)), soon],
  ['source', plain('consume'), atOnce],
  ['source', plain('expire'), atOnce],
  ['source', plain('crash')],
];

/** The clusters delete a topic one after the other. Copies of the old topic and of the new topic are on their way meanwhile. */
const topicDeletion: Chance<Part[]> = (random) => {
  const topic = oneOf(...FURTHER_TOPICS)(random);
  const deletion = oneOf<Action>({ type: 'deleteTopic', topic });
  return [
    calm,
    ...FURTHER_TOPICS.map((name): Part => ['destination', writeIn(name), atOnce]),
    ['source', writeIn(topic)],
    ['source', strike('delayRequest', 'timeOut', 'loseResponse'), atOnce],
    ['source', writeIn(topic), soon],
    ['destination', deletion, anyTime],
    ['destination', writeIn(topic), soon],
    ['source', either(writeIn(topic), plain('crash')), anyTime],
    ...perhaps(['third', deletion, soon], random),
    ['source', deletion, soon],
    ['source', writeIn(topic), soon],
  ];
};

/** A request with several topics names each failure in its response. */
const failureInResponse: Chance<Part[]> = (random) => [
  calm,
  ['destination', oneOf({ type: 'replayInTurn', request: request(random) }), atOnce],
  ['source', writeIn(oneOf(...FURTHER_TOPICS)(random))],
];

function topicCourses(lacking: readonly Hook[], random: () => number): Part[][] {
  if (lacking.includes('topics')) return [];
  const deletions = lacking.includes('deleteTopic') ? [] : listOf(topicDeletion, 0, 2)(random);
  const retention = lacking.includes('expire') ? [] : someOf([earlyDeletionInTopic(random)])(random);
  const failures = lacking.includes('intercept') ? [] : [failureInResponse(random)];
  return [severalTopics(random), ...failures, ...deletions, ...retention];
}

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

export function historyOf(seed: number, lacking: readonly Hook[]): History {
  const random = seededRandom(seed);
  const stepsOfAll = (all: readonly (readonly Part[])[]) => all.flatMap((parts) => stepsOf(parts, random));
  const usual = [START, ...courses(random), ...races(random)];
  const firstRestore = random() < 0.2 ? REUSED_ID : restore(plain('consume', 'prune', 'crash'), random);
  const [beginning, end] = [stepsOfAll(usual), stepsOfAll([LAST_WRITES, firstRestore])];
  // What depends on a hook is drawn last, so that the steps above are the same with any hooks.
  const hasSecond = !lacking.includes('backUp') && random() < SECOND_RESTORES;
  // The second one can strike any cluster, even before the first one is healed. So no cluster may prune.
  const secondRestore = stepsOfAll(hasSecond ? [restore(plain('consume', 'crash'), random)] : []);
  const facts = someOf(FACTS.filter(([hook]) => !lacking.includes(hook)))(random).map(([, parts]) => parts(random));
  const [ofFacts, ofTopics] = [stepsOfAll(facts), stepsOfAll(topicCourses(lacking, random))];
  return { steps: [...beginning, ...ofFacts, ...ofTopics, ...end, ...secondRestore] };
}
