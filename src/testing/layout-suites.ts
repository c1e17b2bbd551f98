/**
 * Acceptance suites for `LayoutStore` and `SegmentHost`. Pass `it` or `test` of your test runner, and a `setup` that creates a
 * fresh topic for each test. The suites check only what the adapter declares in `supports`.
 */

import { IsthmusError } from '../modules/errors.js';
import { shapeOf } from '../modules/join-lattice/index.js';
import {
  formatLayout,
  type Layout,
  parseLayout,
  pruneSegment,
  type Segment,
  splitSegment,
} from '../modules/layout/index.js';
import { covers, equalRanges, equalWidthSplits } from '../modules/ring/index.js';
import type { Operation } from '../replication/layout-changes/index.js';
import type { LayoutHost } from '../supervisor/ports/index.js';
import { allWithRetry, withRetry } from './conflicts.js';
import { failEachStep, raceEachStep, type StepSetup } from './steps.js';
import {
  check,
  checkEqual,
  checkLayouts,
  needed,
  type RegisterTest,
  type SuiteSetup,
  skip,
  testsOf,
} from './suite/index.js';

/** The adapters of a fresh topic with at least one active segment that can be split. */
export interface LayoutHostSetup<Host extends LayoutHost = LayoutHost> extends SuiteSetup, StepSetup {
  readonly host: Host;
  /** Makes the next write of the layout fail, as if the disk were full. Only needed if isthmus writes the layout. */
  readonly failNextWrite?: () => Promise<void> | void;
  /** Opens the same topic again, as another process does. */
  readonly reopen?: () => Promise<Host> | Host;
}

/** Creates a fresh topic for one test of `testLayoutStore` or `testSegmentHost`. */
export type LayoutHostFactory = () => Promise<LayoutHostSetup> | LayoutHostSetup;

const NOT_ATOMIC = 'this host performs operations, and isthmus does not write its layout';

/**
 * Registers the tests of `LayoutStore`: loading, watching, and committing if isthmus writes the layout.
 *
 * @example
 * ```ts
 * testLayoutStore(() => {
 *   const topic = newTopic();
 *   return { host: topic.layoutHost(), reopen: () => topic.layoutHost() };
 * }, it);
 * ```
 */
export function testLayoutStore(setup: LayoutHostFactory, test: RegisterTest): void {
  const it = testsOf('LayoutStore', setup, test);

  it('the loaded layout is valid, and loading does not change it', async ({ host: { store } }) => {
    const layout = await store.load();
    checkSame(layout, parseLayout(toJson(layout)), 'the layout changes when it is formatted and parsed again');
    checkSame(layout, await store.load(), 'loading twice returns two different layouts');
  });

  it('a watch yields the current layout and every later one in order, and ends when its signal aborts', async (made) => {
    const { host, eventually } = made;
    const first = await host.store.load();
    const seen = await checkLayouts(
      (signal) => host.store.watch(signal),
      () => change(host),
      eventually,
    );
    const last = await host.store.load();
    checkEqual(seen[0].epoch, first.epoch, 'the watch does not start with the current layout');
    checkEqual(seen.at(-1)?.epoch, last.epoch, 'the watch yields a layout that is not stored');
  });

  it('of several concurrent commits on one epoch, exactly one succeeds', async ({ host }) => {
    if (!isAtomic(host)) return skip(NOT_ATOMIC);
    const { store } = host;
    const before = await store.load();
    const next = split(before);
    const stale = await store.commit(before.epoch + 1, next);
    check(stale.type === 'conflict', `a commit on an epoch that is not stored returns ${stale.type}`);
    checkSame(before, await store.load(), 'a refused commit has changed the layout');
    const results = await allWithRetry([1, 2, 3, 4].map(() => () => store.commit(before.epoch, next)));
    const winners = results.filter(({ type }) => type === 'committed').length;
    check(winners === 1, `${winners} of four commits on one epoch have succeeded`);
    checkSame(next, await store.load(), 'the loaded layout differs from the committed one');
  });

  it('a commit that fails is not reported as committed, and changes the layout completely or not at all', async (made) => {
    const { host, failNextWrite } = made;
    if (!isAtomic(host)) return skip(NOT_ATOMIC);
    const { store } = host;
    const before = await store.load();
    const next = split(before);
    await needed(failNextWrite, 'failNextWrite')();
    const answer = await store.commit(before.epoch, next).catch(() => undefined);
    check(answer?.type !== 'committed', 'a commit that has failed is reported as committed');
    const stored = await store.load();
    if (stored.epoch === before.epoch) {
      checkSame(before, stored, 'a failed commit has changed the layout');
      checkEqual((await store.commit(before.epoch, next)).type, 'committed', 'a failed commit cannot be repeated');
    }
    checkSame(next, await store.load(), 'the loaded layout differs from the committed one');
  });

  it('another process loads a changed layout, and sees which segments are sealed', async ({ host, reopen }) => {
    const open = needed(reopen, 'reopen');
    await change(host);
    const layout = await host.store.load();
    const { segmentId } = layout.active[0] as Segment;
    if (isAtomic(host)) await host.segments.seal([segmentId]);
    const other = await open();
    checkSame(layout, await other.store.load(), 'another process does not load the changed layout');
    if (!isAtomic(other)) return;
    const listed = await other.segments.list();
    check(
      listed.some((one) => one.segmentId === segmentId && one.sealed),
      'another process does not see a seal',
    );
  });

  it(
    'if any statement of a commit fails, the layout is stored completely or not at all',
    failEachStep(async ({ host, reopen }, failing) => {
      if (!isAtomic(host)) return skip(NOT_ATOMIC);
      const { store } = host;
      const before = await store.load();
      const next = split(before);
      const outcome = await failing(() => store.commit(before.epoch, next));
      if (outcome?.result.type !== 'committed' && (await store.load()).epoch === before.epoch) {
        checkSame(before, await store.load(), 'a failed commit has changed the layout');
        checkEqual((await store.commit(before.epoch, next)).type, 'committed', 'a failed commit cannot be repeated');
      }
      const other = (await reopen?.()) ?? host;
      checkSame(next, await other.store.load(), 'the loaded layout differs from the committed one');
    }),
  );

  it(
    'of two commits on one epoch, one succeeds, also if it runs between two statements of the other',
    raceEachStep(async ({ host, reopen }, racing) => {
      const other = (await reopen?.()) ?? host;
      if (!isAtomic(host) || !isAtomic(other)) return skip(NOT_ATOMIC);
      const before = await host.store.load();
      const [own, rival] = [split(before), split(before, 1)];
      const results = await withRetry(racing)(
        () => host.store.commit(before.epoch, own),
        () => other.store.commit(before.epoch, rival),
      );
      const [isOwn, isRival] = results.map(({ type }) => type === 'committed');
      check(isOwn !== isRival, 'of two commits on one epoch, not exactly one succeeds');
      checkSame(isOwn ? own : rival, await host.store.load(), 'the loaded layout differs from the committed one');
    }),
  );
}

/**
 * Registers the tests of `SegmentHost`, whether it creates and seals single segments or performs whole layout operations.
 *
 * @example
 * ```ts
 * testSegmentHost(() => ({ host: newTopic().layoutHost() }), it);
 * ```
 */
export function testSegmentHost(setup: LayoutHostFactory, test: RegisterTest): void {
  const it = testsOf('SegmentHost', setup, test);

  it('segments can be sealed and created repeatedly, and a removed segment is not created again', async ({ host }) => {
    if (!isAtomic(host)) return skip(NOT_ATOMIC);
    const { store, segments } = host;
    const before = await store.load();
    const next = split(before);
    const created = [...next.segments.values()].filter(({ segmentId }) => !before.segments.has(segmentId));
    const replaced = before.active[0] as Segment;
    const listed = async () => new Map((await segments.list()).map(({ segmentId, sealed }) => [segmentId, sealed]));
    for (let times = 0; times < 2; times++) await segments.seal([replaced.segmentId]);
    check((await listed()).get(replaced.segmentId) === true, 'a sealed segment is not listed as sealed');
    await store.commit(before.epoch, next);
    for (let times = 0; times < 2; times++) await segments.create(created);
    const list = await listed();
    check(
      created.every(({ segmentId }) => list.get(segmentId) === false),
      'a created segment is not listed as open',
    );
    checkSame(next, await store.load(), 'creating a segment has changed the layout');
    await store.commit(next.epoch, pruneSegment(next, replaced.segmentId));
    await segments.create([replaced]);
    check(!(await listed()).has(replaced.segmentId), 'a pruned segment is created again');
  });

  it('a split that the host performs raises the epoch and returns the new layout; a refused split changes nothing', async (made) => {
    const { host } = made;
    if (isAtomic(host)) return skip('isthmus writes the layout of this host, so it performs no operations');
    const { store, segments } = host as Extract<LayoutHost, { segments: { supports: { atomicLayoutChange: false } } }>;
    const before = await store.load();
    const segmentId = before.active[0]?.segmentId as number;
    const result = await segments.perform({ type: 'split', segmentId });
    check(result.type === 'performed', 'a split of an active segment is not performed');
    check(result.layout.epoch > before.epoch, 'the returned layout is not newer');
    checkSame(result.layout, await store.load(), 'the returned layout is not the stored one');
    check(result.layout.active.length === before.active.length + 1, 'a split does not add exactly one active segment');
    const again = await segments.perform({ type: 'split', segmentId });
    check(again.type === 'failed', 'a split of a sealed segment is not refused');
    checkSame(result.layout, await store.load(), 'a refused operation has changed the layout');
  });

  it('a merge and a change of buckets that the host performs replace their segments', async ({ host }) => {
    if (isAtomic(host)) return skip('isthmus writes the layout of this host, so it performs no operations');
    const { store, segments } = host as Extract<LayoutHost, { segments: { supports: { atomicLayoutChange: false } } }>;
    const { segmentId, range } = (await store.load()).active[0] as Segment;
    /** Returns the active segments in the range of the first one. */
    const after = async (operation: Operation) => {
      const result = await segments.perform(operation);
      check(result.type === 'performed', `the operation ${operation.type} is not performed`);
      checkSame(result.layout, await store.load(), 'the returned layout is not the stored one');
      return result.layout.active.filter((one) => covers(range, one.range));
    };
    const [left, right] = (await after({ type: 'split', segmentId })) as [Segment, Segment];
    const [merged] = await after({ type: 'merge', leftId: left.segmentId, rightId: right.segmentId });
    check(merged !== undefined && equalRanges(merged.range, range), 'a merged segment lacks the range of its parents');
    const buckets = merged.entryBucketSplits.length === 1 ? 4 : 2;
    if (buckets > segments.supports.maxBuckets) skip('this host has too few buckets for a change');
    const [changed] = await after({ type: 'rebucket', segmentId: merged.segmentId, buckets });
    checkEqual(
      changed?.entryBucketSplits,
      equalWidthSplits(buckets),
      'a segment lacks the buckets that were asked for',
    );
  });
}

type AtomicHost = Extract<LayoutHost, { segments: { supports: { atomicLayoutChange: true } } }>;

export function isAtomic(host: LayoutHost): host is AtomicHost {
  return host.segments.supports.atomicLayoutChange;
}

/** Splits the first segment. Two splits of one layout differ if `laterMs` does. */
function split(layout: Layout, laterMs = 0): Layout {
  const [first] = layout.active;
  if (first === undefined) throw new IsthmusError('invalidArgument', 'the host in a suite needs an active segment');
  return splitSegment(layout, first.segmentId, { nowMs: first.createdAtMs + laterMs });
}

async function change(host: LayoutHost): Promise<void> {
  const layout = await host.store.load();
  if (isAtomic(host)) {
    const next = split(layout);
    check(
      (await host.store.commit(layout.epoch, next)).type === 'committed',
      'a commit on the stored epoch is refused',
    );
    await host.segments.create([...next.segments.values()].filter(({ segmentId }) => !layout.segments.has(segmentId)));
    return;
  }
  const { segments } = host as Extract<LayoutHost, { segments: { supports: { atomicLayoutChange: false } } }>;
  const segmentId = layout.active[0]?.segmentId as number;
  check((await segments.perform({ type: 'split', segmentId })).type === 'performed', 'a split is not performed');
  check(shapeOf(await host.store.load()).cells.length > shapeOf(layout).cells.length, 'a split has no effect');
}

function toJson(layout: Layout): unknown {
  return JSON.parse(JSON.stringify(formatLayout(layout)));
}

function checkSame(expected: Layout, found: Layout, rule: string): void {
  checkEqual(toJson(found), toJson(expected), rule);
}
