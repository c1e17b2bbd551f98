/** Opens producers whose results become evidence, and that cannot send past a copy which the remote has lost. */

import { hasReached } from '../../core/entry/index.js';
import { Fifo } from '../../core/replication/index.js';
import type { RemoteTopic, Send, SendResult } from '../../ports/index.js';
import type { SegmentEvidence } from './evidence.js';

/** After this failure the lane opens again, which checks whether the remote has gone back in time. */
const LOST: SendResult = { type: 'unavailable', reason: 'the remote lacks a copy that it has confirmed' };

export function witnessedOpen(remote: RemoteTopic, evidence: SegmentEvidence): RemoteTopic['open'] {
  return async (source, segmentId, onResult) => {
    const unanswered = new Fifo<Send>();
    const result = await remote.open(source, segmentId, (answer) => {
      const send = unanswered.shift();
      if (send !== undefined) evidence.answered(segmentId, send, answer);
      const previous = answer.type === 'gap' ? send?.previous : undefined;
      onResult(previous !== undefined && hasReached(evidence.confirmedIn(segmentId), previous) ? LOST : answer);
    });
    if (result.type !== 'opened') return result;
    const { producer } = result;
    const send = (planned: Send) => {
      // The first send of a lane names the last confirmed one, so that a remote which has lost that copy answers `gap`.
      const previous = planned.previous === undefined ? evidence.confirmedIn(segmentId) : undefined;
      const chained =
        previous === undefined || hasReached(previous, planned.position) ? planned : { ...planned, previous };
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
