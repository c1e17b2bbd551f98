import type { ExchangeHandler, PeerChannel } from '../../ports/index.js';

/** Connects the controllers of several clusters in one process. */
export class MemoryPeers {
  private readonly handlers = new Map<string, ExchangeHandler>();

  connect(cluster: string, handler: ExchangeHandler): void {
    this.handlers.set(cluster, handler);
  }

  disconnect(cluster: string): void {
    this.handlers.delete(cluster);
  }

  channel(from: string): PeerChannel {
    return {
      exchange: async (peer, requests) => {
        const handler = this.handlers.get(peer);
        if (handler === undefined) return { type: 'failed', reason: `${peer} is not connected` };
        return { type: 'answered', results: await handler.exchange(from, requests) };
      },
    };
  }
}
