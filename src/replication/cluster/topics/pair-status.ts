/** The status of one topic for one peer. */
import { formatSourcePosition } from '../../../modules/entry/index.js';
import type { MessageHashes, ReplicatedSegment } from '../../send-queue/index.js';
import type { SegmentRecord } from '../../send-queue/internal.js';
import type { TopicPeerStatus } from '../peer-status.js';
import { FAR_BEHIND_MS } from './lag.js';
import type { Pair } from './pair.js';
import type { PeerSender } from './peer-sender.js';

/** `pollFailure` is the report of the topic's last poll, if that has failed. `nowMs` is the elapsed time of the clock. */
export function summaryOf<Data, Message extends MessageHashes>(
  { name, link, lag, backlogs }: PeerSender<Data, Message>,
  pair: Pair<Data, Message>,
  pollFailure: string | undefined,
  nowMs: number,
): Omit<TopicPeerStatus, 'segments'> {
  const obstacle = pair.refusal ?? pair.blockages[0]?.reason ?? pair.drops[0]?.reason;
  const unseenMs = pair.lag === undefined ? nowMs - pair.seenAtMs : 0;
  const unseen = unseenMs > FAR_BEHIND_MS ? `the last look was ${Math.floor(unseenMs / 1000)} s ago` : undefined;
  return {
    peer: name,
    state: link.isPaused ? 'paused' : pair.state,
    reason: obstacle ?? link.failure ?? pair.failure ?? pollFailure ?? unseen,
    lagMs: lag.ofPair(pair, nowMs),
    backlog: backlogs.backlogOf(pair, nowMs),
  };
}

export function segmentsOf<Data, Message extends MessageHashes>(
  pair: Pair<Data, Message>,
): readonly ReplicatedSegment[] {
  const live = pair.open?.loop.status().segments ?? [];
  return live.length > 0 ? live : pair.records.map(segmentStatusOf).sort((a, b) => a.segmentId - b.segmentId);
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
