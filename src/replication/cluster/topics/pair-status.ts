/** The status of one topic for one peer. */
import { formatSourcePosition } from '../../../modules/entry/index.js';
import type { MessageHashes, ReplicatedSegment } from '../../send-queue/index.js';
import type { SegmentRecord } from '../../send-queue/internal.js';
import type { TopicPeerStatus } from '../peer-status.js';
import type { Backlogs } from './backlogs.js';
import type { Pair } from './pair.js';

/** `pollFailure` is the report of the topic's last poll, if that has failed. */
export function statusOf<Data, Message extends MessageHashes>(
  pair: Pair<Data, Message>,
  backlogs: Backlogs<Data, Message>,
  pollFailure: string | undefined,
): TopicPeerStatus {
  const { name, link } = pair.sender;
  const live = pair.open?.loop.status().segments ?? [];
  return {
    peer: name,
    state: link.isPaused ? 'paused' : pair.state,
    reason:
      pair.refusal ?? pair.blockages[0]?.reason ?? pair.drops[0]?.reason ?? link.failure ?? pair.failure ?? pollFailure,
    lagMs: backlogs.lagMsOf(pair),
    backlog: backlogs.backlogOf(pair),
    segments: live.length > 0 ? live : pair.records.map(segmentStatusOf).sort((a, b) => a.segmentId - b.segmentId),
  };
}

function segmentStatusOf({ segment, state, confirmed, troubles }: SegmentRecord): ReplicatedSegment {
  const blockage = troubles?.blockage;
  const obstacle = state === 'waiting' ? 'parents' : undefined;
  return {
    segmentId: segment.segmentId,
    state: state === 'blocked' ? 'copying' : state,
    confirmed: confirmed && formatSourcePosition(confirmed),
    unconfirmedBytes: 0,
    blockedBy: blockage === undefined ? obstacle : 'batch',
    failure: blockage?.reason,
  };
}
