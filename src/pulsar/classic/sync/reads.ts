/** Makes the reads that the procedures of one partition ask for. Reads that begin near each other share one reader. */
import { comparePositions, FIRST_POSITION, hasReached, isAfter, later } from '../../../modules/entry/index.js';
import { allEnded } from '../../../platform/index.js';
import type { StoredEntry } from '../../../supervisor/ports/index.js';
import { type ClassicRead, entriesIn, MIN_SKIPPED, type Reading } from '../decide/index.js';
import type { FollowedTopic } from '../ports/index.js';

export type Reader = Pick<FollowedTopic, 'cluster' | 'read'>;

export interface ReadOptions {
  readonly signal: AbortSignal;
  /** If true, a read ends at an open transaction. Otherwise it waits for the end of that transaction. */
  readonly isImpatient?: boolean;
}

/** Give the reader of the source first, so that more procedures wait for the destination together. */
export async function runReadings<T>(
  readers: readonly Reader[],
  partition: number,
  readings: readonly Reading<T>[],
  options: ReadOptions,
): Promise<T[]> {
  const steps = readings.map((reading) => ({ reading, step: reading.next() }));
  for (;;) {
    const waitingFor = ({ cluster }: Reader) =>
      steps.filter(({ step }) => !step.done && step.value.side.cluster === cluster);
    const topic = readers.find((one) => waitingFor(one).length > 0);
    if (topic === undefined) return steps.flatMap(({ step }) => (step.done ? [step.value] : []));
    const waiting = waitingFor(topic);
    const groups = grouped(waiting.flatMap(({ step }) => (step.done ? [] : step.value)));
    const heldBack = (await allEnded(groups.map((group) => readTogether(topic, partition, group, options)))).flat();
    for (const one of waiting) one.step = one.reading.next(heldBack.some((read) => read === one.step.value));
  }
}

type Group = [ClassicRead, ...ClassicRead[]];

function grouped(reads: readonly ClassicRead[]): readonly Group[] {
  const groups: Group[] = [];
  const startOf = ({ after }: ClassicRead) => after ?? FIRST_POSITION;
  const rank = ({ after }: ClassicRead) => Number(after !== undefined);
  for (const read of reads.toSorted((a, b) => rank(a) - rank(b) || comparePositions(startOf(a), startOf(b)))) {
    const group = groups.at(-1);
    if (group !== undefined && entriesIn(read.side, [[group[0].after, startOf(read)]]) <= MIN_SKIPPED) group.push(read);
    else groups.push([read]);
  }
  return groups;
}

/** Returns the reads that an open transaction has ended. */
async function readTogether(topic: Reader, partition: number, group: Group, { signal, isImpatient }: ReadOptions) {
  const open = new Set(group);
  const visit = (entry: StoredEntry) => {
    for (const read of open) {
      if (!isAfter(entry.position, read.after)) continue;
      if (isAfter(entry.position, read.through) || !read.visit(entry) || hasReached(entry.position, read.through))
        open.delete(read);
    }
    return open.size > 0;
  };
  const through = group.map((read) => read.through).reduce(later);
  const heldBack: ClassicRead[] = [];
  const onHeldBack = isImpatient ? () => void heldBack.push(...open) : undefined;
  await topic.read(partition, { after: group[0].after, through, onHeldBack }, visit, signal);
  return heldBack;
}
