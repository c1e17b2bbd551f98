/** The producers with which one source segment writes to the remote, by lane. */
import type { SegmentIdentity } from '../core/dedup/index.js';
import { messageOf } from '../core/errors.js';
import type { Clock, OpenResult, RemoteProducer, RemoteTopic, Send, SendResult } from '../ports/index.js';

const CLOSE_ATTEMPTS = 5;
const CLOSE_RETRY_MS = 200;

interface OpenProducer {
  readonly producer: RemoteProducer;
  /** The number of sends that have no result yet. */
  unanswered: number;
  /** An error that the producer has thrown. After that, the producer is not used any more. */
  error?: string;
}

export class SegmentProducers {
  /** By lane id. The value is undefined while the producer opens. */
  private readonly producers = new Map<number, OpenProducer | undefined>();
  private readonly closing = new Set<Promise<void>>();

  constructor(
    private readonly remote: RemoteTopic,
    private readonly source: SegmentIdentity,
    private readonly clock: Clock,
    private readonly onResult: (laneId: number, result: SendResult) => void,
  ) {}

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
      if (open === undefined || open.error !== undefined) return;
      open.unanswered--;
      this.onResult(laneId, sent);
    });
    if (result.type !== 'opened') this.producers.delete(laneId);
    else if (this.producers.has(laneId)) this.producers.set(laneId, { producer: result.producer, unanswered: 0 });
    else {
      this.closeProducer(result.producer);
      return undefined;
    }
    return result;
  }

  /** Sends an entry. If the producer throws an error, it is unknown whether the remote has stored the unanswered entries. */
  send(laneId: number, send: Send): void {
    const open = this.producers.get(laneId);
    if (open === undefined) return;
    open.unanswered++;
    try {
      if (open.error === undefined) open.producer.send(send);
    } catch (error) {
      open.error = messageOf(error);
    }
    if (open.error === undefined) return;
    const result: SendResult = { type: 'ambiguous', reason: `the producer threw an error: ${open.error}` };
    for (; open.unanswered > 0; open.unanswered--) this.onResult(laneId, result);
  }

  close(laneId: number): void {
    const open = this.producers.get(laneId);
    this.producers.delete(laneId);
    if (open !== undefined) this.closeProducer(open.producer);
  }

  /** Closes all producers. Resolves when those that were open are closed. */
  async closeAll(): Promise<void> {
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
    for (let attempt = 1; ; attempt++) {
      try {
        return await producer.close();
      } catch {
        if (attempt === CLOSE_ATTEMPTS) return;
      }
      await this.clock.sleep(CLOSE_RETRY_MS, new AbortController().signal);
    }
  }
}
