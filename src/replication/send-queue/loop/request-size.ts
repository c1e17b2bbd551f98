/** The size of a request that gets through. A larger request can exceed the limit of a proxy, or the timeout of the host, each time. */

/** Each usual link and proxy carries this much in little time. */
export const SMALL_BYTES = 16 * 1024;
/** Each step comes this much closer to an unknown limit, so about one request in seven exceeds that limit. */
export const CAREFUL_GROWTH = 1.125;
/** A response within this time is far from any usual timeout. */
export const QUICK_MS = 1_000;
/** After so many failures in a row, one batch is the likely cause. */
export const FAILURES_TO_SUSPECT = 3;

export class RequestSize {
  /** Between 0 and `maxBytes`. */
  #bytes: number;
  /** The failed requests with one copy, and the smallest of them. A response to a request of that size ends the suspicion. */
  #suspicion: { readonly failures: number; readonly bytes: number } | undefined;

  constructor(readonly maxBytes: number) {
    this.#bytes = maxBytes;
  }

  /** A request always has one copy, even if that copy is larger. */
  get bytes(): number {
    return this.#bytes;
  }

  /** A larger copy should be divided. No outage divides a small batch. */
  get copyBytes(): number {
    if ((this.#suspicion?.failures ?? 0) < FAILURES_TO_SUSPECT) return this.maxBytes;
    return Math.min(this.maxBytes, Math.max(this.#bytes, SMALL_BYTES));
  }

  takeFailure(requestBytes: number): void {
    this.#bytes = Math.min(this.#bytes, requestBytes / 2);
  }

  /** The next request has one copy. */
  shrink(): void {
    this.#bytes = 0;
  }

  /** Takes the first failure of an attempt, if its request had only one copy. */
  suspect(requestBytes: number): void {
    const { failures, bytes } = this.#suspicion ?? { failures: 0, bytes: requestBytes };
    this.#suspicion = { failures: failures + 1, bytes: Math.min(bytes, requestBytes) };
  }

  growTo(bytes: number): void {
    this.#bytes = Math.min(this.maxBytes, Math.max(this.#bytes, bytes));
  }

  takeResponse(requestBytes: number, elapsedMs: number): void {
    this.growTo(Math.max(this.#bytes, requestBytes) * (elapsedMs <= QUICK_MS ? 2 : CAREFUL_GROWTH));
    if (requestBytes >= (this.#suspicion?.bytes ?? 0)) this.#suspicion = undefined;
  }
}
