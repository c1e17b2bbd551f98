/**
 * Reads and writes the JSON record in which Pulsar stores a scalable topic. Reading checks every rule that isthmus relies on.
 * Fields that isthmus does not know, such as the auto-scale policy, are written back unchanged.
 */
import { checkInteger, IsthmusError, isRecord, show } from '../errors.js';
import { equalBoundaries, formatRange, parseBoundaries, parseRange, RING_END } from '../ring/index.js';
import { assembleLayout } from './assemble.js';
import { deriveBase } from './base.js';
import { isLegacy, type Layout, type Segment } from './segment.js';

const LAYOUT_MEMBERS = new Set(['epoch', 'nextSegmentId', 'segments', 'properties', 'deleted', 'base']);
const SEGMENT_MEMBERS = new Set([
  ...['segmentId', 'hashRange', 'state', 'parentIds', 'childIds', 'entryBucketSplits', 'legacyTopicName'],
  ...['createdAtEpoch', 'sealedAtEpoch', 'createdAtMs', 'sealedAtMs'],
  ...['sealed', 'active', 'root', 'leaf', 'legacy'],
]);

function refuse(what: string, rule: string): never {
  throw new IsthmusError('invalidLayout', `${what}: ${rule}`);
}

/**
 * Reads a stored record after `JSON.parse`. As in Pulsar, lists and properties that are null or absent count as empty. Throws
 * `invalidLayout` naming the invalid value and the violated rule.
 *
 * @example
 * ```ts
 * const layout = parseLayout(JSON.parse(json));
 * ```
 */
export function parseLayout(record: unknown): Layout {
  if (!isRecord(record)) refuse(`record is ${show(record)}`, 'must be a JSON object');
  const epoch = readInteger(record.epoch, 'epoch');
  const nextSegmentId = readInteger(record.nextSegmentId, 'nextSegmentId');
  const segments = readSegments(record.segments, epoch, nextSegmentId);
  checkEdges(segments);
  checkTiling(segments);
  const base = readBase(record.base, segments);
  const unknownMembers = unknownIn(record, LAYOUT_MEMBERS);
  return assembleLayout({
    epoch,
    nextSegmentId,
    segments,
    ...(base === undefined ? {} : { base }),
    properties: readProperties(record.properties),
    deleted: readFlag(record.deleted, 'deleted'),
    ...(unknownMembers === undefined ? {} : { unknownMembers }),
  });
}

/**
 * Formats a layout for storage. The initial boundaries (`base`) are written only if the segments do not imply them.
 *
 * @example
 * ```ts
 * const json = JSON.stringify(formatLayout(layout));
 * ```
 */
export function formatLayout(layout: Layout): object {
  const segments = [...layout.segments.values()].map((segment) => [segment.segmentId, formatSegment(segment)] as const);
  const provenBase = deriveBase(layout.segments.values()) ?? [];
  const base = layout.base ?? [];
  return {
    epoch: layout.epoch,
    nextSegmentId: layout.nextSegmentId,
    segments: Object.fromEntries(segments),
    properties: { ...layout.properties },
    deleted: layout.deleted,
    ...(equalBoundaries(base, provenBase) ? {} : { base: [...base] }),
    ...layout.unknownMembers,
  };
}

function formatSegment(segment: Segment): object {
  const { segmentId, state, createdAtEpoch, sealedAtEpoch, createdAtMs, sealedAtMs, legacyTopicName } = segment;
  return {
    segmentId,
    hashRange: { start: segment.range.start, end: segment.range.end },
    state: state === 'active' ? 'ACTIVE' : 'SEALED',
    parentIds: [...segment.parentIds],
    childIds: [...segment.childIds],
    createdAtEpoch,
    sealedAtEpoch,
    createdAtMs,
    sealedAtMs,
    ...(legacyTopicName === undefined ? {} : { legacyTopicName }),
    entryBucketSplits: [...segment.entryBucketSplits],
    sealed: state === 'sealed',
    active: state === 'active',
    root: segment.parentIds.length === 0,
    leaf: segment.childIds.length === 0,
    legacy: isLegacy(segment),
    ...segment.unknownMembers,
  };
}

function readSegments(value: unknown, epoch: number, nextSegmentId: number): Map<number, Segment> {
  if (!isRecord(value)) refuse(`segments is ${show(value)}`, 'must be an object keyed by segment id');
  const segments = new Map<number, Segment>();
  for (const [key, member] of Object.entries(value)) {
    const segment = readSegment(key, member, epoch);
    if (segment.segmentId >= nextSegmentId) {
      refuse(`nextSegmentId is ${nextSegmentId}`, `must be higher than the existing segment id ${segment.segmentId}`);
    }
    segments.set(segment.segmentId, segment);
  }
  return segments;
}

function readSegment(key: string, value: unknown, epoch: number): Segment {
  const where = `segments[${show(key)}]`;
  if (!isRecord(value)) refuse(`${where} is ${show(value)}`, 'must be a JSON object');
  const segmentId = readInteger(value.segmentId, `${where}.segmentId`);
  // Refuse a segment id such as "01", because it could add a second segment with the id 1.
  if (key !== String(segmentId)) refuse(`${where}.segmentId is ${segmentId}`, 'must equal the key');
  const createdAtEpoch = readInteger(value.createdAtEpoch, `${where}.createdAtEpoch`, 0, epoch);
  const unknownMembers = unknownIn(value, SEGMENT_MEMBERS);
  return {
    segmentId,
    range: parseRange(value.hashRange, `${where}.hashRange`, 'invalidLayout'),
    parentIds: readIds(value.parentIds, `${where}.parentIds`),
    childIds: readIds(value.childIds, `${where}.childIds`),
    entryBucketSplits: parseBoundaries(value.entryBucketSplits ?? [], `${where}.entryBucketSplits`, 'invalidLayout'),
    createdAtEpoch,
    createdAtMs: readInteger(value.createdAtMs, `${where}.createdAtMs`),
    ...readSeal(value, where, createdAtEpoch, epoch),
    ...readLegacyName(value.legacyTopicName, where),
    ...(unknownMembers === undefined ? {} : { unknownMembers }),
  };
}

function readSeal(value: Readonly<Record<string, unknown>>, where: string, createdAtEpoch: number, epoch: number) {
  const { state, sealedAtEpoch, sealedAtMs } = value;
  if (state === 'ACTIVE') {
    for (const [name, member] of Object.entries({ sealedAtEpoch, sealedAtMs })) {
      if (member !== -1) refuse(`${where}.${name} of an active segment is ${show(member)}`, 'must be -1');
    }
    return { state: 'active' as const, sealedAtEpoch: -1, sealedAtMs: -1 };
  }
  if (state !== 'SEALED') refuse(`${where}.state is ${show(state)}`, 'must be ACTIVE or SEALED');
  return {
    state: 'sealed' as const,
    sealedAtEpoch: readInteger(sealedAtEpoch, `${where}.sealedAtEpoch of a sealed segment`, createdAtEpoch, epoch),
    sealedAtMs: readInteger(sealedAtMs, `${where}.sealedAtMs of a sealed segment`),
  };
}

function readLegacyName(value: unknown, where: string): { legacyTopicName?: string } {
  if (value === undefined || value === null) return {};
  if (typeof value !== 'string') refuse(`${where}.legacyTopicName is ${show(value)}`, 'must be a string');
  return { legacyTopicName: value };
}

function readInteger(value: unknown, where: string, least = 0, most?: number): number {
  return checkInteger(where, value, least, most, 'invalidLayout');
}

function readIds(value: unknown, where: string): readonly number[] {
  return checkIds(value ?? [], where);
}

function checkIds(ids: unknown, where: string): readonly number[] {
  if (!Array.isArray(ids)) refuse(`${where} is ${show(ids)}`, 'must be an array of segment ids');
  return ids.map((id: unknown) => readInteger(id, where));
}

function readFlag(value: unknown, where: string): boolean {
  if (value === undefined || value === null) return false;
  if (typeof value !== 'boolean') refuse(`${where} is ${show(value)}`, 'must be true or false');
  return value;
}

function readProperties(value: unknown): Readonly<Record<string, string>> {
  const properties = value ?? {};
  if (!isRecord(properties) || !Object.values(properties).every((text) => typeof text === 'string')) {
    refuse(`properties is ${show(properties)}`, 'must be an object whose values are strings');
  }
  return { ...properties } as Record<string, string>;
}

function readBase(value: unknown, segments: ReadonlyMap<number, Segment>): readonly number[] | undefined {
  if (value === undefined || value === null) return deriveBase(segments.values());
  const base = parseBoundaries(value, 'base', 'invalidLayout');
  return base.length === 0 ? undefined : base;
}

function unknownIn(value: Readonly<Record<string, unknown>>, known: ReadonlySet<string>) {
  const unknown = Object.entries(value).filter(([name]) => !known.has(name));
  return unknown.length === 0 ? undefined : Object.fromEntries(unknown);
}

/** Checks the identities, ranges, states and edges of segments that a host may have built by itself. Throws `invalidLayout`. @internal */
export function checkSegments(segments: ReadonlyMap<number, Segment>): void {
  for (const [key, segment] of segments) {
    const where = `segments[${show(key)}]`;
    if (!isRecord(segment)) refuse(`${where} is ${show(segment)}`, 'must be a segment');
    const { segmentId, createdAtMs, range, state, sealedAtMs, parentIds, childIds } = segment;
    if (key !== readInteger(segmentId, `${where}.segmentId`)) {
      refuse(`segment ${segmentId} has the key ${show(key)}`, 'the key must be its id, as a number');
    }
    readInteger(createdAtMs, `${where}.createdAtMs`);
    parseRange(range, `${where}.range`, 'invalidLayout');
    if (state === 'sealed') readInteger(sealedAtMs, `${where}.sealedAtMs of a sealed segment`);
    else if (state !== 'active') refuse(`${where}.state is ${show(state)}`, 'must be "active" or "sealed"');
    checkIds(parentIds, `${where}.parentIds`);
    checkIds(childIds, `${where}.childIds`);
  }
  checkEdges(segments);
  checkTiling(segments);
}

/**
 * Checks that parent and child segments reference each other. This also holds after pruning, because Pulsar removes all
 * references to a pruned segment. Also checks that parents have lower ids than their children, which rules out cycles.
 */
function checkEdges(segments: ReadonlyMap<number, Segment>): void {
  const parents = idSets(segments, 'parentIds');
  const children = idSets(segments, 'childIds');
  for (const { segmentId, state, parentIds, childIds } of segments.values()) {
    if (state === 'active' && childIds.length > 0) {
      refuse(
        `segment ${segmentId} is active with childIds ${show(childIds)}`,
        'only sealed segments can have children',
      );
    }
    for (const id of parentIds) {
      if (id < segmentId && children.get(id)?.has(segmentId)) continue;
      refuse(
        `segment ${segmentId} has parent ${id}`,
        'a parent must be in the record, have a lower id, and list the child',
      );
    }
    for (const id of childIds) {
      if (parents.get(id)?.has(segmentId)) continue;
      refuse(`segment ${segmentId} has child ${id}`, 'a child must be in the record and list the parent');
    }
  }
}

function idSets(segments: ReadonlyMap<number, Segment>, member: 'parentIds' | 'childIds') {
  const sets = new Map<number, ReadonlySet<number>>();
  for (const segment of segments.values()) {
    const ids = new Set(segment[member]);
    if (ids.size !== segment[member].length) {
      refuse(`segment ${segment.segmentId} has ${member} ${show(segment[member])}`, 'an id must be listed only once');
    }
    sets.set(segment.segmentId, ids);
  }
  return sets;
}

/** Checks that the active segments cover all hashes exactly once, or are all legacy. Legacy segments all have the full range. */
function checkTiling(segments: ReadonlyMap<number, Segment>): void {
  const active = [...segments.values()].filter((segment) => segment.state === 'active');
  const legacy = active.find(isLegacy);
  if (legacy !== undefined) {
    const ordinary = active.find((segment) => !isLegacy(segment));
    if (ordinary === undefined) return;
    refuse(
      `segment ${legacy.segmentId} is legacy and segment ${ordinary.segmentId} is not`,
      'the active segments must be all legacy or all not legacy',
    );
  }
  active.sort((a, b) => a.range.start - b.range.start);
  let next = 0;
  for (const { segmentId, range } of active) {
    if (range.start !== next) {
      const fault = range.start < next ? 'an overlap' : 'a gap';
      refuse(
        `segment ${segmentId} (${formatRange(range)}) leaves ${fault} at ${next}`,
        'active segments must tile the ring',
      );
    }
    next = range.end + 1;
  }
  if (next !== RING_END + 1)
    refuse(`no active segment holds ${next}..65535, a gap`, 'active segments must tile the ring');
}

/** A stored layout lists each boundary of each bucket, with up to 6 bytes. */
const MAX_STORED_BUCKETS = 2 ** 22;

/** Throws `tooLarge` if the first layout of a topic is too large to store. @internal */
export function checkStorable(layout: Layout): Layout {
  const buckets = layout.active.reduce((sum, { entryBucketSplits }) => sum + entryBucketSplits.length + 1, 0);
  if (buckets <= MAX_STORED_BUCKETS) return layout;
  const what = `${layout.active.length} segments have ${buckets} buckets together`;
  throw new IsthmusError('tooLarge', `${what}: a topic has at most ${MAX_STORED_BUCKETS}`);
}
