/** Acknowledges what a reader has returned. The broker signals the end of a sealed segment only once all entries are acknowledged. */
import type { SourcePosition } from '../../../modules/entry/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';

/** Entries are acknowledged after this delay, in milliseconds, so that one acknowledgement covers many of them. */
const ACK_MS = 50;

export class ReaderAcks {
  /** The position of the last entry that was returned; undefined once it is acknowledged. */
  private pending: SourcePosition | undefined;
  private isDeferred = false;

  constructor(
    private readonly clock: Clock,
    private readonly closing: AbortSignal,
    private readonly send: (position: SourcePosition) => void,
  ) {}

  /** While acknowledgements are deferred, `add` starts no timer. */
  defer(defers: boolean): void {
    if (this.isDeferred && !defers) this.flush();
    this.isDeferred = defers;
  }

  add(position: SourcePosition): void {
    const isWaiting = this.pending !== undefined;
    this.pending = position;
    if (isWaiting || this.isDeferred) return;
    void this.clock.sleep(ACK_MS, this.closing).then(
      () => this.flush(),
      () => undefined,
    );
  }

  flush(): void {
    if (this.pending !== undefined) this.send(this.pending);
    this.pending = undefined;
  }

  /** Call this for a new reader. It may start at an earlier entry, which the pending position would skip. */
  clear(): void {
    this.pending = undefined;
  }
}
