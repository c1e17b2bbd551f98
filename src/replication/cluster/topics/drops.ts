/** The batches that a peer has dropped as duplicates. They count as blocked until an operator skips them, but later batches pass. */
import type { SourcePosition } from '../../../modules/entry/index.js';
import { dropsIn, type SegmentRecord, textOf } from '../../send-queue/internal.js';

export interface Drop {
  readonly segmentId: number;
  /** The last of the batches. A skip of this position gives them all up. */
  readonly position: SourcePosition;
  readonly reason: string;
}

export function dropOf({ segment, progress }: SegmentRecord): Drop | undefined {
  const span = dropsIn(progress);
  if (span === undefined) return undefined;
  const batches = `${span.after === undefined ? '' : `after ${textOf(span.after)} `}up to ${textOf(span.upTo)}`;
  const remedy = 'Produce the missing messages again, and then call skip';
  const reason = `the peer lacks some or all batches ${batches}, and cannot get them any more. ${remedy}`;
  return { segmentId: segment.segmentId, position: span.upTo, reason };
}
