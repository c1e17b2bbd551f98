/** Sends the layout of a topic to other clusters, and counts the outcomes. */

import type { Clock, Random } from '../../platform/ports/index.js';
import type { ControllerEffect, ControllerEvent } from '../convergence/index.js';
import { orFailure } from './host-calls.js';
import type { PeerChannel } from './ports/index.js';

export class Pushes {
  /** By peer. */
  readonly counts = new Map<string, { readonly succeeded: number; readonly failed: number }>();

  constructor(
    private readonly channel: PeerChannel,
    private readonly topic: string,
    private readonly clock: Clock,
    private readonly random: Random,
  ) {}

  /** Returns the event with the outcome. */
  async push(
    { peer, pushId, state }: Extract<ControllerEffect, { type: 'push' }>,
    signal: AbortSignal,
  ): Promise<ControllerEvent> {
    const reply = await orFailure(() => this.channel.exchange(peer, [{ topic: this.topic, state }], signal));
    const nowMs = this.clock.now();
    const random = this.random.next();
    const [result] = reply.type === 'answered' ? reply.results : [];
    const isAnswer = result !== undefined && result.topic === this.topic;
    this.count(peer, isAnswer && result.error === undefined);
    if (reply.type !== 'answered') {
      const unsupported = reply.type === 'unsupported';
      return { type: 'pushFailed', peer, pushId, reason: reply.reason, unsupported, nowMs, random };
    }
    if (!isAnswer) {
      const reason = 'the answer holds no result for the topic';
      return { type: 'pushFailed', peer, pushId, reason, unsupported: false, nowMs, random };
    }
    return { type: 'answered', peer, pushId, result, nowMs, random };
  }

  private count(peer: string, hasSucceeded: boolean): void {
    const { succeeded, failed } = this.counts.get(peer) ?? { succeeded: 0, failed: 0 };
    this.counts.set(peer, { succeeded: succeeded + Number(hasSucceeded), failed: failed + Number(!hasSucceeded) });
  }
}
