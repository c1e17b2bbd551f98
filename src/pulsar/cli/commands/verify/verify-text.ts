/** The lines that the command `verify` prints. */

import { entryKey, type SourcePosition } from '../../../../modules/entry/index.js';
import { formatRange } from '../../../../modules/ring/index.js';
import { describeDifferences, type NotCompared } from '../../../../supervisor/core/comparison/index.js';
import type { CompareStep, VerifyEvent, VerifyResult } from '../../../../supervisor/runtime/audit/index.js';
import type { DirectionVerdict } from '../../../classic/verify/index.js';
import { duration, plural } from '../../status/index.js';

interface Pair {
  readonly from: string;
  readonly to: string;
}

export type Unit = 'segment' | 'partition';
export type Words = Pair & { readonly unit: Unit };

const VERDICTS = { equal: 'equal', different: 'different', cannotTell: 'cannot tell' };

/** The result, and then one line for each reason for which messages were not compared. */
export function* resultLines(
  result: NonNullable<DirectionVerdict['result']>,
  pair: Pair,
  isClassic = false,
): Iterable<string> {
  const { compared, repaired, sentAgain, doubt, compactedKeys: keys, noReplicator, replicatorStillMs } = result;
  if (hasOnlyCopies(result)) {
    const period = result.notCompared.some(({ reason }) => reason === 'older') ? ' within --last' : '';
    yield `nothing to compare: all messages on ${pair.from}${period} came from ${pair.to}`;
    return;
  }
  const found = [
    ...(repaired > 0 ? describeRepair(result) : describeDifferences(result)),
    ...(keys?.missing ? [`${plural(keys.missing, 'key')} of the compacted view missing or outdated`] : []),
  ];
  const ofView = keys?.compared ? ` and ${plural(keys.compared, 'compacted key')}` : '';
  const verdict = repaired > 0 && result.result === 'equal' ? 'repaired, and now equal' : VERDICTS[result.result];
  yield `${verdict}: ${plural(compared, 'message')}${ofView} compared: ${found.join(', ') || 'no difference'}`;
  if (noReplicator !== undefined) yield noReplicator;
  for (const group of result.notCompared) {
    const isStuck = group.reason === 'pending' && replicatorStillMs !== undefined;
    yield `not compared: ${isStuck ? stuckText(group.messages, replicatorStillMs, pair) : notComparedText(group, pair, isClassic)}`;
  }
  if (sentAgain > 0)
    yield `not compared: the order of ${plural(sentAgain, 'message that was', 'messages that were')} sent again`;
  if (doubt !== undefined) yield doubt;
}

/** True for the direction back of a topic whose producers all use one cluster. */
function hasOnlyCopies({
  result,
  compared,
  compactedKeys,
  noReplicator,
  notCompared,
}: NonNullable<DirectionVerdict['result']>): boolean {
  if (result !== 'equal' || compared > 0 || compactedKeys?.compared || noReplicator !== undefined) return false;
  const reasons = notCompared.flatMap(({ reason }) => (reason === 'older' ? [] : reason));
  return reasons.length > 0 && reasons.every((reason) => reason === 'fromDestination');
}

/** Keeps the differences that a repair has found apart from those that are left. */
function describeRepair(result: VerifyResult): readonly string[] {
  const { missing, repaired } = result;
  const left = missing - repaired;
  return [
    ...(missing > 0 ? [`${plural(missing, 'message was', 'messages were')} missing`] : []),
    ...describeDifferences({ ...result, missing: 0 }),
    `${plural(repaired, 'message')} sent again`,
    ...(left > 0 ? [`${plural(left, 'message')} still missing`] : []),
  ];
}

function stuckText(messages: number, stillMs: number, { from, to }: Pair): string {
  return `${plural(messages, 'message')} in the backlog of Pulsar's replicator, which stands still: it has sent nothing of a partition for the ${duration(stillMs)} that verify has waited. Look for the cause in the broker's log on ${from}, and in the quotas and schemas on ${to}`;
}

function notComparedText(
  { reason, messages, clusters, isInDoubt }: VerifyResult['notCompared'][number],
  { from, to }: Pair,
  isClassic: boolean,
): string {
  const noSender = isClassic ? 'is not known to replicate' : 'does not replicate';
  const count = plural(messages, 'message');
  const names = clusters?.map((name) => JSON.stringify(name)).join(', ') ?? 'other clusters';
  const texts: Record<NotCompared['reason'], string> = {
    fromDestination: `${count} that came from ${to}`,
    fromOtherCluster: `${count} that came from ${names}, which ${isInDoubt ? noSender : 'replicates'} to ${to}`,
    restricted: `${count} whose producer allows only ${names}`,
    older: `${count} older than --last`,
    incomplete: `${plural(messages, 'chunk')} of incomplete messages`,
    unreadable:
      clusters === undefined
        ? `${plural(messages, 'entry', 'entries')} that cannot be read`
        : `${count}, because the brokers of ${from} write copies without the position of their original`,
    pending: `${count} not replicated yet`,
    expired: `${count} older than the time to live`,
    skipped: `${count} that an operator has skipped`,
    deleted: isInDoubt
      ? `${count} that ${to} does not have, and may have deleted`
      : `${count} that ${to} has deleted after the audit compared them`,
    gone: `${count} that ${from} has deleted`,
  };
  return texts[reason];
}

/** One kind of difference in one entry of the source. */
export interface EntryFinding {
  readonly kind: string;
  readonly segmentId: number;
  readonly position: SourcePosition;
  readonly messages?: number;
  /** The end of its line. `detail` is left out if the line has several entries. */
  readonly ending?: string;
  readonly detail?: string;
}

export function* findingsOf(event: VerifyEvent, { to, unit }: Words): Iterable<EntryFinding> {
  const { segmentId, position } = event.type === 'outOfOrder' ? event.copy : event.difference;
  const entry = { segmentId, position };
  if (event.type === 'outOfOrder') {
    const place = `${entryKey(event.copy.at)} in ${unit} ${event.copy.copySegmentId}`;
    const detail = `, stored at ${place} after a later message of the same ${unit === 'partition' ? unit : 'key'}`;
    yield { ...entry, kind: `out of order on ${to}`, detail };
    return;
  }
  if (event.type === 'notRepaired') {
    yield { ...entry, kind: 'not sent again', ending: `: ${event.reason}` };
    return;
  }
  const { missing, changed = 0, keys, extra, copies } = event.difference;
  const hashes = keys === undefined || unit === 'partition' ? '' : `, with key hashes ${formatRange(keys)}`;
  const places = copies.map((copy) => `${entryKey(copy.at)} in ${unit} ${copy.segmentId}`).join(' and ');
  if (missing > 0) yield { ...entry, kind: `missing on ${to}`, messages: missing, detail: hashes };
  if (changed > 0) yield { ...entry, kind: `changed on ${to}`, messages: changed, detail: `, stored at ${places}` };
  if (extra > 0) yield { ...entry, kind: `too many on ${to}`, messages: extra, detail: `, stored at ${places}` };
}

/** `entries` is the number of entries that the step has read. */
export function progressLine(
  { step, done, segments }: CompareStep,
  entries: number,
  { from, to, unit }: Words,
): string {
  if (step === 'replication') return 'waiting for the latest messages to be replicated';
  if (segments === 0) return `waiting for an answer of ${from} or ${to}`;
  const what = {
    both: `reading ${from} and ${to}`,
    source: `reading ${from}`,
    destination: `reading ${to}`,
    differingCopies: `examining the differences on ${to}`,
    differingEntries: `examining the differences on ${from}`,
  };
  return `${what[step]}: ${done} of ${plural(segments, unit)} done, ${plural(entries, 'entry', 'entries')} so far`;
}
