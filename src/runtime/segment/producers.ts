/** The producers with which one source segment writes to the remote, by lane. */

import type { SegmentIdentity } from '../../core/dedup/index.js';
import { messageOf } from '../../core/errors.js';
import { orUndefined, RETRY, retry } from '../../platform/index.js';
import type { Clock, OpenResult, Random, RemoteProducer, RemoteTopic, Send, SendResult } from '../../ports/index.js';
import { type ChunkTurns, TurnQueue, type TurnTaker } from './chunk-turns.js';

interface OpenProducer extends TurnTaker {
  readonly producer: RemoteProducer;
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

  constructor(
    private readonly remote: RemoteTopic,
    private readonly source: SegmentIdentity,
    private readonly timing: { readonly clock: Clock; readonly random: Random },
    turns: ChunkTurns,
    private readonly onResult: (laneId: number, result: SendResult) => void,
  ) {
    this.queue = new TurnQueue(turns, timing.clock);
  }

  /** Opens the producer of a lane. Returns undefined if the lane was closed meanwhile. For `unlessEmpty`, see the effect `open`. */
  async open(laneId: number, segmentId: number, unlessEmpty = false): Promise<OpenResult | 'empty' | undefined> {
    this.producers.set(laneId, undefined);
    const { pin } = this.remote;
    if (unlessEmpty && pin !== undefined && (await pin.end(segmentId)) === undefined) {
      this.producers.delete(laneId);
      return 'empty';
    }
    if (!this.producers.has(laneId)) return undefined;
    const result = await this.remote.open(this.source, segmentId, (sent) => {
      const open = this.producers.get(laneId);
      if (open === undefined || open.failure !== undefined) return;
      open.unanswered--;
      this.onResult(laneId, sent);
      this.queue.answered(open);
    });
    if (result.type !== 'opened') this.producers.delete(laneId);
    else if (this.producers.has(laneId)) this.producers.set(laneId, this.opened(laneId, segmentId, result.producer));
    else {
      this.closeProducer(result.producer);
      return undefined;
    }
    return result;
  }

  private opened(laneId: number, segmentId: number, producer: RemoteProducer): OpenProducer {
    const open: OpenProducer = {
      producer,
      segmentId,
      unanswered: 0,
      forward: (send) => {
        try {
          if (open.failure === undefined) producer.send(send);
        } catch (error) {
          // It is unknown whether the remote has stored the unanswered entries.
          this.fail(laneId, open, { type: 'ambiguous', reason: `the producer threw an error: ${messageOf(error)}` });
        }
      },
      giveBack: () => this.fail(laneId, open, { type: 'unavailable', reason: 'replication has stopped or paused' }),
    };
    return open;
  }

  private fail(laneId: number, open: OpenProducer, failure: SendResult): void {
    open.failure = failure;
    while (open.unanswered > 0) {
      open.unanswered--;
      this.onResult(laneId, failure);
    }
  }

  /** Sends an entry. The chunks of a large message may wait for their turn. */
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
  }

  close(laneId: number): void {
    const open = this.producers.get(laneId);
    this.producers.delete(laneId);
    if (open === undefined) return;
    this.queue.close(open);
    this.closeProducer(open.producer);
  }

  /** Closes all producers. Resolves when those that were open are closed. */
  async closeAll(): Promise<void> {
    this.giveBack();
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
