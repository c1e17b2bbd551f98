/** The size of the next request. It grows while that costs no time, because a quiet topic's message waits for the requests before it. */
import { LARGE_PART } from '../../send-queue/internal.js';
import { Delays, fittingBytes, MAX_DELAY_MS } from './delays.js';

const FIRST_BYTES = 16 * 1024;
const LEAST_BYTES = 2 * 1024;
const CAREFUL_GROWTH = 1.125;

export interface SizedRequest {
  readonly bytes: number;
  /** The limits at the time of the request. Several requests are in flight, and their effects must not multiply. */
  readonly limit: number;
  readonly quickBytes: number;
  /** The bytes of the requests that were in flight at its start. */
  readonly bytesBefore: number;
  /** True if the limit has kept something out of the request. */
  readonly isFull: boolean;
}

export class RequestLimit {
  /** What the speed of the link allows. */
  #quickBytes = FIRST_BYTES;
  /** What the failures allow, such as those of a proxy with a limit. */
  #safeBytes: number;
  /** For each failed request, that limit before its failure. */
  readonly #safeBytesBefore = new WeakMap<SizedRequest, number>();
  readonly #delays = new Delays();

  constructor(private readonly maxBytes: number) {
    this.#safeBytes = maxBytes;
  }

  get bytes(): number {
    return Math.min(this.#quickBytes, this.#safeBytes);
  }

  /** It can exceed the largest request. More requests are then in flight. */
  get quickBytes(): number {
    return this.#quickBytes;
  }

  /** `waitedMs` is the part of `totalMs` in which the request has waited for other transactions of the peer, or for a slow topic. */
  takeResponse(
    { bytes, limit, quickBytes, bytesBefore, isFull }: SizedRequest,
    totalMs: number,
    waitedMs: number,
  ): void {
    // Smaller requests would need even more transactions. So that wait only keeps further large requests back.
    const elapsedMs = quickBytes > this.maxBytes ? totalMs : Math.max(0, totalMs - waitedMs);
    // A small request can pass the others, so its speed says nothing about theirs.
    const isLarge = isFull || bytes >= limit * LARGE_PART;
    // If it is slow, that has another reason than its size.
    if (!isLarge && bytes < FIRST_BYTES) return;
    const loadBytes = bytesBefore + bytes;
    const response = { ms: elapsedMs, loadBytes, bytes: Math.min(loadBytes, quickBytes) };
    const delayMs = this.#delays.take(response, isFull && limit <= LEAST_BYTES);
    if (delayMs > MAX_DELAY_MS) {
      const fitting = Math.max(LEAST_BYTES, limit / 4, fittingBytes(response.bytes, delayMs), this.#delays.provenBytes);
      this.#quickBytes = Math.min(this.#quickBytes, fitting);
    } else if (isLarge && (limit >= quickBytes || loadBytes >= quickBytes)) {
      this.#quickBytes = Math.max(this.#quickBytes, quickBytes * growthAt(elapsedMs, delayMs));
    }
    if (isFull && delayMs <= MAX_DELAY_MS) {
      // A request from before a failure must not undo the effect of that failure.
      if (limit > this.#safeBytes) return;
      this.#safeBytes = Math.min(this.maxBytes, Math.max(this.#safeBytes, limit * CAREFUL_GROWTH));
    }
  }

  /** Takes the response to a request that has seemed to hang. It has reached the peer, so its size was no obstacle. */
  takeLateResponse(request: SizedRequest): void {
    this.#safeBytes = Math.max(this.#safeBytes, this.#safeBytesBefore.get(request) ?? 0);
  }

  /** Takes a request that has failed although the peer works. */
  takeFailure(request: SizedRequest): void {
    const { bytes, limit } = request;
    if (bytes <= limit / 2) return;
    this.#safeBytesBefore.set(request, this.#safeBytes);
    this.#safeBytes = Math.min(this.#safeBytes, Math.max(LEAST_BYTES, Math.min(bytes, limit) / 2));
  }
}

/** The delay grows with the bytes in flight, so the factor leaves it below its limit. The first request has no delay by definition. */
function growthAt(elapsedMs: number, delayMs: number): number {
  if (delayMs >= MAX_DELAY_MS * 0.8) return 1;
  if (delayMs >= MAX_DELAY_MS / 4) return CAREFUL_GROWTH;
  return delayMs < MAX_DELAY_MS / 10 && elapsedMs < MAX_DELAY_MS / 2 ? 4 : 2;
}
