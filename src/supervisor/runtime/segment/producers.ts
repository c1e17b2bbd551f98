/** The producers with which one source segment writes to the remote, by lane. */

import type { SegmentIdentity } from '../../../modules/dedup-keys/index.js';
import { messageOf } from '../../../modules/errors.js';
import { after, orUndefined, RETRY, retry } from '../../../platform/index.js';
import type { Clock, OpenResult, Random, RemoteProducer, RemoteTopic, Send, SendResult } from '../../ports/index.js';
import { type ChunkTurns, TurnQueue, type TurnTaker } from './chunk-turns.js';
import { LinkProducer, type SharedLink } from './shared-link.js';

/** After a stop or a pause, sends may wait this long for the link, in milliseconds. Giving them back costs a read-back. */
const GRACE_MS = 2_000;

interface OpenProducer extends TurnTaker {
  readonly producer: RemoteProducer;
  readonly onLink: LinkProducer | undefined;
  /** The number of sends that have no result yet. */
  unanswered: number;
  /** The result of all further sends, if the producer is not used any more. */
  failure?: SendResult;
}

export class SegmentProducers {
  /** By lane id. The value is undefined while the producer opens. */
  private readonly producers = new Map<number, OpenProducer | undefined>();
  private readonly closing = new Set<Promise<void>>();
  private readonly queue: TurnQueue;
  private cancelGrace: (() => void) | undefined;

  constructor(
    private readonly remote: RemoteTopic,
    private readonly source: SegmentIdentity,
    private readonly timing: { readonly clock: Clock; readonly random: Random },
    turns: ChunkTurns,
    private readonly onResult: (laneId: number, result: SendResult) => void,
    private readonly sharing?: { readonly link: SharedLink; readonly isUpToDate: () => boolean },
  ) {
    this.queue = new TurnQueue(turns, timing.clock);
  }

  get isLimitedByLink(): boolean {
    return [...this.producers.values()].some((open) => open?.onLink?.isLimited);
  }

  /**
   * Opens the producer of a lane when `ready` has resolved. Returns undefined if the lane was closed meanwhile. For `unlessEmpty`, see
   * the effect `open`.
   */
  async open(
    laneId: number,
    segmentId: number,
    unlessEmpty = false,
    ready?: Promise<void>,
  ): Promise<OpenResult | 'empty' | undefined> {
    this.producers.set(laneId, undefined);
    if (ready !== undefined) await ready;
    const { pin } = this.remote;
    if (unlessEmpty && pin !== undefined && (await pin.end(segmentId)) === undefined) {
      this.producers.delete(laneId);
      return 'empty';
    }
    if (!this.producers.has(laneId)) return undefined;
    const result = await this.remote.open(this.source, segmentId, (sent) => {
      const open = this.producers.get(laneId);
      if (open === undefined || open.failure !== undefined) return;
      if (open.onLink === undefined) this.answered(laneId, open, sent);
      else open.onLink.answered(sent, () => this.answered(laneId, open, sent));
    });
    if (result.type !== 'opened') this.producers.delete(laneId);
    else if (this.producers.has(laneId)) this.producers.set(laneId, this.opened(laneId, segmentId, result.producer));
    else {
      this.closeProducer(result.producer);
      return undefined;
    }
    return result;
  }

  private answered(laneId: number, open: OpenProducer, result: SendResult): void {
    open.unanswered--;
    this.onResult(laneId, result);
    this.queue.answered(open);
    if (open.onLink?.hasEnded) open.giveBack();
  }

  private opened(laneId: number, segmentId: number, producer: RemoteProducer): OpenProducer {
    const forward = (send: Send) => {
      try {
        if (open.failure === undefined) producer.send(send);
      } catch (error) {
        // It is unknown whether the remote has stored the unanswered entries.
        this.fail(laneId, open, { type: 'ambiguous', reason: `the producer threw an error: ${messageOf(error)}` });
      }
    };
    const { sharing } = this;
    const onLink =
      sharing && new LinkProducer(sharing.link, { forward, isUpToDate: sharing.isUpToDate }, producer.connectionKey);
    const open: OpenProducer = {
      producer,
      onLink,
      segmentId,
      unanswered: 0,
      forward: onLink === undefined ? forward : (send) => onLink.send(send),
      giveBack: () => this.fail(laneId, open, { type: 'unavailable', reason: 'replication has stopped or paused' }),
    };
    return open;
  }

  private fail(laneId: number, open: OpenProducer, failure: SendResult): void {
    open.failure = failure;
    open.onLink?.close();
    while (open.unanswered > 0) {
      open.unanswered--;
      this.onResult(laneId, failure);
    }
  }

  /** Sends an entry. It may wait for the link, and the chunks of a large message for their turn. */
  send(laneId: number, send: Send): void {
    const open = this.producers.get(laneId);
    if (open === undefined) return;
    open.unanswered++;
    if (open.failure === undefined) this.queue.send(open, send);
    else this.fail(laneId, open, open.failure);
  }

  /** Fails the sends that wait for a turn. Call this when replication stops or pauses. */
  giveBack(): void {
    this.queue.giveBack();
    if ([...this.producers.values()].some((open) => open?.onLink?.isWaiting))
      this.cancelGrace ??= after(this.timing.clock, GRACE_MS, () => this.withdraw());
  }

  private withdraw(): void {
    this.cancelGrace = undefined;
    for (const open of [...this.producers.values()]) {
      open?.onLink?.withdraw();
      if (open?.onLink?.hasEnded) open.giveBack();
    }
  }

  close(laneId: number): void {
    const open = this.producers.get(laneId);
    this.producers.delete(laneId);
    if (open === undefined) return;
    open.onLink?.close();
    this.queue.close(open);
    this.closeProducer(open.producer);
  }

  /** Closes all producers. Resolves when those that were open are closed. */
  async closeAll(): Promise<void> {
    this.queue.giveBack();
    this.cancelGrace?.();
    // Otherwise, the room that one producer leaves on the link could go to the next one.
    for (const open of this.producers.values()) open?.onLink?.withdraw();
    for (const laneId of [...this.producers.keys()]) this.close(laneId);
    await Promise.all(this.closing);
  }

  private closeProducer(producer: RemoteProducer): void {
    const closed = this.tryToClose(producer).then(() => {
      this.closing.delete(closed);
    });
    this.closing.add(closed);
  }

  /** Closes a producer, with retries, because a producer that stays open blocks its name for successors. */
  private async tryToClose(producer: RemoteProducer): Promise<void> {
    await orUndefined(() => retry(() => producer.close(), RETRY.moment, this.timing));
  }
}
