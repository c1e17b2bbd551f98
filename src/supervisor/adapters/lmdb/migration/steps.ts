/** Divides a migration into transactions of a bounded size. */
import type { StorageChange } from '../../../ports/index.js';
import { type Import, UNFINISHED } from '../../storage/internal.js';
import { PROGRESS_KEY, type Progress } from './progress.js';

/** A step takes nothing more once it has reached one of these. */
const MOST = { items: 10_000, bytes: 8 * 1024 * 1024 };

interface Plan {
  /** Each can be repeated. The first one keeps the folder from being opened. */
  readonly steps: Iterable<StorageChange>;
  /** Lets the folder be opened. It reads nothing of the old folder. */
  readonly last: StorageChange;
}

/** Plans the changes that remain after `progress`. */
export function planSteps(all: Import, progress: Progress): Plan {
  const entries = all.logs.reduce((sum, { end }) => sum + end, 0);
  return { steps: stepsOf(all, progress), last: stepOf({ ...progress, entries, isDone: true }, [all.broker], []) };
}

function* stepsOf({ logs, records }: Import, progress: Progress): Generator<StorageChange> {
  yield stepOf(progress, [UNFINISHED], []);
  let { entries } = progress;
  for (const appends of inParts(entriesAfter(logs, entries), ({ bytes }) => bytes.length)) {
    entries += appends.length;
    yield stepOf({ ...progress, entries }, [], appends);
  }
  for (const puts of inParts(records, ({ value }) => value.length)) yield stepOf({ ...progress, entries }, puts, []);
}

function stepOf(progress: Progress, puts: StorageChange['puts'], appends: StorageChange['appends']): StorageChange {
  return { puts: [...puts, { key: PROGRESS_KEY, value: JSON.stringify(progress) }], appends, deletes: [], trims: [] };
}

function* entriesAfter(logs: Import['logs'], count: number): Generator<StorageChange['appends'][number]> {
  let skipped = 0;
  for (const { log, end, entries } of logs) {
    let index = Math.min(end, count - skipped);
    skipped += index;
    for (const bytes of entries(index)) yield { log, index: index++, bytes };
  }
}

function* inParts<Item>(items: Iterable<Item>, bytesOf: (item: Item) => number): Generator<Item[]> {
  let [part, bytes] = [[] as Item[], 0];
  for (const item of items) {
    part.push(item);
    bytes += bytesOf(item);
    if (part.length < MOST.items && bytes < MOST.bytes) continue;
    yield part;
    [part, bytes] = [[], 0];
  }
  if (part.length > 0) yield part;
}
