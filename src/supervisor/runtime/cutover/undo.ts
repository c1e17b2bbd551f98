/** Takes a cut-over back. The subscriptions of the source were never changed, so only the fence has to be lifted. */
import { hasReached, parseEntry } from '../../../modules/entry/index.js';
import { IsthmusError, messageOf } from '../../../modules/errors.js';
import { systemClock, withSignals } from '../../../platform/index.js';
import type { CutoverPorts, CutoverRecord, CutoverStage, VerifyMarks } from '../../ports/index.js';
import type { GroupMember } from '../../ports/private/index.js';
import { type ReaderOptions, TopicReader } from '../audit/reader.js';
import type { ClientOptions, ClientTreatment } from './client-treatment.js';
import { treatmentOf } from './clients.js';
import { alone, isCutOver, type LoadedMember, loadAll, onAll, storeAll } from './members.js';
import { checkNoneHasFollowed } from './switched-clients.js';
import type { UndoOptions } from './types.js';

/**
 * Lets the producers of the source continue. Returns the stage before the call. Rejects with `invalidOperation` if the source is
 * terminated, or if applications may have sent to the destination, because the source will never have those messages.
 */
export function undoCutover(ports: CutoverPorts, options: UndoOptions = {}): Promise<CutoverStage | undefined> {
  return alone(ports, async (members) => (await undoGroup(members, options)).map((record) => record?.stage));
}

/** Undoes all members or none. Returns their records from before the call. If it is interrupted, another call completes it. */
export function undoGroup(
  members: readonly GroupMember[],
  options: UndoOptions & ClientOptions = {},
): Promise<readonly (CutoverRecord | undefined)[]> {
  const { clock = systemClock, signal: given, isDryRun = false, isForced = false } = options;
  return withSignals(given === undefined ? [] : [given], async (signal) => {
    const all = await loadAll(members);
    const treatment = treatmentOf(all, { ...options, clock, signal });
    await onAll(all, async ({ ports, before: record }) => {
      if (record === undefined) return;
      if (record.stage === 'terminated') {
        throw new IsthmusError('invalidOperation', 'the source is terminated, so the cut-over cannot be undone');
      }
      const reason =
        record.stage === 'done' && !isForced && (await ownMessages(ports, record.marks, { clock, signal }));
      if (reason) throw new IsthmusError('invalidOperation', `${reason}. To leave them there, force the undo`);
    });
    const begun = all.filter(({ before, group }) => before !== undefined || group !== undefined);
    const switched = begun.filter(
      ({ group }) => treatment.keepsClients || (group?.keepsClients && group.phase === 'done'),
    );
    // Before the commit, the address has never led to the destination, so the undo works without that cluster's topics.
    if (begun.some(({ before, group }) => isCutOver(before) || group?.phase === 'undoing'))
      await onAll(switched, checkNoneHasFollowed);
    if (!isDryRun && begun.length > 0) {
      await lift(begun, treatment);
      if (switched.length > 0 && !treatment.keepsClients)
        options.onStep?.('warning: this call has not switched the address of the clients. Let it lead to the source');
    }
    return all.map(({ before }) => before);
  });
}

async function lift(members: readonly LoadedMember[], treatment: ClientTreatment): Promise<void> {
  const { keepsClients } = treatment;
  const failed = (error: unknown): never => {
    if (members.length === 1 && !keepsClients) throw error;
    const left = keepsClients ? 'The clients may still wait' : 'A part of the group may be undone';
    throw new Error(`${messageOf(error)}. ${left}, so repeat the undo`);
  };
  try {
    await onAll(
      members,
      async ({ record, group }) => group && record?.store({ ...group, phase: 'undoing', keepsClients }),
    );
    // An interrupted undo may have removed the record without having seen the fence go.
    await onAll(
      members,
      async ({ ports, before, group }) => (before || group?.phase === 'undoing') && ports.enter(undefined),
    );
  } catch (error) {
    // Consumers and unfenced producers need not wait for the other fences. But a source that is cut over refuses consumers.
    const mayBeCutOver = async ({ ports, before }: LoadedMember) =>
      isCutOver(before) && isCutOver(await ports.load().catch(() => before));
    if (keepsClients && !(await onAll(members, mayBeCutOver)).includes(true))
      await treatment.open('source').catch(failed);
    failed(error);
  }
  await treatment.open('source').catch(failed);
  await treatment.awaitArrival('source', members, () => storeAll(members, undefined).catch(failed));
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
      after === undefined || hasReached(after, end) || hasReached(after, await reader.deletedUpTo(segment));
    if (!isKept) return unknown;
  }
  return undefined;
}
