/**
 * Reads peer states and the messages between controllers from JSON, which `JSON.stringify` has written. Checks everything that
 * comes from another cluster before it is used: an error names the field and the rule. Unknown fields are ignored, and null
 * counts as an absent field. The time is linear in the size of the input.
 */
import { checkInteger, checkVersion, IsthmusError, isRecord, show } from '../../modules/errors.js';
import { parseShape, type Shape } from '../../modules/join-lattice/index.js';
import { siblingBoundaries } from '../../modules/merge-rule/index.js';
import {
  type BucketMarks,
  type Caps,
  type ColdMarks,
  type PeerState,
  PROTOCOL_VERSION,
} from '../../modules/merge-rule/internal.js';
import { parseBoundaries, parseRange, RING_END } from '../../modules/ring/index.js';
import {
  EXCHANGE_ERRORS,
  type ExchangeErrorCode,
  type ExchangeRequest,
  type ExchangeResult,
  type RefusedTopic,
} from './exchange.js';

/** The longest name of a cluster, in UTF-16 code units. */
const MAX_CLUSTER_LENGTH = 255;

/** The longest name of a topic, in UTF-16 code units. */
const MAX_TOPIC_LENGTH = 4096;

export function isExchangeErrorCode(value: unknown): value is ExchangeErrorCode {
  return EXCHANGE_ERRORS.some((code) => code === value);
}

/**
 * Validates the layout state that a peer has sent as JSON. Throws `invalidShape` or `invalidState`. A cold mark between segments
 * that are not siblings is dropped without an error, because the peer's version of isthmus may define siblings differently.
 */
export function parsePeerState(value: unknown): PeerState;
/** Validates the layout state that a peer has sent as JSON. `where` names the state in error messages. */
export function parsePeerState(value: unknown, where?: string): PeerState;
export function parsePeerState(value: unknown, whereOrIndex?: string | number): PeerState {
  // As a callback of `map`, the function gets an index.
  const where = typeof whereOrIndex === 'string' ? whereOrIndex : 'state';
  const members = readRecord(value, where);
  const count = (name: string) => readInteger(members[name], `${where}.${name}`);
  const protocolVersion = count('protocolVersion');
  if (protocolVersion > 0) checkVersion(where, protocolVersion, PROTOCOL_VERSION);
  const shape = parseShape(members.shape, `${where}.shape: `);
  const base = optional(members.base, (given) => readBoundaries(given, `${where}.base`));
  return {
    cluster: readText(members.cluster, `${where}.cluster`, MAX_CLUSTER_LENGTH),
    epoch: count('epoch'),
    revision: count('revision'),
    shape,
    caps: readCaps(members.caps, `${where}.caps`),
    protocolVersion,
    sentAtMs: count('sentAtMs'),
    ...withoutAbsent({
      term: optional(members.term, () => count('term')),
      base,
      coldMarks: optional(members.coldMarks, (given) => readMarks(given, shape, base, `${where}.coldMarks`)),
      equalWidth: optional(members.equalWidth, (given) => readFlag(given, `${where}.equalWidth`)),
      receiverTerm: optional(members.receiverTerm, () => count('receiverTerm')),
    }),
  };
}

/**
 * Reads the requests in a message. An invalid request is returned as a `RefusedTopic` and does not affect the others. Throws
 * `invalidState` if the list or a topic name is invalid.
 */
export function readExchangeRequests(value: unknown): (ExchangeRequest | RefusedTopic)[] {
  return readTopics(value, 'requests', ({ state }, topic, where) => {
    return { topic, state: parsePeerState(state, `${where}.state`) };
  });
}

/**
 * Reads the results in a message. An invalid result is returned as a `RefusedTopic` and does not affect the others. Throws
 * `invalidState` if the list or a topic name is invalid.
 */
export function readExchangeResults(value: unknown): (ExchangeResult | RefusedTopic)[] {
  return readTopics(value, 'results', (members, topic, where) => {
    const state = optional(members.state, (given) => parsePeerState(given, `${where}.state`));
    const error = optional(members.error, (given) => readError(given, `${where}.error`));
    if (state === undefined && error === undefined) refuse(where, members, 'a result has a state, an error or both');
    return { topic, ...withoutAbsent({ state, error }) };
  });
}

type Members = Readonly<Record<string, unknown>>;

function readTopics<T>(
  value: unknown,
  name: string,
  read: (members: Members, topic: string, where: string) => T,
): (T | RefusedTopic)[] {
  if (!Array.isArray(value)) refuse(name, value, 'must be an array with one member for each topic');
  return (value as unknown[]).map((member, i) => {
    const where = `${name}[${i}]`;
    const members = readRecord(member, where);
    const topic = readText(members.topic, `${where}.topic`, MAX_TOPIC_LENGTH);
    try {
      return read(members, topic, where);
    } catch (refusal) {
      if (refusal instanceof IsthmusError) return { topic, refusal };
      throw refusal;
    }
  });
}

function readMarks(value: unknown, shape: Shape, base: readonly number[] | undefined, where: string): ColdMarks {
  const { segments, buckets } = readRecord(value, where);
  const marked = readBoundaries(segments, `${where}.segments`);
  const siblings = new Set(marked.length === 0 ? [] : siblingBoundaries(shape, base));
  return {
    segments: marked.filter((boundary) => siblings.has(boundary)),
    buckets: readBucketMarks(buckets, `${where}.buckets`),
  };
}

function readBucketMarks(value: unknown, where: string): BucketMarks[] {
  if (!Array.isArray(value)) refuse(where, value, 'must be an array');
  let next = 0;
  return (value as unknown[]).map((member, i) => {
    const members = readRecord(member, `${where}[${i}]`);
    const range = parseRange(members.range, `${where}[${i}].range`, 'invalidState');
    if (range.start < next) {
      refuse(`${where}[${i}].range`, members.range, `ranges ascend without overlap, so it starts at ${next} or later`);
    }
    next = range.end + 1;
    return { range, boundaries: readBoundaries(members.boundaries, `${where}[${i}].boundaries`) };
  });
}

function readCaps(value: unknown, where: string): Caps {
  const caps = readRecord(value, where);
  return {
    maxSegments: readInteger(caps.maxSegments, `${where}.maxSegments`, 1),
    maxEntryBucketsPerSegment: readInteger(
      caps.maxEntryBucketsPerSegment,
      `${where}.maxEntryBucketsPerSegment`,
      1,
      RING_END + 1,
    ),
  };
}

function readError(value: unknown, where: string): NonNullable<ExchangeResult['error']> {
  const { code, message } = readRecord(value, where);
  if (!isExchangeErrorCode(code)) {
    refuse(`${where}.code`, code, `must be one of ${EXCHANGE_ERRORS.join(', ')}`);
  }
  if (typeof message !== 'string') refuse(`${where}.message`, message, 'must be text');
  return { code, message };
}

function readBoundaries(value: unknown, where: string): readonly number[] {
  return parseBoundaries(value, where, 'invalidState');
}

function readRecord(value: unknown, where: string): Members {
  return isRecord(value) ? value : refuse(where, value, 'must be an object');
}

function readText(value: unknown, where: string, maxLength: number): string {
  if (typeof value !== 'string' || value === '' || value.length > maxLength) {
    refuse(where, value, `must be text of 1..${maxLength} characters`);
  }
  return value;
}

function readInteger(value: unknown, where: string, least = 0, most?: number): number {
  return checkInteger(where, value, least, most, 'invalidState');
}

function readFlag(value: unknown, where: string): boolean {
  if (typeof value !== 'boolean') refuse(where, value, 'must be true or false');
  return value;
}

function optional<T>(value: unknown, read: (given: unknown) => T): T | undefined {
  return value === undefined || value === null ? undefined : read(value);
}

function withoutAbsent<T extends object>(members: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  const present = Object.entries(members).filter(([, member]) => member !== undefined);
  return Object.fromEntries(present) as { [K in keyof T]?: Exclude<T[K], undefined> };
}

function refuse(where: string, value: unknown, rule: string): never {
  throw new IsthmusError('invalidState', `${where} is ${show(value)}: ${rule}`);
}
