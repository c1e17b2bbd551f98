/**
 * Sends a probe to a peer that has had no request for some seconds, as in a cluster without topics. The peer can then tell a quiet sender
 * from a sender that has ended. A paused peer gets no probe, because it gets no messages either.
 */
import type { GuardedPeer, SenderControls } from '../topics/index.js';
import { formatRequest } from '../wire/index.js';
import type { PeersContext, Senders } from './context.js';

/** The checks of quiet topics come more often, so they need no probes beside them. */
const QUIET_MS = 5_000;
const LOOK_EVERY_MS = 1_000;
/** A probe without a response does not stop the later probes. */
const PATIENCE_MS = 10_000;

export interface RunningSenders<Data> extends Senders<Data> {
  readonly peers: ReadonlyMap<string, SenderControls & { readonly isRunning: boolean }>;
}

export function withHeartbeats<Data>(
  senders: RunningSenders<Data>,
  { clock, settings }: PeersContext<Data>,
): Senders<Data> {
  function join(name: string, peer: GuardedPeer<Data>): SenderControls {
    let sentAtMs = clock.nowMs;
    const send: GuardedPeer<Data>['send'] = (request) => {
      sentAtMs = clock.nowMs;
      return peer.send(request);
    };
    const probe = async () => send(formatRequest(settings.cluster, name, [{ job: { kind: 'probe' }, batches: [] }]));
    const joined = senders.join(name, { ...peer, send });
    clock.start(async () => {
      for (;;) {
        await clock.sleep(LOOK_EVERY_MS);
        const sender = senders.peers.get(name);
        if (sender !== joined) return;
        if (!sender.isRunning || clock.nowMs - sentAtMs < QUIET_MS) continue;
        // The link reports an outage as soon as it has work for the peer.
        await Promise.race([probe().catch(() => undefined), clock.sleep(PATIENCE_MS)]);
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
