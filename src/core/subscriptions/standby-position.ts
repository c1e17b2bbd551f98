/** How far a subscription may be acknowledged on a standby cluster, and the JSON form in which this is stored. */
import { formatSourcePosition, parseSourcePosition, type SourcePosition } from '../entry/index.js';
import { checkInteger, IsthmusError, isRecord, show } from '../errors.js';
import type { Arrivals, Omission } from './arrivals.js';

/** Every entry up to `ends` that has arrived on the consumers' cluster is acknowledged there. */
export interface StandbyPosition {
  /** A position for each segment of the standby. */
  readonly ends: ReadonlyMap<number, SourcePosition>;
  /** The creation time of each of these segments. A topic that is created again may reuse segment ids and positions. */
  readonly createdAtMs: ReadonlyMap<number, number>;
  /** The arrivals on the consumers' cluster. They are stored here, because the cursors are lost with that cluster. */
  readonly arrivals: Arrivals;
  /** The time of the latest step back that was known then. After a later one, the positions may mean other entries. */
  readonly stepBackMs?: number;
}

const VERSION = 1;

export function formatStandbyPosition({ ends, createdAtMs, arrivals, stepBackMs }: StandbyPosition): unknown {
  const formatOmission = (omission: Omission) => ({
    position: formatSourcePosition(omission),
    ...(omission.withEarlierOf === undefined ? {} : { withEarlierOf: omission.withEarlierOf }),
    ...(omission.forgotten && { beforeMs: omission.forgotten.beforeMs }),
    ...(omission.forgotten?.isByTimeOnly === true && { isByTimeOnly: true }),
    ...(omission.forgotten?.after && { after: formatSourcePosition(omission.forgotten.after) }),
  });
  return {
    version: VERSION,
    ...(stepBackMs !== undefined && { stepBackMs }),
    segments: Array.from(ends, ([segmentId, end]) => ({
      segmentId,
      createdAtMs: createdAtMs.get(segmentId),
      end: formatSourcePosition(end),
    })),
    arrivals: Array.from(arrivals, ([cluster, omissions]) => ({ cluster, omissions: omissions.map(formatOmission) })),
  };
}

/**
 * Reads the JSON form. Returns undefined if there is none, or if it has another version: that is no evidence. Throws
 * `invalidState` or `invalidPosition` if it is malformed.
 */
export function parseStandbyPosition(value: unknown): StandbyPosition | undefined {
  if (!isRecord(value) || value.version !== VERSION) return undefined;
  const ends = new Map<number, SourcePosition>();
  const createdAtMs = new Map<number, number>();
  for (const segment of objects(value.segments, 'segments')) {
    const segmentId = integer(segment.segmentId, 'segmentId');
    ends.set(segmentId, parseSourcePosition(String(segment.end)));
    createdAtMs.set(segmentId, integer(segment.createdAtMs, 'createdAtMs'));
  }
  const arrivals = objects(value.arrivals, 'arrivals').map(
    ({ cluster, omissions }) => [String(cluster), objects(omissions, 'omissions').map(parseOmission)] as const,
  );
  const stepBack = value.stepBackMs !== undefined && { stepBackMs: integer(value.stepBackMs, 'stepBackMs') };
  return { ends, createdAtMs, arrivals: new Map(arrivals), ...stepBack };
}

function parseOmission(stored: Readonly<Record<string, unknown>>): Omission {
  const { position, withEarlierOf, after, beforeMs, isByTimeOnly } = stored;
  const byTime = isByTimeOnly === true && { isByTimeOnly };
  const start = after !== undefined && { after: parseSourcePosition(String(after)) };
  const forgotten = beforeMs !== undefined && {
    forgotten: { ...start, ...byTime, beforeMs: integer(beforeMs, 'beforeMs') },
  };
  const parsed = { ...parseSourcePosition(String(position)), ...forgotten };
  return withEarlierOf === undefined ? parsed : { ...parsed, withEarlierOf: integer(withEarlierOf, 'withEarlierOf') };
}

function objects(value: unknown, name: string): readonly Readonly<Record<string, unknown>>[] {
  if (Array.isArray(value) && value.every(isRecord)) return value;
  throw new IsthmusError('invalidState', `a failover record: ${name} is ${show(value)}: must be a list of objects`);
}

function integer(value: unknown, name: string): number {
  return checkInteger(`a failover record: ${name}`, value, 0, undefined, 'invalidState');
}
