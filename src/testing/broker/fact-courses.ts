/** The courses that break a host which gives a wrong fact: a position, a `deletedUpTo`, or the end of a sealed segment. */
import { type Chance, either, listOf, oneOf, someOf, upTo } from './chance.js';
import {
  anyTime,
  atOnce,
  calm,
  failInTurn,
  type Part,
  perhaps,
  plain,
  reshape,
  reshapeTo,
  soon,
  trap,
  writeAll,
  writeMany,
  writeOne,
  writing,
} from './course-parts.js';
import { type Hook, KEYS } from './history.js';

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

export function factCourses(lacking: readonly Hook[], random: () => number): (readonly Part[])[] {
  const possible = FACTS.filter(([hook]) => !lacking.includes(hook));
  return someOf(possible)(random).map(([, parts]) => parts(random));
}
