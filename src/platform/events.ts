/** Distributes events to any number of readers, as async iterators. A reader gets only events emitted after it has started. */

export class EventStream<T> {
  private readonly readers = new Set<{ queue: T[]; wake: (() => void) | undefined }>();
  private closed = false;

  /** `onUnread` gets the events that are emitted while the stream is open, and has no reader. */
  constructor(private readonly onUnread?: (event: T) => void) {}

  get hasReader(): boolean {
    return this.readers.size > 0;
  }

  emit(event: T): void {
    if (!this.hasReader && !this.closed) this.onUnread?.(event);
    for (const reader of this.readers) {
      reader.queue.push(event);
      reader.wake?.();
    }
  }

  /** Closes the stream. Readers still receive the events that were already emitted. */
  close(): void {
    this.closed = true;
    for (const reader of this.readers) reader.wake?.();
  }

  async *read(): AsyncGenerator<T, void, undefined> {
    const reader: { queue: T[]; wake: (() => void) | undefined } = { queue: [], wake: undefined };
    this.readers.add(reader);
    try {
      for (;;) {
        while (reader.queue.length > 0) yield reader.queue.shift() as T;
        if (this.closed) return;
        await new Promise<void>((resolve) => {
          reader.wake = resolve;
        });
      }
    } finally {
      this.readers.delete(reader);
    }
  }
}
