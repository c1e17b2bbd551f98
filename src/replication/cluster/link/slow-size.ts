/** The size of the next slice of a topic whose transactions are slow. It grows as long as their time does not come from their bytes. */

/** A store that is slow for each byte must get the chance to show that. */
const FIRST_BYTES = 64 * 1024;
/** If twice the bytes take this much longer, about half of the time comes from the bytes. */
const MAX_SLOWDOWN = 1.5;

export class SlowSize {
  bytes = FIRST_BYTES;
  #lastMs = Number.POSITIVE_INFINITY;

  takeTransaction(slice: { readonly bytes: number; readonly count: number }, ms: number): void {
    // Such a slice was on its way before the topic was found slow.
    if (slice.bytes > this.bytes && slice.count > 1) return;
    const isSlower = ms > this.#lastMs * MAX_SLOWDOWN;
    this.#lastMs = ms;
    this.bytes = isSlower ? Math.max(FIRST_BYTES, this.bytes / 2) : Math.max(this.bytes, 2 * slice.bytes);
  }
}
