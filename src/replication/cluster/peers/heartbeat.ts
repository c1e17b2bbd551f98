/**
 * Sends a probe to a peer that has had no request for some seconds, as in a cluster without topics. The peer can then distinguish a quiet sender
 * from a sender that has ended. A paused peer gets no probe, because it gets no messages either.
 */
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { GuardedPeer, SenderControls } from '../topics/index.js';
import { formatRequest } from '../wire/index.js';
import type { PeersContext, Senders } from './context.js';

/** The checks of quiet topics come more often, so they need no probes beside them. */
const QUIET_MS = 5_000;
/** A peer that has not answered the last request is slow, or the request is lost. More probes would only add to the load. */
const PATIENCE_MS = 30_000;

export interface RunningSenders<Data> extends Senders<Data> {
  readonly peers: ReadonlyMap<string, SenderControls & { readonly isRunning: boolean }>;
}

export function withHeartbeats<Data>(
  senders: RunningSenders<Data>,
  { clock, settings }: PeersContext<Data>,
): Senders<Data> {
  function join(name: string, peer: GuardedPeer<Data>): SenderControls {
    let last = { sentAtMs: clock.nowMs, quietMs: QUIET_MS };
    const send: GuardedPeer<Data>['send'] = async (request) => {
      const sent = { sentAtMs: clock.nowMs, quietMs: PATIENCE_MS };
      last = sent;
      try {
        return await peer.send(request);
      } finally {
        sent.quietMs = QUIET_MS;
      }
    };
    const probe = () => send(formatRequest(settings.cluster, name, [{ job: { kind: 'probe' }, batches: [] }]));
    const joined = senders.join(name, { ...peer, send });
    clock.start(async () => {
      for (;;) {
        await clock.sleep(TICK_MS);
        const sender = senders.peers.get(name);
        if (sender !== joined) return;
        if (!sender.isRunning || clock.nowMs - last.sentAtMs < last.quietMs) continue;
        // The link reports an outage as soon as it has work for the peer.
        probe().catch(() => undefined);
      }
    });
    return joined;
  }

  return {
    join,
    leave: (name) => senders.leave(name),
    get: (topic) => senders.get(topic),
    takeRestore: () => senders.takeRestore(),
    skip: (batch) => senders.skip(batch),
  };
}
