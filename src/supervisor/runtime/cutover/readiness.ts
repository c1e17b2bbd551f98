/** Finds, while the consumers still run, what would make the hand-over of their subscriptions fail. A dry run does that too. */

import { hasReached, later, type SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import type { Segment } from '../../../modules/layout/index.js';
import { copyIn } from '../../core/comparison/index.js';
import {
  acknowledgedBy,
  EarlyAcknowledgements,
  forgottenIn,
  movedOriginals,
  type PartitionCursors,
  runsIn,
  SourceCursor,
} from '../../core/subscriptions/index.js';
import type { CursorRecord } from '../../ports/index.js';
import { TopicReader } from '../audit/reader.js';
import { withAttempts } from '../subscriptions/attempts.js';
import { CountedCursors } from './counted-cursors.js';
import { partitionsByLedger, skippedIn } from './position-pass.js';
import type { CutoverRun, MoveCursors } from './run.js';

/** The keeping subscription still has all copies, so this loses nothing. */
export const RECREATE =
  'delete that subscription on the destination, and the cut-over creates it at the right position';

type Cursors = ReadonlyMap<number, PartitionCursors>;

export async function checkReady(run: CutoverRun): Promise<void> {
  const { cursors, ports } = run;
  const attempt = async () => {
    const reason = await ports.whyUnready?.();
    if (reason !== undefined) throw new IsthmusError('invalidOperation', reason);
    // A forced cut-over counts these messages exactly when the consumers have stopped.
    if (cursors !== undefined && (run.options.isDryRun || !run.options.isForced)) await checkPositions(run, cursors);
  };
  await withAttempts(attempt, run.options, run.retrying);
}

async function checkPositions(run: CutoverRun, cursors: MoveCursors): Promise<void> {
  const names = (await run.ports.subscriptions()).map(({ name }) => name);
  if (names.length === 0) return;
  const destination = await cursors.destination.cursors(names, true);
  const source = await (cursors.source instanceof CountedCursors
    ? cursors.source.latestPossible(names)
    : cursors.source.cursors());
  const counted = cursors.source instanceof CountedCursors ? source : undefined;
  const records = await run.ports.compared.cursors.load();
  const suspects = new Map<string, Suspect>();
  for (const name of names) {
    const cursor = new SourceCursor(source, acknowledgedBy(source, name), 'all');
    if (skippedIn(records, cursor) > 0)
      run.object(
        `${name} has not processed a message that the move has skipped. Let its consumers process it on the source first`,
      );
    const there = acknowledgedBy(destination, name);
    if ([...there].every(([id, ranges]) => runsIn(ranges, destination.get(id)?.ledgers ?? []).length === 0)) continue;
    const prepared = run.positions.subscriptions.get(name);
    const consumed = prepared && cursor.includes(prepared.source) ? prepared.consumed : undefined;
    suspects.set(name, { early: new EarlyAcknowledgements(cursor.acknowledged, there, counted), consumed });
  }
  if (suspects.size > 0) await readCopies(run, [...suspects.values()], { source, destination }, records);
  for (const [name, { early }] of suspects) {
    if (early.isFound)
      run.object(
        `${name} would not get all its messages, because it has acknowledged some on the destination. To lose none, ${RECREATE}`,
      );
  }
}

interface Suspect {
  readonly early: EarlyAcknowledgements;
  readonly consumed: Parameters<EarlyAcknowledgements['settledIn']>[1];
}

/** Reads up to the last acknowledgement, and the backlog after it only if that can end a doubt. */
async function readCopies(
  run: CutoverRun,
  suspects: readonly Suspect[],
  { source, destination }: Record<'source' | 'destination', Cursors>,
  records: ReadonlyMap<number, CursorRecord>,
): Promise<void> {
  const { clock, signal } = run.options;
  const from = run.ports.source.cluster;
  const originalOf = movedOriginals(from, new Map([[from, forgottenIn(records)]]), partitionsByLedger(source));
  const reader = new TopicReader(run.ports.compared.destination, { clock, signal });
  const layout = await reader.layout();
  type Place = (partition: number) => SourcePosition | undefined;
  const read = (after: Place, through: Place, goesOn: () => boolean) => {
    const readSegment = async (segment: Segment) => {
      const id = segment.segmentId;
      const last = through(id);
      if (hasReached(after(id), last)) return true;
      // A topic need not end a read at a position that only a cursor has named.
      await reader.read(segment, after(id), await reader.end(segment), ({ position, bytes }) => {
        if (!hasReached(last, position)) return false;
        const copy = copyIn(bytes, position, from);
        const original = copy && originalOf(copy.entry);
        if (original)
          for (const { early } of suspects) early.add(id, position, original, copy.source.part !== undefined);
        return goesOn();
      });
      return true;
    };
    return reader.each(layout, readSegment, () => false);
  };
  const earlier = (a: SourcePosition | undefined, b: SourcePosition | undefined) => (hasReached(a, b) ? b : a);
  const end: Place = (id) => destination.get(id)?.ledgers.at(-1);
  const settled: Place = (id) => suspects.map(({ early, consumed }) => early.settledIn(id, consumed)).reduce(earlier);
  const acknowledged: Place = (id) =>
    earlier(end(id), suspects.map(({ early }) => early.destination.get(id)?.at(-1)?.[1]).reduce(later));
  const isInDoubt = () => suspects.some(({ early }) => early.isFound && !early.isCertain);
  await read(settled, acknowledged, () => suspects.some(({ early }) => !early.isCertain));
  if (isInDoubt()) await read(acknowledged, end, isInDoubt);
}
