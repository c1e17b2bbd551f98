/**
 * Acceptance suite for `CopyStore`. Pass `it` or `test` of your test runner, and a `setup` that creates a fresh topic for each
 * test. `testRemoteTopic` tests the same store through a transport, but only this suite also writes to sealed segments.
 */
import { type DedupSnapshot, DedupWindow, inheritedWindow } from '../modules/dedup-keys/internal.js';
import { joinBuffers } from '../modules/entry/index.js';
import type { Layout } from '../modules/layout/index.js';
import type { CopyStore } from '../supervisor/ports/index.js';
import { checkCopyStore } from '../supervisor/runtime/index.js';
import { withRetry } from './conflicts.js';
import { bodiesOf, type RemoteTopicSetup, sendOf } from './remote-lane.js';
import { failEachStep, type Racing, raceEachStep, type StepSetup } from './steps.js';
import {
  check,
  checkEqual,
  currentLayout,
  needed,
  type RegisterTest,
  rejects,
  type SuiteSetup,
  testsOf,
  type WithOptionalSplit,
} from './suite/index.js';

/** A fresh topic with at least one active segment and no entries. */
export interface CopyStoreSetup
  extends SuiteSetup,
    StepSetup,
    Pick<RemoteTopicSetup, 'stored' | 'split' | 'merge' | 'prune' | 'failNextWrite'> {
  readonly copies: CopyStore;
  /** Opens the same topic again, as another process does after this one has crashed. */
  reopen(): Promise<CopyStore> | CopyStore;
}

export const entryOf = (position: string): Uint8Array => joinBuffers(sendOf(position).buffers);
export const windowUpTo = (position: string): DedupSnapshot => ({ producers: { suite: position } });

/** Stores entries with a window, whatever window the segment has. */
export function storeIn(
  copies: CopyStore,
  segmentId: number,
  entries: readonly Uint8Array[],
  window: DedupSnapshot,
): ReturnType<CopyStore['update']> {
  return checkCopyStore(copies).update(segmentId, () => ({ entries, window }));
}

/** Has each member of a snapshot, and a producer that has only floors. */
const FULL_WINDOW: DedupSnapshot = {
  producers: { suite: '7:5', 'other.1@2': '9007199254740993:0' },
  completeTo: { suite: '7:1', 'other.1@2': null },
  incomplete: { suite: ['7:2', '7:4'] },
  checksums: { suite: 2 ** 32 - 1 },
  sourceRanges: { suite: { start: 0, end: 0xffff }, merged: { start: 0, end: 0x7fff } },
  floors: { merged: [{ range: { start: 0, end: 0x3fff }, watermark: '7:9', incomplete: ['7:8'], checksum: 0 }] },
};

/** The window of a segment that has received from many source segments. It has about 9 kB as JSON. */
const LONG_WINDOW: DedupSnapshot = {
  producers: Object.fromEntries(
    Array.from({ length: 150 }, (_, i) => [`a-long-name.${i}@1700000000000`, `9007199254740993:${i}`]),
  ),
};

/**
 * Registers the tests of `CopyStore`.
 *
 * @example
 * ```ts
 * testCopyStore(() => {
 *   const topic = newTopic();
 *   const stored = (segmentId: number) => topic.entries(segmentId).map(({ bytes }) => bytes);
 *   return { copies: topic.copyStore(), reopen: () => topic.copyStore(), stored };
 * }, it);
 * ```
 */
export function testCopyStore(
  setup: () => Promise<WithOptionalSplit<CopyStoreSetup>> | WithOptionalSplit<CopyStoreSetup>,
  test: RegisterTest,
): void {
  const it = testsOf('CopyStore', setup, test);

  /** Checks a segment's stored state, both through the open `CopyStore` and after reopening the store. */
  async function checkStored(
    { copies, reopen, stored }: WithOptionalSplit<CopyStoreSetup>,
    segmentId: number,
    expected: { readonly sealed: boolean; readonly bodies: string; readonly window: DedupSnapshot },
    when: string,
  ): Promise<void> {
    for (const store of [copies, await reopen()]) {
      const segment = await store.segment(segmentId);
      checkEqual(segment?.sealed, expected.sealed, `\`sealed\` of a segment is wrong ${when}`);
      checkEqual(segment?.window, expected.window, `the dedup window of a segment is wrong ${when}`);
    }
    checkEqual(bodiesOf(await stored(segmentId)), expected.bodies, `the entries of a segment are wrong ${when}`);
  }

  it('each write appends its entries in order, and replaces the dedup state of the segment', async (made) => {
    const { copies } = made;
    const segmentId = await activeSegment(copies);
    await storeIn(copies, segmentId, [entryOf('7:1'), entryOf('7:2')], windowUpTo('7:2'));
    const result = await storeIn(copies, segmentId, [entryOf('7:3')], windowUpTo('7:3'));
    checkEqual(result, 'stored', 'a write to an active segment has another result');
    const expected = { sealed: false, bodies: '7:1 7:2 7:3', window: windowUpTo('7:3') };
    await checkStored(made, segmentId, expected, 'after two writes');
  });

  it('a failed write rejects, and stores neither entries nor dedup state', async (made) => {
    const { copies } = made;
    const failNextWrite = needed(made.failNextWrite, 'failNextWrite');
    const segmentId = await activeSegment(copies);
    await storeIn(copies, segmentId, [entryOf('7:1')], windowUpTo('7:1'));
    await failNextWrite(segmentId);
    const isRejected = await rejects(storeIn(copies, segmentId, [entryOf('7:2')], windowUpTo('7:2')));
    check(isRejected, 'a write that has failed does not reject');
    const expected = { sealed: false, bodies: '7:1', window: windowUpTo('7:1') };
    await checkStored(made, segmentId, expected, 'after a failed write');
  });

  it('a write to a sealed segment returns `sealed` and stores nothing, also in another process', async (made) => {
    const { copies, reopen } = made;
    const split = needed(made.split, 'split');
    const segmentId = await activeSegment(copies);
    await storeIn(copies, segmentId, [entryOf('7:1')], windowUpTo('7:1'));
    await split(segmentId);
    for (const store of [copies, await reopen()]) {
      const result = await storeIn(store, segmentId, [entryOf('7:2')], windowUpTo('7:2'));
      checkEqual(result, 'sealed', 'a write to a sealed segment has another result');
    }
    const expected = { sealed: true, bodies: '7:1', window: windowUpTo('7:1') };
    await checkStored(made, segmentId, expected, 'after a write to the sealed segment');
  });

  it('a segment that does not exist is undefined', async ({ copies }) => {
    const { nextSegmentId } = await layoutOf(copies);
    checkEqual(await copies.segment(nextSegmentId), undefined, 'a segment that does not exist is returned');
  });

  it('`update` keeps all members of the dedup state, and removes those that the next state lacks', async (made) => {
    const { copies } = made;
    const segmentId = await activeSegment(copies);
    await storeIn(copies, segmentId, [entryOf('7:5')], FULL_WINDOW);
    const expected = { sealed: false, bodies: '7:5', window: FULL_WINDOW };
    await checkStored(made, segmentId, expected, 'after a write with floors and incomplete messages');
    await storeIn(copies, segmentId, [entryOf('7:6')], windowUpTo('7:6'));
    const next = { sealed: false, bodies: '7:5 7:6', window: windowUpTo('7:6') };
    await checkStored(made, segmentId, next, 'after a write with fewer members');
    await storeIn(copies, segmentId, [entryOf('7:7')], LONG_WINDOW);
    const long = { sealed: false, bodies: '7:5 7:6 7:7', window: LONG_WINDOW };
    await checkStored(made, segmentId, long, 'after a write with 150 producers');
  });

  it(
    'if any statement of `update` fails, entries and dedup state are stored together or not at all',
    failEachStep(async (made, failing) => {
      const { copies, stored } = made;
      const segmentId = await activeSegment(copies);
      await storeIn(copies, segmentId, [entryOf('7:1')], windowUpTo('7:1'));
      const outcome = await failing(() =>
        storeIn(copies, segmentId, [entryOf('7:2'), entryOf('7:3')], windowUpTo('7:3')),
      );
      const isStored = outcome !== undefined || bodiesOf(await stored(segmentId)) !== '7:1';
      const [bodies, window] = isStored ? ['7:1 7:2 7:3', windowUpTo('7:3')] : ['7:1', windowUpTo('7:1')];
      await checkStored(
        made,
        segmentId,
        { sealed: false, bodies, window },
        'after a write of which one statement has failed',
      );
    }),
  );

  it(
    'if a split runs between any two statements of `update`, the entry is stored and inherited, or refused',
    raceEachStep((made, racing) => checkRaceWithSplit(made, made.copies, racing)),
  );

  it('the segments of a split inherit the dedup state of their parent', async (made) => {
    const split = needed(made.split, 'split');
    const segmentId = await activeSegment(made.copies);
    await storeIn(made.copies, segmentId, [entryOf('7:5')], FULL_WINDOW);
    await split(segmentId);
    await checkInherited(made, new Map([[segmentId, FULL_WINDOW]]), 'a split');
  });

  it('the segment of a merge inherits the dedup state of both parents', async (made) => {
    const { copies } = made;
    const [split, merge] = [needed(made.split, 'split'), needed(made.merge, 'merge')];
    const segmentId = await activeSegment(copies);
    const windows = await mergeUnequalParents(copies, segmentId, { split, merge });
    await made.prune?.(segmentId);
    await checkInherited(made, windows, 'a merge');
  });

  it(
    'if another process writes between any two statements of a split, the entry is stored and inherited, or refused',
    raceEachStep(async (made, racing) => {
      const other = await made.reopen();
      await checkRaceWithSplit(made, other, (first, second) => racing(second, first).then(([b, a]) => [a, b]));
    }),
  );

  it(
    'concurrent calls of `update` in two processes each get the dedup state that the other has stored',
    raceEachStep(async ({ copies, reopen, stored }, racing) => {
      const [segmentId, other] = [await activeSegment(copies), await reopen()];
      const storeOnce = (store: CopyStore) =>
        store.update(segmentId, ({ producers }) => {
          return { entries: producers.suite === undefined ? [entryOf('7:1')] : [], window: windowUpTo('7:1') };
        });
      await withRetry(racing)(
        async () => storeOnce(copies),
        () => storeOnce(other),
      );
      checkEqual(bodiesOf(await stored(segmentId)), '7:1', 'two processes do not store an entry exactly once');
    }),
  );
}

/** Splits the first segment, stores different windows in its halves, and merges them. Returns those windows by segment id. */
export async function mergeUnequalParents(
  copies: CopyStore,
  segmentId: number,
  { split, merge }: Required<Pick<CopyStoreSetup, 'split' | 'merge'>>,
): Promise<ReadonlyMap<number, DedupSnapshot>> {
  await split(segmentId);
  const [left, right] = (await layoutOf(copies)).active;
  check(left !== undefined && right !== undefined, 'the layout does not show a split');
  // Each parent is ahead for one producer, so the window of either parent alone is wrong.
  const windows = new Map([
    [left.segmentId, { producers: { suite: '7:5', other: '7:1' } }],
    [right.segmentId, { producers: { suite: '7:2', other: '7:6' } }],
  ]);
  for (const [parentId, window] of windows) await storeIn(copies, parentId, [entryOf('7:5')], window);
  await merge(left.segmentId, right.segmentId);
  return windows;
}

/** Throws unless each segment that has replaced these parents has the window that `inheritedWindow` gives it. */
export async function checkInheritedWindows(
  copies: CopyStore,
  layout: Layout,
  parents: ReadonlyMap<number, DedupSnapshot>,
  rule: string,
): Promise<void> {
  // A child may be sealed already, because a host that performs operations changes its buckets in a second step.
  const children = [...layout.segments.values()].filter(({ parentIds }) => parentIds.some((id) => parents.has(id)));
  check(children.length > 0, `the layout does not show a ${parents.size > 1 ? 'merge' : 'split'}`);
  for (const { segmentId, parentIds } of children) {
    const expected = inheritedWindow(parentIds, layout, (id) => DedupWindow.restore(parents.get(id))).snapshot();
    checkEqual((await copies.segment(segmentId))?.window, expected, rule);
  }
}

/** Checks the windows of the segments that have replaced these parents, before and after the parents are pruned. */
async function checkInherited(
  made: WithOptionalSplit<CopyStoreSetup>,
  parents: ReadonlyMap<number, DedupSnapshot>,
  change: string,
): Promise<void> {
  const layout = await layoutOf(made.copies);
  const checkChildren = async (when: string) => {
    const rule = `a new segment lacks the dedup state that \`inheritedWindow\` gives it ${when}`;
    for (const store of [made.copies, await made.reopen()]) await checkInheritedWindows(store, layout, parents, rule);
  };
  await checkChildren(`after ${change}`);
  for (const parentId of parents.keys()) await needed(made.prune, 'prune')(parentId);
  await checkChildren(`after ${change}, once its parents are pruned`);
}

async function checkRaceWithSplit(
  made: WithOptionalSplit<CopyStoreSetup>,
  writer: CopyStore,
  racing: Racing,
): Promise<void> {
  const { copies, stored } = made;
  const split = needed(made.split, 'split');
  const segmentId = await activeSegment(copies);
  const splitAndRead = async () => {
    await split(segmentId);
    return bodiesOf(await stored(segmentId));
  };
  const [result, atSeal] = await withRetry(racing)(
    () => storeIn(writer, segmentId, [entryOf('7:1')], windowUpTo('7:1')),
    splitAndRead,
  );
  checkEqual(bodiesOf(await stored(segmentId)), atSeal, 'a sealed segment has taken an entry');
  checkEqual(result, atSeal === '' ? 'sealed' : 'stored', 'a write that races a split has the wrong result');
  const { childIds = [] } = (await layoutOf(copies)).segments.get(segmentId) ?? {};
  for (const childId of childIds) {
    const inherited = (await copies.segment(childId))?.window.producers.suite ?? '';
    checkEqual(inherited, atSeal, 'a new segment does not inherit the last write to its parent');
  }
}

const layoutOf = (copies: CopyStore) => currentLayout((signal) => copies.layouts(signal));

async function activeSegment(copies: CopyStore): Promise<number> {
  const [segment] = (await layoutOf(copies)).active;
  check(segment !== undefined, 'the setup of this suite must have an active segment');
  return segment.segmentId;
}
