/** Sets V8's garbage collector up for a process whose heap can have 20 MB or several GB, and whose entries lie outside of it. */
import { constants, PerformanceObserver, performance } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';

/** The growth between two full collections that a small heap gets. With less, the entries cause several collections a second. */
const ROOM_BYTES = 64 * 1024 * 1024;
/** A large heap gets this growth. By default, V8 allows four times the live data, and an idle process never returns that memory. */
const LEAST_PERCENT = 25;
/**
 * While the event loop is busy for this fraction of the time, the heap may double, but grow by at most these bytes. Each full
 * collection visits all live data. With a fixed growth, the start of a topic would cost more with each topic that has started.
 */
const BUSY = { fraction: 0.5, roomBytes: 512 * 1024 * 1024 };
/** V8 shrinks the heap 8 s after the work has ended, at the earliest. The growth must be that of an idle process by then. */
const LOOK_MS = 3_000;
/**
 * While many entries pass, they cause the full collections, and the heap never reaches its limit. V8 compacts only nearly empty pages,
 * so a heap that grows meanwhile stays half empty. A large heap is left so, because the remedy can make its pauses longer.
 */
const COMPACTION = { entryBytes: 64 * 1024 * 1024, unusedBytes: 32 * 1024 * 1024, maxLiveBytes: 512 * 1024 * 1024 };

/** Takes the sizes after a full collection. */
export function needsCompaction(liveBytes: number, unusedBytes: number, entryBytes: number): boolean {
  return (
    entryBytes > COMPACTION.entryBytes &&
    unusedBytes > Math.max(COMPACTION.unusedBytes, liveBytes / 5) &&
    liveBytes > ROOM_BYTES &&
    liveBytes < COMPACTION.maxLiveBytes
  );
}

/** Returns by how many percent a heap with this much live data may grow until the next full collection. */
export function growthPercent(liveBytes: number, isBusy: boolean): number {
  const roomBytes = Math.max(ROOM_BYTES, isBusy ? Math.min(liveBytes, BUSY.roomBytes) : 0);
  return Math.max(LEAST_PERCENT, Math.round((100 * roomBytes) / liveBytes));
}

export function tuneHeap(setFlag: (flag: string) => void = setFlagsFromString, lookMs = LOOK_MS): void {
  // The entries cause frequent collections of a small heap. Concurrent marking then costs a third of all CPU time with entries of 100 KB.
  setFlag('--no-concurrent-marking');
  let liveBytes = getHeapStatistics().used_heap_size;
  let isBusy = false;
  let percent: number | undefined;
  let compacts = false;
  const adapt = (): void => {
    const wanted = growthPercent(liveBytes, isBusy);
    if (wanted !== percent) setFlag(`--heap-growing-percent=${wanted}`);
    percent = wanted;
  };
  adapt();
  new PerformanceObserver((list) => {
    if (!list.getEntries().some(isFullCollection)) return;
    const { used_heap_size, external_memory } = getHeapStatistics();
    liveBytes = used_heap_size;
    adapt();
    if (needsCompaction(liveBytes, unusedOldBytes(), external_memory) === compacts) return;
    compacts = !compacts;
    setFlag(compacts ? '--optimize-for-size' : '--no-optimize-for-size');
  }).observe({ entryTypes: ['gc'] });
  let since = performance.eventLoopUtilization();
  setInterval(() => {
    isBusy = performance.eventLoopUtilization(since).utilization >= BUSY.fraction;
    since = performance.eventLoopUtilization();
    adapt();
  }, lookMs).unref();
}

function unusedOldBytes(): number {
  const old = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space');
  return old === undefined ? 0 : old.space_size - old.space_used_size;
}

function isFullCollection(entry: object): boolean {
  const { detail } = entry as { readonly detail?: { readonly kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}
