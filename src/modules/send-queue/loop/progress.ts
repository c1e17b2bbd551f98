/** The progress of one source segment for one destination, and its stored form. */
import { formatSourcePosition, parseSourcePosition, type SourcePosition } from '../../entry/index.js';
import { checkInteger, checkVersion, IsthmusError, isRecord, show } from '../../errors.js';
import { type HashRange, overlaps, parseRange } from '../../ring/index.js';
import { ownPosition } from '../input.js';
import { checkProducerKey } from '../receiver/checks.js';
import { type Claim, type InheritedClaim, outside, rangesOf, within } from './evidence.js';
import type { StoredProgress } from './ports.js';

const VERSION = 1;

export interface Progress {
  /** The destination has each batch up to here. */
  readonly cursor: SourcePosition | undefined;
  /** The first batch of the segment that is no copy, if the loop has read it. It shows whether the source has deleted batches. */
  readonly first: SourcePosition | undefined;
  /** It includes each copy up to the cursor, so the two are always stored together. */
  readonly evidence: readonly Claim[];
  /**
   * For each range of keys, the evidence of the nearest drained ancestor that has some. Copies arrive in order, so a destination that
   * shows this evidence also has all older ancestors. The list stays when the ancestors are pruned.
   */
  readonly inherited: readonly InheritedClaim[];
  /** The `sealedAtMs` of the segment when it was drained. A restore of the source can undo that seal. */
  readonly drainedSeal: number | undefined;
}

export const NO_PROGRESS: Progress = {
  cursor: undefined,
  first: undefined,
  evidence: [],
  inherited: [],
  drainedSeal: undefined,
};

/** The claims that the children of a drained segment inherit. */
export function bequestOf(producer: string, { evidence, inherited }: Progress): readonly InheritedClaim[] {
  return [...evidence.map((claim) => ({ ...claim, producer })), ...outside(inherited, rangesOf(evidence))];
}

/** Replaces the claims for the keys that a segment has taken over from one parent. Returns the same list if they are unchanged. */
export function withBequest(
  inherited: readonly InheritedClaim[],
  bequest: readonly InheritedClaim[],
  keys: HashRange,
): readonly InheritedClaim[] {
  const before = inherited.filter(({ range }) => overlaps(range, keys));
  const after = within(bequest, keys);
  const isSame = JSON.stringify(before.map(formatClaim)) === JSON.stringify(after.map(formatClaim));
  return isSame ? inherited : [...outside(inherited, [keys]), ...after];
}

export function formatProgress(producer: string, progress: Progress): StoredProgress {
  const { cursor, first, evidence, inherited, drainedSeal } = progress;
  const json = {
    version: VERSION,
    producer,
    ...(cursor !== undefined && { cursor: formatSourcePosition(cursor) }),
    ...(first !== undefined && { first: formatSourcePosition(first) }),
    evidence: evidence.map(formatClaim),
    inherited: inherited.map(formatClaim),
    ...(drainedSeal !== undefined && { drainedSeal }),
  };
  return json;
}

/** A host may store the progress by the id of a segment, which a restore can give to another segment. Such progress is ignored. */
export function parseProgress(producer: string, json: unknown): Progress {
  if (json === undefined || json === null) return NO_PROGRESS;
  if (!isRecord(json)) refuse('the stored progress', json, 'the object that saveProgress has got');
  checkVersion('the stored progress', json.version, VERSION);
  if (json.producer !== undefined && json.producer !== producer) return NO_PROGRESS;
  const { cursor, first, evidence = [], inherited = [], drainedSeal } = json;
  return {
    cursor: parsePosition(cursor),
    first: parsePosition(first),
    evidence: recordsOf('evidence', evidence).map(parseClaim),
    inherited: recordsOf('inherited', inherited).map(parseInheritedClaim),
    drainedSeal: drainedSeal === undefined ? undefined : checkInteger('drainedSeal', drainedSeal, -1),
  };
}

function formatClaim(claim: Claim): object {
  const { range, upTo } = claim;
  return { range, upTo: formatSourcePosition(upTo), ...('producer' in claim && { producer: claim.producer }) };
}

function parseClaim({ range, upTo }: Readonly<Record<string, unknown>>): Claim {
  return {
    range: parseRange(range, 'a range of the progress', 'invalidState'),
    upTo: parseSourcePosition(upTo as string),
  };
}

function parseInheritedClaim(json: Readonly<Record<string, unknown>>): InheritedClaim {
  checkProducerKey('a producer of the progress', json.producer);
  return { ...parseClaim(json), producer: json.producer as string };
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
