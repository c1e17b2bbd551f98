/** Takes a cut-over back. The subscriptions of the source were never changed, so only the fence has to be lifted. */
import { isAtOrAfter } from '../../core/comparison/index.js';
import { parseEntry } from '../../core/entry/index.js';
import { IsthmusError } from '../../core/errors.js';
import { systemClock, withSignals } from '../../platform/index.js';
import type { CutoverPorts, CutoverRecord, CutoverStage, VerifyMarks } from '../../ports/index.js';
import { type ReaderOptions, TopicReader } from '../audit/reader.js';
import type { UndoOptions } from './types.js';

/**
 * Lets the producers of the source continue. Returns the stage before the call. Rejects with `invalidOperation` if the source is
 * terminated, or if applications may have sent to the destination, because the source will never have those messages.
 */
export function undoCutover(ports: CutoverPorts, options: UndoOptions = {}): Promise<CutoverStage | undefined> {
  const { clock = systemClock, signal: given, isDryRun = false, isForced = false } = options;
  return withSignals(given === undefined ? [] : [given], async (signal) => {
    const record = await ports.load();
    if (record === undefined) return undefined;
    if (record.stage === 'terminated') {
      throw new IsthmusError('invalidOperation', 'the source is terminated, so the cut-over cannot be undone');
    }
    const reason = record.stage === 'done' && !isForced && (await ownMessages(ports, record.marks, { clock, signal }));
    if (reason) throw new IsthmusError('invalidOperation', `${reason}. To leave them there, force the undo`);
    if (!isDryRun) await ports.enter(undefined);
    return record.stage;
  });
}

/** A sentence to append to the report of a lifted fence. Empty if all producers continue by themselves. */
export function restartAdvice({ endedProducers = [] }: Pick<CutoverRecord, 'endedProducers'>): string {
  if (endedProducers.length === 0) return '';
  return `. Restart the exclusive producers, which the fence has ended for good: ${endedProducers.join(', ')}`;
}

/** Describes the messages that were sent to the destination since the cut-over; undefined if there are none. */
async function ownMessages(
  { compared }: CutoverPorts,
  marks: VerifyMarks,
  options: ReaderOptions,
): Promise<string | undefined> {
  const reader = new TopicReader(compared.destination, options);
  const { layout, ends } = await reader.snapshot();
  const unknown = 'the destination may have had messages that the source lacks, and has deleted its oldest ones';
  if ([...marks.destination].some(([id, place]) => place !== 'end' && !layout.segments.has(id))) return unknown;
  for (const segment of layout.segments.values()) {
    const [after, end] = [marks.destination.get(segment.segmentId), ends.get(segment.segmentId)];
    let hasOwn = false;
    await reader.read(segment, after, end, ({ bytes }) => {
      const { replicatedFrom, markerType } = parseEntry(bytes).metadata;
      hasOwn = markerType === undefined && replicatedFrom !== compared.source.cluster;
      return !hasOwn;
    });
    if (hasOwn) return 'the destination has messages that the source lacks';
    const isKept =
      after === undefined || isAtOrAfter(after, end) || isAtOrAfter(after, await reader.deletedUpTo(segment));
    if (!isKept) return unknown;
  }
  return undefined;
}
