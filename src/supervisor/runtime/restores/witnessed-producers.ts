/** Opens producers whose results become evidence, and that cannot send past a copy which the remote has lost. */

import { hasReached, isAfter, isSameEntry, later, type SourcePosition } from '../../../modules/entry/index.js';
import { Fifo } from '../../core/replication/index.js';
import type { RemoteTopic, Send, SendResult } from '../../ports/index.js';
import type { SegmentEvidence } from './evidence.js';

/** After this failure the lane opens again, which checks whether the remote has gone back in time. */
const LOST: SendResult = { type: 'unavailable', reason: 'the remote lacks a copy that it has confirmed' };
/** After this failure the lane opens again, which compares the watermark with the source and makes it evidence. */
const UNEXPLAINED: SendResult = { type: 'ambiguous', reason: 'the remote has a copy that it has not confirmed' };

export function witnessedOpen(remote: RemoteTopic, evidence: SegmentEvidence): RemoteTopic['open'] {
  /** By remote segment: the position that was confirmed when a duplicate last made its lane open again. */
  const doubts = new Map<number, { readonly confirmed: SourcePosition | undefined }>();
  return async (source, segmentId, onResult) => {
    const unanswered = new Fifo<Send>();
    const earlierDoubt = doubts.get(segmentId);
    let openedAt: SourcePosition | undefined;
    let answers = 0;
    const lastCopy = () => later(evidence.confirmedIn(segmentId), evidence.hiddenIn(segmentId));

    /**
     * A send of an earlier producer can arrive after this one has opened. If the cursor passed that copy without
     * evidence, a restore could remove the copy unnoticed.
     */
    const doubted = (answer: SendResult, { position }: Send): SendResult => {
      const confirmed = evidence.confirmedIn(segmentId);
      const known = later(confirmed, openedAt);
      if (remote.supports.dedup !== 'window' || hasReached(known, position)) return answer;
      if (answer.type === 'partial' && known && isSameEntry(known, position) && known.part === answer.partial)
        return answer;
      // The watermark stays before an incomplete chunked message, so a further opening would show nothing new.
      if (earlierDoubt !== undefined && !isAfter(confirmed, earlierDoubt.confirmed)) return answer;
      doubts.set(segmentId, { confirmed });
      return UNEXPLAINED;
    };

    const result = await remote.open(source, segmentId, (answer) => {
      const send = unanswered.shift();
      if (send === undefined) return onResult(answer);
      answers++;
      evidence.answered(segmentId, send, answer);
      if (answer.type === 'duplicate' || answer.type === 'partial') return onResult(doubted(answer, send));
      const previous = answer.type === 'gap' ? send.previous : undefined;
      const isLost = previous !== undefined && hasReached(lastCopy(), previous);
      // No earlier send can explain a gap at the first one. As evidence, the lost copy makes the next check go back.
      if (isLost && answers === 1) evidence.confirmed(segmentId, previous);
      onResult(isLost ? LOST : answer);
    });
    if (result.type !== 'opened') return result;
    openedAt = result.watermark;
    const { producer } = result;
    const send = (planned: Send) => {
      const chained = notBelow(evidence.confirmedIn(segmentId), chainedTo(lastCopy(), planned));
      unanswered.push(chained);
      producer.send(chained);
    };
    return {
      ...result,
      producer: {
        send,
        barrier: (...args) => producer.barrier(...args),
        close: () => producer.close(),
        connectionKey: producer.connectionKey,
      },
    };
  };
}

/** The first send of a lane names the last confirmed copy, so that a remote which has lost it answers `gap`. */
function chainedTo(last: SourcePosition | undefined, send: Send): Send {
  if (last === undefined || hasReached(last, send.position)) return send;
  return send.previous === undefined ? { ...send, previous: last } : send;
}

function notBelow(confirmed: SourcePosition | undefined, send: Send): Send {
  if (confirmed === undefined || hasReached(confirmed, send.position)) return send;
  const lowersWatermark = send.completeTo !== undefined && !hasReached(send.completeTo ?? undefined, confirmed);
  return lowersWatermark ? keepingWatermark(confirmed, send) : send;
}

/**
 * After a crash, the cursor can be before the confirmed copy. A watermark that went back to there would look like a restore. An
 * incomplete message that begins up to that copy was given up before the crash, so it holds nothing back.
 */
function keepingWatermark(confirmed: SourcePosition, { completeTo: _, incomplete, ...send }: Send): Send {
  const later = incomplete?.filter((first) => !hasReached(confirmed, first));
  return later?.length === 0 ? send : { ...send, completeTo: confirmed, incomplete: later };
}
