import { IsthmusError, isRecord, show } from '../errors.js';

/** Identifies a source segment, also among the segments of an earlier topic with the same name. */
export interface SegmentIdentity {
  readonly segmentId: number;
  /**
   * When the segment was created; 0 for a partition of a classic topic. If a topic is deleted and created again, or its cluster
   * is rebuilt, segment ids and positions are used again. Then only this time distinguishes the segments.
   */
  readonly createdAtMs: number;
}

/**
 * Returns the identity that the replicator passes to a remote. It converts to its id, because a host can put it into a producer name by
 * mistake. With `[object Object]` there, all segments would share a name, and their copies would be dropped as duplicates.
 */
export function segmentIdentity(segmentId: number, createdAtMs: number): SegmentIdentity {
  return Object.defineProperties(
    { segmentId, createdAtMs },
    {
      valueOf: { value: () => segmentId },
      toString: { value: () => String(segmentId) },
    },
  );
}

/**
 * The producer name that identifies a source segment in the dedup state of a remote segment. A number is the id of a segment
 * without a creation time. Throws `invalidArgument` if the cluster, the id or the time is missing, because segments
 * would then share a key.
 *
 * @example
 * ```ts
 * const lastStored = dedup.watermark(producerKey('east', { segmentId: 5, createdAtMs: 1_000 }));
 * ```
 */
export function producerKey(sourceCluster: string, source: SegmentIdentity | number): string {
  if (!isName(sourceCluster)) {
    throw new IsthmusError('invalidArgument', `the source cluster is ${show(sourceCluster)}: must be its name`);
  }
  const { segmentId, createdAtMs } =
    typeof source === 'number' ? { segmentId: source, createdAtMs: 0 } : (source ?? {});
  if (!isName(segmentId) || !Number.isFinite(createdAtMs)) {
    const rule = 'must be a number, or have a `segmentId` and the number `createdAtMs`';
    throw new IsthmusError('invalidArgument', `the source segment is ${show(source)}: ${rule}`);
  }
  return `pulsar.repl.${sourceCluster}.${segmentId}${createdAtMs === 0 ? '' : `@${createdAtMs}`}`;
}

/** False for a value whose text is the same for different sources, such as `undefined`, `NaN` or `[object Object]`. */
function isName(value: unknown): boolean {
  if (isRecord(value)) return typeof value.toString === 'function' && !String(value).startsWith('[object ');
  return typeof value === 'string' || typeof value === 'bigint' || Number.isFinite(value);
}
