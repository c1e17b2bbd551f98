/** The stored form of the progress. */
import { formatSourcePosition, parseSourcePosition, type SourcePosition } from '../../../modules/entry/index.js';
import { checkInteger, checkVersion, IsthmusError, isRecord, show } from '../../../modules/errors.js';
import { FULL_RANGE, type HashRange, parseRange } from '../../../modules/ring/index.js';
import { ownPosition } from '../input.js';
import { checkedLife } from '../life.js';
import { checkProducerKey } from '../receiver/checks.js';
import { type InheritedProof, type Proof, textOf } from './evidence.js';
import type { StoredProgress } from './ports.js';
import { type Checkpoint, formatProof, NO_PROGRESS, type PositionSpan, type Progress } from './progress.js';

const VERSION = 1;
/** A reader of version 1 would send the batches of a life under the key of their segment, and so a second time. */
const VERSION_WITH_LIVES = 2;

export function formatProgress(producer: string, progress: Progress): StoredProgress {
  const { first, unconfirmed, undoneUpTo, lasting, beforeAdvance, heals, takenOver, inherited, drainedSeal } = progress;
  const json = {
    version: progress.life === undefined && progress.past.length === 0 ? VERSION : VERSION_WITH_LIVES,
    producer,
    ...formatCheckpoint(progress),
    ...(progress.life !== undefined && { life: progress.life }),
    ...(progress.past.length > 0 && {
      past: progress.past.map((one) => ({ life: one.life, ...formatCheckpoint(one) })),
    }),
    ...(first !== undefined && { first: formatSourcePosition(first) }),
    ...(unconfirmed !== undefined && { unconfirmed: formatSourcePosition(unconfirmed) }),
    ...(undoneUpTo !== undefined && { undoneUpTo: formatSourcePosition(undoneUpTo) }),
    ...(lasting !== undefined && { lasting: formatCheckpoint(lasting) }),
    ...(beforeAdvance !== undefined && { beforeAdvance: formatCheckpoint(beforeAdvance) }),
    heals,
    takenOver,
    inherited: inherited.map(formatProof),
    ...(drainedSeal !== undefined && { drainedSeal }),
    ...formatExclusions(progress),
    ...formatDrops(progress),
  };
  return json;
}

export function isSameProgress(a: Progress, b: Progress): boolean {
  return JSON.stringify(formatProgress('', a)) === JSON.stringify(formatProgress('', b));
}

/** A host may store the progress by the id of a segment, which a restore can give to another segment. Such progress is ignored. */
export function parseProgress(producer: string, json: unknown): Progress {
  if (json === undefined || json === null) return NO_PROGRESS;
  if (!isRecord(json) || Symbol.iterator in json)
    refuse('the stored progress', json, 'the object that saveProgress has got');
  checkVersion('the stored progress', json.version, VERSION_WITH_LIVES);
  if (json.producer !== undefined && json.producer !== producer) return NO_PROGRESS;
  const { first, unconfirmed, undoneUpTo, heals, takenOver = [], inherited = [], drainedSeal } = json;
  const progress: Progress = {
    ...parseCheckpoint(json),
    ...parseExclusions(json),
    ...parseDrops(json),
    life: checkedLife('`life` of the stored progress', json.life),
    past: recordsOf('past', json.past ?? []).map((one) => ({
      life: checkedLife('a life of the stored progress', one.life),
      ...parseCheckpoint(one),
    })),
    first: parsePosition(first),
    unconfirmed: parsePosition(unconfirmed),
    undoneUpTo: parsePosition(undoneUpTo),
    lasting: parseOptionalCheckpoint('lasting', json.lasting),
    beforeAdvance: parseOptionalCheckpoint('beforeAdvance', json.beforeAdvance),
    heals: checkInteger('heals', heals ?? 0),
    takenOver: recordsOf('takenOver', takenOver).map(parseKeys),
    inherited: recordsOf('inherited', inherited).map(parseInheritedProof),
    drainedSeal: drainedSeal === undefined ? undefined : checkInteger('drainedSeal', drainedSeal, -1),
  };
  return heals === undefined ? takenOnTrust(progress, json.producer === undefined) : progress;
}

/**
 * Progress without `heals` does not say what its host was allowed to delete. So all batches up to its cursor count as released, and all
 * pruned ancestors as drained. A cursor that the host has written has no evidence, and stands for itself.
 */
function takenOnTrust(progress: Progress, isOfHost: boolean): Progress {
  const { cursor } = progress;
  if (cursor === undefined) return { ...progress, takenOver: [FULL_RANGE] };
  const evidence = isOfHost ? [{ range: FULL_RANGE, upTo: cursor }] : progress.evidence;
  return { ...progress, takenOver: [FULL_RANGE], lasting: { cursor, evidence } };
}

function formatExclusions({ startAfter, skipped, lost }: Progress): object {
  return {
    ...(startAfter !== undefined && { startAfter: formatSourcePosition(startAfter) }),
    ...(skipped.length > 0 && { skipped: skipped.map((position) => formatSourcePosition(position)) }),
    ...(lost?.after !== undefined && { lostAfter: formatSourcePosition(lost.after) }),
    ...(lost !== undefined && { lostUpTo: formatSourcePosition(lost.upTo) }),
  };
}

function parseExclusions(json: Readonly<Record<string, unknown>>): Pick<Progress, 'startAfter' | 'skipped' | 'lost'> {
  const { startAfter, skipped = [], lostAfter, lostUpTo } = json;
  if (!Array.isArray(skipped)) refuse('`skipped` of the stored progress', skipped, 'a list of positions');
  return {
    startAfter: parsePosition(startAfter),
    skipped: skipped.length === 0 ? NO_PROGRESS.skipped : skipped.flatMap((text) => parsePosition(text) ?? []),
    lost: parseSpan(lostAfter, lostUpTo),
  };
}

function formatDrops({ hole, dropped }: Progress): object {
  return {
    ...(hole !== undefined && {
      holeAfter: textOf(hole.after),
      holeUpTo: textOf(hole.upTo),
      holeEnd: textOf(hole.end),
    }),
    ...(dropped !== undefined && { droppedAfter: textOf(dropped.after), droppedUpTo: textOf(dropped.upTo) }),
  };
}

function parseDrops(json: Readonly<Record<string, unknown>>): Pick<Progress, 'hole' | 'dropped'> {
  const hole = parseSpan(json.holeAfter, json.holeUpTo);
  return {
    hole: hole && { ...hole, end: parsePosition(json.holeEnd) },
    dropped: parseSpan(json.droppedAfter, json.droppedUpTo),
  };
}

function parseSpan(after: unknown, upTo: unknown): PositionSpan | undefined {
  const end = parsePosition(upTo);
  return end && { after: parsePosition(after), upTo: end };
}

function formatCheckpoint({ cursor, evidence }: Checkpoint): StoredProgress & { readonly evidence: object[] } {
  return { ...(cursor !== undefined && { cursor: formatSourcePosition(cursor) }), evidence: evidence.map(formatProof) };
}

function parseOptionalCheckpoint(name: string, json: unknown): Checkpoint | undefined {
  if (json === undefined) return undefined;
  return isRecord(json) ? parseCheckpoint(json) : refuse(`\`${name}\` of the stored progress`, json, 'an object');
}

function parseCheckpoint({ cursor, evidence = [] }: Readonly<Record<string, unknown>>): Checkpoint {
  return { cursor: parsePosition(cursor), evidence: recordsOf('evidence', evidence).map(parseProof) };
}

function parseKeys(range: unknown): HashRange {
  return parseRange(range, 'a range of the progress', 'invalidState');
}

function parseProof({ range, upTo }: Readonly<Record<string, unknown>>): Proof {
  return { range: parseKeys(range), upTo: parseSourcePosition(upTo as string) };
}

function parseInheritedProof(json: Readonly<Record<string, unknown>>): InheritedProof {
  checkProducerKey('a producer of the progress', json.producer);
  return { ...parseProof(json), producer: json.producer as string };
}

function parsePosition(text: unknown): SourcePosition | undefined {
  return text === undefined || text === null ? undefined : ownPosition(parseSourcePosition(text as string));
}

function recordsOf(name: string, json: unknown): readonly Readonly<Record<string, unknown>>[] {
  if (Array.isArray(json) && json.every(isRecord)) return json;
  return refuse(`\`${name}\` of the stored progress`, json, 'a list of objects');
}

function refuse(name: string, value: unknown, expected: string): never {
  throw new IsthmusError('invalidState', `${name} is ${show(value)}: must be ${expected}`);
}
