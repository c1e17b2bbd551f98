/** The JSON form in which cursor records are stored. */
import { formatSourcePosition, parseSourcePosition, type SourcePosition } from '../../entry/index.js';
import { checkInteger, checkVersion, IsthmusError, isRecord, show } from '../../errors.js';
import type { CursorRecord, LastCopy, StepBack } from './cursor-record.js';
import type { Evidence } from './evidence.js';
import type { SourceLoss } from './losses.js';

/** The format version of stored cursor records. Records without a version were written by isthmus 0.1. */
const VERSION = 1;

/** Returns a snapshot of a cursor record as a JSON-serializable object. */
export function formatCursor(record: CursorRecord): { readonly session: number } {
  const {
    settled,
    skipped,
    incompleteUpTo,
    emptyUpTo,
    losses,
    checkpoints,
    searchedTo,
    remoteCreatedAtMs,
    lastRead,
    lastCopies,
    renamed,
    stepBack,
    earlierStepBacks,
    ...numbers
  } = record;
  return {
    version: VERSION,
    ...numbers,
    ...(settled === undefined ? {} : { settled: formatSourcePosition(settled) }),
    skipped: skipped.map(formatSourcePosition),
    ...(incompleteUpTo === undefined ? {} : { incompleteUpTo: formatSourcePosition(incompleteUpTo) }),
    checkpoints: formatPlaces(checkpoints),
    ...(searchedTo === undefined ? {} : { searchedTo: formatPlaces(searchedTo) }),
    ...(emptyUpTo === undefined ? {} : { emptyUpTo: formatSourcePosition(emptyUpTo) }),
    ...(losses === undefined ? {} : { losses: losses.map(formatFields) }),
    ...(remoteCreatedAtMs === undefined ? {} : { remoteCreatedAtMs: { ...remoteCreatedAtMs } }),
    ...(lastRead && { lastRead: formatFields(lastRead) }),
    ...(lastCopies && { lastCopies: lastCopies.map(formatFields) }),
    ...(renamed && { renamed: formatFields(renamed) }),
    ...(stepBack && { stepBack: formatFields(stepBack) }),
    ...(earlierStepBacks && { earlierStepBacks: formatFields(earlierStepBacks) }),
  } as { readonly session: number };
}

/** Reads a cursor record from its JSON form. Throws `invalidPosition` if a position is malformed, otherwise `invalidState`. */
export function parseCursor(value: unknown): CursorRecord {
  const cursor = object(value, 'the record');
  const { version, createdAtMs, settled, settledAtMs, drained, skipped, remoteCreatedAtMs } = cursor;
  checkVersion('a stored cursor', version, VERSION);
  if (typeof drained !== 'boolean') refuse('drained', drained, 'must be true or false');
  if (!Array.isArray(skipped)) refuse('skipped', skipped, 'must be a list');
  const { readBack, firstNewSegmentId, incompleteUpTo, emptyUpTo, caughtUpAtMs, losses } = cursor;
  if (losses !== undefined && !Array.isArray(losses)) refuse('losses', losses, 'must be a list');
  const times = Object.entries(object(remoteCreatedAtMs ?? {}, 'remoteCreatedAtMs'));
  return {
    session: integer(cursor.session, 'session'),
    ...(createdAtMs === undefined ? {} : { createdAtMs: integer(createdAtMs, 'createdAtMs') }),
    ...(settled === undefined ? {} : { settled: position(settled) }),
    ...(settledAtMs === undefined ? {} : { settledAtMs: integer(settledAtMs, 'settledAtMs') }),
    drained,
    skipped: skipped.map(position),
    ...(incompleteUpTo === undefined ? {} : { incompleteUpTo: position(incompleteUpTo) }),
    checkpoints: places(cursor.checkpoints, 'checkpoints'),
    ...(cursor.searchedTo === undefined ? {} : { searchedTo: places(cursor.searchedTo, 'searchedTo') }),
    ...(emptyUpTo === undefined ? {} : { emptyUpTo: position(emptyUpTo) }),
    ...(caughtUpAtMs === undefined ? {} : { caughtUpAtMs: integer(caughtUpAtMs, 'caughtUpAtMs') }),
    ...(losses === undefined ? {} : { losses: losses.map(parseLoss) }),
    ...(remoteCreatedAtMs === undefined
      ? {}
      : { remoteCreatedAtMs: Object.fromEntries(times.map(([id, atMs]) => [id, integer(atMs, 'a time')])) }),
    // An unknown value is dropped, because searching everything is always safe.
    ...(readBack === 'checkpoints' || readBack === 'nothing' ? { readBack } : {}),
    ...(firstNewSegmentId === undefined ? {} : { firstNewSegmentId: integer(firstNewSegmentId, 'firstNewSegmentId') }),
    ...parseStepBackFields(cursor),
  };
}

function parseStepBackFields(cursor: Readonly<Record<string, unknown>>): Partial<CursorRecord> {
  const { lastRead, lastCopies, renamed, stepBack, earlierStepBacks, acceptedUpToMs } = cursor;
  if (lastCopies !== undefined && !Array.isArray(lastCopies)) refuse('lastCopies', lastCopies, 'must be a list');
  return {
    ...(lastRead !== undefined && { lastRead: parseLastRead(lastRead) }),
    ...(lastCopies !== undefined && { lastCopies: lastCopies.map(parseLastCopy) }),
    ...(renamed !== undefined && { renamed: parseRenamed(renamed) }),
    ...(stepBack !== undefined && { stepBack: parseStepBack(stepBack) }),
    ...(earlierStepBacks !== undefined && { earlierStepBacks: parseStepBack(earlierStepBacks) }),
    ...(acceptedUpToMs !== undefined && { acceptedUpToMs: integer(acceptedUpToMs, 'acceptedUpToMs') }),
  };
}

function parseEvidence(value: unknown): Evidence {
  const { position: at, checksum } = object(value, 'an evidence');
  return { position: position(at), ...(checksum !== undefined && { checksum: integer(checksum, 'a checksum') }) };
}

function parseLastRead(value: unknown): NonNullable<CursorRecord['lastRead']> {
  const { publishedUpToMs: ms } = object(value, 'lastRead');
  return { ...parseEvidence(value), ...(ms !== undefined && { publishedUpToMs: integer(ms, 'publishedUpToMs') }) };
}

function parseLastCopy(value: unknown): LastCopy {
  const { segmentId, createdAtMs } = object(value, 'a last copy');
  return {
    segmentId: integer(segmentId, 'a segment id'),
    createdAtMs: integer(createdAtMs, 'createdAtMs'),
    ...parseEvidence(value),
  };
}

function parseRenamed(value: unknown): NonNullable<CursorRecord['renamed']> {
  const { atMs, after } = object(value, 'renamed');
  return { atMs: integer(atMs, 'the time of a new name'), ...(after !== undefined && { after: position(after) }) };
}

function parseStepBack(value: unknown): StepBack {
  const { side, atMs, from, to } = object(value, 'stepBack');
  return {
    side: side === 'source' || side === 'remote' ? side : 'cursors',
    atMs: integer(atMs, 'the time of a step back'),
    ...(from !== undefined && { from: position(from) }),
    ...(to !== undefined && { to: position(to) }),
  };
}

function formatPlaces(bySegment: ReadonlyMap<number, SourcePosition>): Readonly<Record<string, string>> {
  return Object.fromEntries(Array.from(bySegment, ([id, place]) => [id, formatSourcePosition(place)]));
}

function places(value: unknown, name: string): ReadonlyMap<number, SourcePosition> {
  const entries = Object.entries(object(value, name));
  return new Map(entries.map(([id, place]) => [integer(Number(id), 'a segment id'), position(place)]));
}

/** Formats an object whose fields are numbers, texts and positions. */
function formatFields(fields: object): object {
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(
    given.map(([name, value]) => [name, typeof value === 'object' ? formatSourcePosition(value) : value]),
  );
}

function parseLoss(value: unknown): SourceLoss {
  const { certainty, atMs, from, to, cause } = object(value, 'a loss');
  return {
    certainty: certainty === 'certain' ? 'certain' : 'possible',
    atMs: integer(atMs, 'the time of a loss'),
    ...(from === undefined ? {} : { from: position(from) }),
    ...(to === undefined ? {} : { to: position(to) }),
    ...(typeof cause === 'string' ? { cause } : {}),
  };
}

function position(value: unknown): SourcePosition {
  return parseSourcePosition(typeof value === 'string' ? value : refuse('a position', value, 'must be text'));
}

function integer(value: unknown, name: string): number {
  return checkInteger(`a stored cursor: ${name}`, value, 0, undefined, 'invalidState');
}

function object(value: unknown, name: string): Readonly<Record<string, unknown>> {
  return isRecord(value) ? value : refuse(name, value, 'must be an object');
}

function refuse(name: string, value: unknown, rule: string): never {
  throw new IsthmusError('invalidState', `a stored cursor: ${name} is ${show(value)}: ${rule}`);
}
