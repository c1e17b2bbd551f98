/** How far a subscription may be acknowledged on a standby cluster, and the JSON form in which this is stored. */
import type { SourcePosition } from '../../../../modules/entry/index.js';
import { isRecord } from '../../../../modules/errors.js';
import {
  converted,
  type Form,
  flag,
  integer,
  list,
  optional,
  position,
  record,
  text,
  versioned,
} from '../../forms/index.js';
import type { CopyRun } from '../../replication/index.js';
import type { Arrivals, Omission } from '../arrivals.js';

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
  /** True if the acknowledgements may not be those of the application. A failover then needs a confirmation. */
  readonly isInDoubt?: boolean;
  /** @internal By segment, copies that are acknowledged on the consumers' cluster, and reach `ends`. They are not stored. */
  readonly copyRuns?: ReadonlyMap<number, CopyRun>;
}

const VERSION = 1;

const omission: Form<Omission> = converted(
  record({
    position,
    withEarlierOf: optional(integer),
    beforeMs: optional(integer),
    isByTimeOnly: optional(flag),
    after: optional(position),
  }),
  ({ withEarlierOf, forgotten, ...position }: Omission) => {
    const { beforeMs, isByTimeOnly, after } = forgotten ?? {};
    return { position, withEarlierOf, beforeMs, isByTimeOnly: isByTimeOnly || undefined, after };
  },
  ({ position, withEarlierOf, beforeMs, isByTimeOnly, after }) => ({
    ...position,
    ...(withEarlierOf !== undefined && { withEarlierOf }),
    ...(beforeMs !== undefined && {
      forgotten: { ...(after && { after }), ...(isByTimeOnly && { isByTimeOnly }), beforeMs },
    }),
  }),
);

const STORED = versioned(
  'a failover record',
  VERSION,
  record({
    stepBackMs: optional(integer),
    isInDoubt: optional(flag),
    segments: list(record({ segmentId: integer, createdAtMs: integer, end: position })),
    arrivals: list(record({ cluster: text, omissions: list(omission) })),
  }),
);

export function formatStandbyPosition({
  ends,
  createdAtMs,
  arrivals,
  stepBackMs,
  isInDoubt,
}: StandbyPosition): unknown {
  return STORED.format({
    stepBackMs,
    isInDoubt: isInDoubt || undefined,
    segments: Array.from(ends, ([segmentId, end]) => ({
      segmentId,
      createdAtMs: createdAtMs.get(segmentId) as number,
      end,
    })),
    arrivals: Array.from(arrivals, ([cluster, omissions]) => ({ cluster, omissions })),
  });
}

/**
 * Reads the JSON form. Returns undefined if there is none, or if it has another version: that is no evidence. Throws
 * `invalidState` or `invalidPosition` if it is malformed.
 */
export function parseStandbyPosition(value: unknown): StandbyPosition | undefined {
  if (!isRecord(value) || value.version !== VERSION) return undefined;
  const { segments, arrivals, stepBackMs, isInDoubt } = STORED.parse(value);
  return {
    ends: new Map(segments.map(({ segmentId, end }) => [segmentId, end])),
    createdAtMs: new Map(segments.map(({ segmentId, createdAtMs }) => [segmentId, createdAtMs])),
    arrivals: new Map(arrivals.map(({ cluster, omissions }) => [cluster, omissions])),
    ...(stepBackMs !== undefined && { stepBackMs }),
    ...(isInDoubt && { isInDoubt }),
  };
}
