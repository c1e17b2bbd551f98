/** The state of a layout controller while it handles one event. The state from before the event stays unchanged. */
import { backoffMs } from '../../modules/backoff.js';
import type { ControllerEffect, ControllerReport, ControllerState, PeerRecord } from './controller-state.js';

/** New values for some fields of an object. To remove the value of a field, set it to undefined. */
type Change<T> = { readonly [K in keyof T]?: T[K] | undefined };

export abstract class ControllerDraft {
  readonly effects: ControllerEffect[] = [];
  readonly state: ControllerState;
  readonly peers: Map<string, PeerRecord>;
  /** True during the periodic resync, which also retries peers that previously did not support the exchange of layouts. */
  isAntiEntropy = false;

  constructor(
    readonly before: ControllerState,
    readonly nowMs: number,
  ) {
    this.peers = new Map(before.peers);
    this.state = { ...before, peers: this.peers };
  }

  /** Requests the next step towards the target layout. If no step remains, answers the pending messages from peers. */
  abstract reconcile(): void;

  set(change: Change<Omit<ControllerState, 'peers'>>): void {
    Object.assign(this.state, change);
  }

  setPeer(cluster: string, change: Change<PeerRecord>): void {
    const record = this.peers.get(cluster);
    if (record !== undefined) this.peers.set(cluster, { ...record, ...change } as PeerRecord);
  }

  report(report: ControllerReport): void {
    this.effects.push({ type: 'report', report });
  }

  /** The time of the next retry, with exponential backoff and full jitter. */
  retryTime(attempts: number, random: number): number {
    const { retryInitialMs, retryMaxMs } = this.state.options;
    return this.nowMs + Math.ceil(random * backoffMs({ initialMs: retryInitialMs, maxMs: retryMaxMs }, attempts));
  }
}
