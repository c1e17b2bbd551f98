/**
 * Decides whether a source segment without a cursor can have copies on the remote, although it is older than the cursors. It has
 * none if all of these facts hold. The field `firstStart` of the cursors stores the first two for other processes.
 *
 * 1. After the cursors began, a process has read the whole remote, and found no copy. Since then, each process has stored a cursor
 *    before it sent. The exception is a process whose cursors were removed while it had an open producer.
 * 2. An ancestor of the segment had to send an entry, after a search up to a barrier. So no earlier process has drained that
 *    ancestor, and none has opened a producer for the segment.
 * 3. This process has stored its session before the parents were drained. Each earlier owner looks for a later session when it
 *    has opened a producer, and so never sends.
 *
 * The second fact needs the first, because an earlier process may have skipped that entry, or the remote may have deleted its copy.
 * The second fact counts only if it arose after the takeover. An older one can be from a backup of the cursors, and a process may have
 * gone on since that backup.
 * One case remains: an earlier process has lost its cursors, the remote has none of its copies, and its sends arrive after the survey.
 */
import type { Layout, Segment } from '../../../../modules/layout/index.js';
import { recordOf } from '../cursor/cursor.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import { areParentsDrained } from '../cursor/parent-gate.js';
import { resetSessionOf } from '../cursor/reset.js';

/** Returns what the cursors show for a source segment: the first fact, the first two, or nothing. */
export function firstStartOf(
  segmentId: number,
  { segments }: Pick<Layout, 'segments'>,
  records: ReadonlyMap<number, CursorRecord>,
): CursorRecord['firstStart'] {
  // A restore can bring copies back, or remove the cursor of a segment that has copies.
  if ([...records.values()].some(({ stepBack }) => stepBack !== undefined)) return undefined;
  const cursorOf = (id: number) => {
    const segment = segments.get(id);
    const record = segment && recordOf(segment, records);
    return record !== undefined && record.session >= resetSessionOf(records) ? record : undefined;
  };
  const parentIds = segments.get(segmentId)?.parentIds ?? [];
  if (parentIds.some((id) => cursorOf(id)?.firstStart === 'wentFurther')) return 'wentFurther';
  return [...segments.keys()].some((id) => cursorOf(id)?.firstStart !== undefined) ? 'foundNoCopy' : undefined;
}

/** `beforeStart` is the third fact. It also says that no parent had ended with the second fact before. */
export type Takeover = 'beforeStart' | 'maybeLate';

/** Judges the takeover of a segment without a cursor. `records` were loaded after the session was stored. */
export function takeoverOf(
  segment: Segment,
  layout: Pick<Layout, 'segments'>,
  records: ReadonlyMap<number, CursorRecord>,
  isTrusted: boolean,
): Takeover {
  const cursorOf = (id: number) => {
    const parent = layout.segments.get(id);
    return parent && recordOf(parent, records);
  };
  const hasOldProof = segment.parentIds.map(cursorOf).some((one) => one?.drained && one.firstStart === 'wentFurther');
  const isEarly = !hasOldProof && !areParentsDrained(segment, layout, (id) => cursorOf(id)?.drained);
  return isTrusted && isEarly ? 'beforeStart' : 'maybeLate';
}
