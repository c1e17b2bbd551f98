/** The size of a segment's next request. After an outage, a full request can be too slow for the timeout of the host, each time. */

/** A request that is answered within this time is far from any usual timeout. */
const QUICK_MS = 1_000;
/** Each slow request comes this much closer to the timeout, so about one in seven fails on a link that is too slow. */
const CAREFUL_GROWTH = 1.125;
/** After so many failures of requests with one copy, the size of that copy may be the cause. */
const FAILURES_TO_DIVIDE = 3;
/** Each usual link and proxy carries this much, so no outage divides a smaller batch. */
const MIN_COPY_BYTES = 16 * 1024;

export class RequestSize {
  #bytes: number;
  /** The failed requests with one copy, and the smallest of them. A response to a request of that size ends the suspicion. */
  #suspicion: { readonly failures: number; readonly bytes: number } | undefined;

  constructor(private readonly maxBytes: number) {
    this.#bytes = maxBytes;
  }

  /** A request always has one copy, even if that copy is larger. */
  get bytes(): number {
    return this.#bytes;
  }

  /** A larger copy should be divided. */
  get copyBytes(): number {
    if ((this.#suspicion?.failures ?? 0) < FAILURES_TO_DIVIDE) return this.maxBytes;
    return Math.min(this.maxBytes, Math.max(this.#bytes, MIN_COPY_BYTES));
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

  takeResponse(requestBytes: number, elapsedMs: number): void {
    const grown = Math.max(this.#bytes, requestBytes) * (elapsedMs <= QUICK_MS ? 2 : CAREFUL_GROWTH);
    this.#bytes = Math.min(this.maxBytes, grown);
    if (requestBytes >= (this.#suspicion?.bytes ?? 0)) this.#suspicion = undefined;
  }
}
