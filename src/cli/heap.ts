/** Sets V8's garbage collector up for a process whose heap can have 20 MB or several GB, and whose entries lie outside of it. */
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/** The growth between two full collections that a small heap gets. With less, the entries cause several collections a second. */
const ROOM_BYTES = 64 * 1024 * 1024;
/** A large heap gets this growth. By default, V8 allows four times the live data, and an idle process never returns that memory. */
const LEAST_PERCENT = 25;

/** Returns by how many percent a heap with this much live data may grow until the next full collection. */
function growthPercent(liveBytes: number): number {
  return Math.max(LEAST_PERCENT, Math.round((100 * ROOM_BYTES) / liveBytes));
}

export function tuneHeap(setFlag: (flag: string) => void = setFlagsFromString): void {
  // The entries cause frequent collections of a small heap. Concurrent marking then costs a third of all CPU time with entries of 100 KB.
  setFlag('--no-concurrent-marking');
  let percent: number | undefined;
  const adapt = (): void => {
    const wanted = growthPercent(getHeapStatistics().used_heap_size);
    if (wanted !== percent) setFlag(`--heap-growing-percent=${wanted}`);
    percent = wanted;
  };
  adapt();
  new PerformanceObserver((list) => {
    if (list.getEntries().some(isFullCollection)) adapt();
  }).observe({ entryTypes: ['gc'] });
}

function isFullCollection(entry: object): boolean {
  const { detail } = entry as { readonly detail?: { readonly kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}
