import type { ExchangeRequest, ExchangeResult } from '../../convergence/index.js';

/** The answer of another cluster to the layouts that were sent to it. */
export type ExchangeReply =
  /** One result per topic, in the order of the request. */
  | { readonly type: 'answered'; readonly results: readonly ExchangeResult[] }
  /**
   * The other cluster does not support the layout exchange. isthmus reports this in its status, retries periodically, and merges
   * without that cluster. If the controller has heard the cluster before, this counts as `failed`.
   */
  | { readonly type: 'unsupported'; readonly reason: string }
  /** The other cluster could not be reached, or refused the layout exchange. isthmus retries the request. */
  | { readonly type: 'failed'; readonly reason: string };

/**
 * Sends the layouts of topics to another cluster, and returns its answer. If the cluster cannot be reached, this is returned as
 * an answer too. The promise rejects only when the signal aborts, or because of a defect.
 */
export interface PeerChannel {
  exchange(peer: string, requests: readonly ExchangeRequest[], signal: AbortSignal): Promise<ExchangeReply>;
}

/** Answers the requests of other clusters. `from` is the authenticated name of the calling cluster. */
export interface ExchangeHandler {
  exchange(from: string, requests: readonly ExchangeRequest[]): Promise<readonly ExchangeResult[]>;
}
