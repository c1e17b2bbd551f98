/** Changes the results of sends to a remote for tests. */
import type { RemoteTopic, Send, SendResult } from '../../src/supervisor/ports/index.js';

/**
 * Intercepts a send. Return undefined to forward it to the remote as usual. Return a result to fake the remote's response; the
 * entry is then forwarded only if you call `pass`.
 */
export type OnSend = (segmentId: number, send: Send, pass: () => void) => SendResult | undefined;

export function intercepted(remote: RemoteTopic, onSend: OnSend): RemoteTopic {
  return {
    ...remote,
    async open(sourceSegmentId, segmentId, onResult) {
      const opened = await remote.open(sourceSegmentId, segmentId, onResult);
      if (opened.type !== 'opened') return opened;
      const { producer } = opened;
      return {
        ...opened,
        producer: {
          barrier: () => producer.barrier(),
          close: () => producer.close(),
          send(send) {
            const answer = onSend(segmentId, send, () => producer.send(send));
            if (answer === undefined) producer.send(send);
            else onResult(answer);
          },
        },
      };
    },
  };
}

/**
 * Returns a remote that loses results. If `isLost` returns true for a send, the remote stores the entry, but this send and all
 * later ones get the result `ambiguous`.
 */
export function losingAnswers(remote: RemoteTopic, isLost: () => boolean): RemoteTopic {
  return {
    ...remote,
    open(sourceSegmentId, segmentId, onResult) {
      let isCut = false;
      return remote.open(sourceSegmentId, segmentId, (result) => {
        isCut ||= isLost();
        onResult(isCut ? { type: 'ambiguous', reason: 'no answer' } : result);
      });
    },
  };
}
