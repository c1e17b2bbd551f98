/**
 * A producer that writes replicated entries to a segment of an in-memory topic. Send results are delivered synchronously. Result
 * callbacks never nest: if a callback sends an entry, that result is delivered after the callback returns.
 */

import type { SourcePosition } from '../../../modules/entry/index.js';
import { comparePositions } from '../../../modules/entry/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import { SEALED, sizeOf, tooLarge, unavailable } from '../../copies/index.js';
import type { RemoteProducer, RemoteSupport, Send, SendResult } from '../../ports/index.js';
import type { NameHolder, SegmentLog } from './segment-log.js';

const GAP: SendResult = { type: 'gap' };
const AMBIGUOUS: SendResult = { type: 'ambiguous', reason: 'the connection is cut' };

export interface ProducerPlace {
  readonly log: SegmentLog;
  readonly name: string;
  readonly sourceCluster: string;
  readonly supports: RemoteSupport;
  readonly maxEntryBytes: number;
}

export class MemoryProducer implements RemoteProducer, NameHolder {
  private state: 'open' | 'cut' | 'closed' = 'open';
  private lastStored: SourcePosition | undefined;
  private hasFailed = false;
  private isTelling = false;
  private readonly untold: SendResult[] = [];

  constructor(
    private readonly place: ProducerPlace,
    private readonly onResult: (result: SendResult) => void,
  ) {}

  get sourceCluster(): string {
    return this.place.sourceCluster;
  }

  send(send: Send): void {
    if (this.state === 'closed') return;
    const result = this.state === 'cut' ? AMBIGUOUS : this.store(send);
    // Queue the send result if a result callback is running. Nested callbacks would overflow the stack when each of them sends
    // another entry.
    if (this.isTelling) this.untold.push(result);
    else this.tell(result);
  }

  /**
   * Stores an entry. Each send names the entry sent before it. A dedup window refuses the send with the result `gap` if the
   * segment lacks that entry. Without a window, the option `failStop` does so after a failed send.
   */
  private store(send: Send): SendResult {
    const { log, name, supports, maxEntryBytes } = this.place;
    const hasWindow = supports.dedup === 'window';
    if (log.sealed) return SEALED;
    if (!hasWindow && supports.failStop && this.hasFailed && this.isMissing(send.previous)) return GAP;
    this.hasFailed = true;
    if (sizeOf(send.buffers) > maxEntryBytes) return tooLarge(sizeOf(send.buffers), maxEntryBytes);
    try {
      const answer = hasWindow ? log.window.offer(name, send) : undefined;
      if (answer !== undefined && answer.type !== 'accept') return answer;
      const at = log.append(send.buffers);
      answer?.commit();
      this.lastStored = send.position;
      this.hasFailed = false;
      return { type: 'stored', at };
    } catch (error) {
      return unavailable(error);
    }
  }

  private isMissing(previous: SourcePosition | undefined): boolean {
    return previous !== undefined && (this.lastStored === undefined || comparePositions(this.lastStored, previous) < 0);
  }

  private tell(result: SendResult): void {
    this.isTelling = true;
    try {
      this.onResult(result);
      if (this.untold.length === 0) return;
      for (const untold of this.untold) this.onResult(untold);
      this.untold.length = 0;
    } finally {
      this.isTelling = false;
    }
  }

  async barrier(): Promise<SourcePosition> {
    const { log, name, supports } = this.place;
    if (supports.dedup !== 'readBack') throw new IsthmusError('invalidOperation', 'barriers are for reading back');
    if (this.state !== 'open') throw new Error(`the producer is ${this.state}`);
    if (log.sealed) throw new Error('the segment takes no more writes');
    return log.appendBarrier(name);
  }

  async close(): Promise<void> {
    this.state = 'closed';
    this.untold.length = 0;
    this.giveBackName();
  }

  cut(): void {
    if (this.state !== 'open') return;
    this.state = 'cut';
    this.untold.fill(AMBIGUOUS);
    this.giveBackName();
  }

  private giveBackName(): void {
    const { log, name } = this.place;
    if (log.producers.get(name) === this) log.producers.delete(name);
  }
}
