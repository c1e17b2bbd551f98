/** The size of a segment's next request. After an outage, a full request can be too slow for the timeout of the host, each time. */

/** A request that is answered within this time is far from any usual timeout. */
const QUICK_MS = 1_000;
/** Each slow request comes this much closer to the timeout, so about one in seven fails on a link that is too slow. */
const CAREFUL_GROWTH = 1.125;

export class RequestSize {
  #bytes: number;

  constructor(private readonly maxBytes: number) {
    this.#bytes = maxBytes;
  }

  /** A request always has one copy, even if that copy is larger. */
  get bytes(): number {
    return this.#bytes;
  }

  takeFailure(requestBytes: number): void {
    this.#bytes = Math.min(this.#bytes, requestBytes / 2);
  }

  takeResponse(requestBytes: number, elapsedMs: number): void {
    const grown = Math.max(this.#bytes, requestBytes) * (elapsedMs <= QUICK_MS ? 2 : CAREFUL_GROWTH);
    this.#bytes = Math.min(this.maxBytes, grown);
  }
}
