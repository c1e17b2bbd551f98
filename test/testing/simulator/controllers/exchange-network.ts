/** The network through which the controllers of simulated clusters exchange their states. It can lose requests and answers. */

import type { ExchangeRequest } from '../../../../src/replication/convergence/index.js';
import type { ExchangeHandler, ExchangeReply, PeerChannel } from '../../../../src/supervisor/ports/index.js';
import { type LinkFaults, LossyNetwork, type Transit, type VirtualClock } from '../../../../src/testing/index.js';
import { never, type Process } from '../../../../src/testing/simulator/process.js';

type Message =
  | { readonly type: 'call'; readonly callId: number; readonly requests: readonly ExchangeRequest[] }
  | { readonly type: 'reply'; readonly callId: number; readonly reply: ExchangeReply };

export interface ExchangeNetworkOptions {
  readonly clock: VirtualClock;
  readonly random: () => number;
  readonly faults: LinkFaults;
  /** A request without an answer fails after this time, in milliseconds. */
  readonly timeoutMs: number;
  /** Returns a cluster's layout exchange handler: `unsupported` if the cluster has no endpoint, undefined if it has no leader. */
  readonly handlerOf: (cluster: string) => ExchangeHandler | 'unsupported' | undefined;
}

export class ExchangeNetwork {
  readonly network: LossyNetwork<Message>;
  private readonly calls = new Map<number, (reply: ExchangeReply) => void>();
  private nextCallId = 0;

  constructor(private readonly options: ExchangeNetworkOptions) {
    const { clock, random, faults } = options;
    this.network = new LossyNetwork({ clock, random, faults, deliver: (transit) => this.deliver(transit) });
  }

  /** The connection of one process to the controllers of all other clusters. */
  channel(cluster: string, process: Process): PeerChannel {
    return {
      exchange: (peer, requests) => {
        if (!process.begins('exchange')) return never();
        return new Promise((resolve) => {
          const callId = this.nextCallId++;
          const answer = (reply: ExchangeReply) => {
            if (this.calls.delete(callId) && process.isAlive) resolve(reply);
          };
          this.calls.set(callId, answer);
          this.options.clock.schedule(this.options.timeoutMs, () => answer({ type: 'failed', reason: 'no answer' }));
          this.network.send(cluster, peer, { type: 'call', callId, requests });
        });
      },
    };
  }

  private deliver({ from, to, message }: Transit<Message>): void {
    if (message.type === 'reply') return this.calls.get(message.callId)?.(message.reply);
    const { callId, requests } = message;
    const reply = (sent: ExchangeReply) => this.network.send(to, from, { type: 'reply', callId, reply: sent });
    const handler = this.options.handlerOf(to);
    if (handler === 'unsupported') return reply({ type: 'unsupported', reason: 'there is no such endpoint' });
    void handler?.exchange(from, requests).then((results) => reply({ type: 'answered', results }));
  }
}
