/** The decision how a shard starts. The shard is partition 0 of three, and the destination has two partitions. */
import { describe, expect, it } from 'vitest';
import { routeOf } from '../../../src/forwarding/core/placing/route.js';
import { targetsOf } from '../../../src/forwarding/core/placing/targets.js';
import {
  decideStart,
  firstMemory,
  type StartFacts,
  type StartMemory,
} from '../../../src/forwarding/core/starting/start.js';

const origin = { source: 'a', sourceRange: { start: 0, end: 0 }, sourcePartitions: 3 };
const routeTo = (partitions: number, isByKey = false) => routeOf(origin, targetsOf({ partitions }), isByKey);
const decide = (memory: StartMemory, facts: Partial<StartFacts>) =>
  decideStart(memory, { origin, savesCursors: false, route: routeTo(2), answers: [NONE, NONE], ...facts });

const NONE = 'unknownSource';
const WAITS = { has: '-1', lacks: 'parents' } as const;
const marked = (has: number) => ({ has: `${has}`, isByKey: true });
const unmarked = (has: number) => ({ has: `${has}` });
const ofTwo = (has: number) => ({ has: `${has}`, lacks: 'partitions', partitions: 2 }) as const;

const NEW = firstMemory(-1n);
const SAVED = firstMemory(undefined);
const settled = (after: bigint): StartMemory => ({ ...NEW, start: { after, mayRise: false } });
const trimmedAt = (after: bigint): StartMemory => ({ ...NEW, doubt: { type: 'trimmed', after } });
const opens = (after: bigint) => ({ step: { type: 'open', after }, memory: settled(after) });
const copies = (memory: StartMemory) => ({ step: { type: 'copy', positions: [5n, 9n] }, memory });
const KNOWN = { answers: [marked(5), marked(9)] };
const EXPIRED = { firstPosition: 600n };
const skipped = { after: -1n, upTo: 599n };
const BY_KEY = { step: { type: 'askAgain' }, memory: { ...NEW, isByKey: true } };

type Row = [claim: string, StartMemory, Partial<StartFacts>, expected: object];

describe('decideStart', () => {
  it.each<Row>([
    ['windows win over startAfter and firstPosition', firstMemory(70n), { ...KNOWN, ...EXPIRED }, copies(settled(70n))],
    ['windows need no start', SAVED, KNOWN, copies(SAVED)],
    [
      'a host that saves cursors has no start once the windows exist',
      NEW,
      { ...KNOWN, savesCursors: true },
      copies(SAVED),
    ],
    ['windows after a trimmed span clear the doubt', trimmedAt(2n), KNOWN, copies(settled(-1n))],
    ['missing windows open at startAfter', NEW, {}, opens(-1n)],
    ['a whole log skips nothing', NEW, { firstPosition: 0n }, opens(-1n)],
    ['firstPosition raises the start, and names the span', NEW, EXPIRED, { ...opens(599n), skipped }],
    ['firstPosition does not override a later startAfter', firstMemory(800n), EXPIRED, opens(800n)],
    ['firstPosition raises the start only once', settled(99n), EXPIRED, opens(99n)],
    [
      'firstPosition is asked again if retention overtakes the first read',
      trimmedAt(500n),
      EXPIRED,
      { ...opens(599n), skipped },
    ],
    ['a later window forbids skipping', NEW, { ...EXPIRED, answers: [marked(999), NONE] }, opens(-1n)],
    ['an earlier window forbids skipping', NEW, { ...EXPIRED, answers: [NONE, marked(10)] }, opens(-1n)],
    [
      'an interrupted first start is completed',
      NEW,
      { ...EXPIRED, answers: [marked(599), NONE] },
      { ...opens(599n), skipped },
    ],
    [
      'a child settles its start before it waits',
      NEW,
      { ...EXPIRED, answers: [WAITS, NONE] },
      { step: { type: 'wait' }, memory: settled(599n), skipped },
    ],
    [
      'a deleted parent without a window passes',
      NEW,
      { deletedParents: [{ source: 'p', hasWindow: false }] },
      opens(-1n),
    ],
    [
      'the named start is taken after partitions were added',
      firstMemory(9n),
      { answers: [unmarked(9), NONE] },
      opens(9n),
    ],
    [
      'old partitions with different positions are levelled',
      SAVED,
      { route: routeTo(4), answers: [ofTwo(5), ofTwo(9), NONE, NONE] },
      { step: { type: 'level', positions: [5n, 9n] }, memory: SAVED },
    ],
    [
      'a host that saves cursors keeps its start while old partitions are levelled',
      NEW,
      { route: routeTo(4), answers: [ofTwo(5), ofTwo(9), NONE, NONE], savesCursors: true },
      { step: { type: 'level', positions: [5n, 9n] }, memory: settled(-1n) },
    ],
    [
      'old partitions that have overtaken an opening are levelled',
      NEW,
      { route: routeTo(4), answers: [ofTwo(5), ofTwo(9), unmarked(-1), NONE] },
      { step: { type: 'level', positions: [5n, 9n] }, memory: settled(-1n) },
    ],
    [
      'the windows of added partitions pass the records that the old partitions have',
      NEW,
      { route: routeTo(4), answers: [ofTwo(9), ofTwo(9), unmarked(-1), NONE] },
      { step: { type: 'pass', after: -1n, upTo: 9n }, memory: NEW },
    ],
    [
      'an old partition is not levelled with one that has records of the new number',
      firstMemory(5n),
      { route: routeTo(4), answers: [ofTwo(5), unmarked(9), NONE, NONE] },
      opens(5n),
    ],
    [
      'a source with fewer partitions than the destination heals missing windows',
      NEW,
      { route: routeTo(4), answers: [unmarked(9), NONE, NONE, NONE] },
      opens(-1n),
    ],
    [
      'a shard with a window outside its own partition heals a missing window',
      NEW,
      { route: routeTo(3, true), answers: [unmarked(9), unmarked(9), NONE] },
      opens(-1n),
    ],
    [
      'a new shard passes verbatim to as many partitions',
      NEW,
      { route: routeTo(3), answers: [NONE], neighbour: NONE },
      opens(-1n),
    ],
    [
      'a marked window keeps a shard placed by key',
      NEW,
      { route: routeTo(3), answers: [marked(5)], neighbour: NONE },
      BY_KEY,
    ],
    [
      'one marked window among the answers keeps a shard placed by key',
      NEW,
      { answers: [marked(5), NONE], neighbour: NONE },
      BY_KEY,
    ],
    [
      'a child without a start remembers, while it waits, that it is placed by key',
      { ...SAVED, isByKey: true },
      { answers: [WAITS, NONE] },
      { step: { type: 'wait' }, memory: { ...SAVED, isByKey: true } },
    ],
    [
      'a window in another partition keeps a shard placed by key',
      NEW,
      { route: routeTo(3), answers: [unmarked(5)], neighbour: unmarked(5) },
      BY_KEY,
    ],
    [
      'a trimmed read stops a shard whose windows still need it',
      trimmedAt(5n),
      KNOWN,
      { step: { type: 'stop', stop: { type: 'trimmed', after: 5n } }, memory: trimmedAt(5n) },
    ],
    [
      'a trimmed read stops a shard whose start still needs it',
      trimmedAt(-1n),
      {},
      { step: { type: 'stop', stop: { type: 'trimmed', after: -1n } }, memory: trimmedAt(-1n) },
    ],
  ])('%s', (_, memory, facts, expected) => {
    expect(decide(memory, facts)).toEqual(expected);
  });

  it.each<Row>([
    [
      'a missing window without a start',
      SAVED,
      { answers: [marked(5), NONE] },
      { type: 'unknownSource', segmentId: 1 },
    ],
    [
      'a deleted parent with an open window',
      NEW,
      { deletedParents: [{ source: 'p', hasWindow: true }] },
      { type: 'parentLost', parent: 'p' },
    ],
    [
      'a source with more partitions',
      NEW,
      { answers: [unmarked(9), NONE] },
      { type: 'unknownSource', segmentId: 1, cause: 'repartitioned', startAfter: 9n },
    ],
    [
      'a shard that has passed verbatim, and is now placed by key,',
      NEW,
      { route: routeTo(3, true), answers: [unmarked(9), NONE, NONE] },
      { type: 'unknownSource', segmentId: 1, cause: 'repartitioned', startAfter: 9n },
    ],
    [
      'a destination with more partitions',
      NEW,
      { route: routeTo(4), answers: [ofTwo(9), ofTwo(9), NONE, NONE] },
      { type: 'unknownSource', segmentId: 0, cause: 'repartitioned', startAfter: 9n },
    ],
  ])('%s stops the shard only when it is found twice in a row', (_, memory, facts, stop) => {
    const once = decide(memory, facts);
    expect(once.step).toEqual({ type: 'askAgain' });
    expect(decide(once.memory, facts).step).toEqual({ type: 'stop', stop });
    expect(decide(decide(once.memory, KNOWN).memory, facts).step).toEqual({ type: 'askAgain' });
  });
});
