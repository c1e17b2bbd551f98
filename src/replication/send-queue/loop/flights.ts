/** The requests of one segment that are in flight. Further requests fill a long link, but must not queue up before a slow link or store. */
import type { CopyAnswer } from '../receiver/messages.js';
import type { MemoryUser } from './memory.js';
import { type Moment, msBetween } from './moment.js';
import type { RequestKind } from './overtaking.js';
import { QUICK_MS } from './request-size.js';
import type { Distance, LoopParts } from './shared.js';

/** A request of this part of the largest size counts as large. */
const LARGE_PART = 3 / 4;
/** No process sends much faster. */
const FAST_BYTES_PER_MS = 1_000_000;

export interface Flight {
  readonly bytes: number;
  readonly kind: RequestKind;
  readonly start: Moment;
  /** True if another request was in flight at its start. */
  readonly isEarly: boolean;
  /** True while no other request has been in flight beside it. */
  isAlone: boolean;
}

export class Flights {
  /** The oldest first. */
  readonly #flights = new Set<Flight>();
  /** The sum of `#flights`. */
  #bytes = 0;
  /** The time of the last response. Infinite after a request that was not stored whole. */
  #lastMs: number | undefined;
  /** The requests from the first one that has overtaken another. Undefined while none is in flight. */
  #refused: { readonly kind: RequestKind; bytes: number } | undefined;

  constructor(
    private readonly loop: Pick<LoopParts<never, unknown>, 'settings' | 'overtaking'> & {
      readonly destination: Distance;
    },
    private readonly size: { readonly bytes: number },
  ) {}

  get bytes(): number {
    return this.#bytes;
  }

  get count(): number {
    return this.#flights.size;
  }

  hasRoom({ heldBytes, hasBacklog }: Pick<MemoryUser, 'heldBytes' | 'hasBacklog'>, nowMs: number): boolean {
    const [oldest] = this.#flights;
    if (oldest === undefined) return true;
    const kind = this.#kindOf(heldBytes - this.#bytes);
    const { settings, overtaking, destination } = this.loop;
    if (this.count >= settings.maxRequestsInFlight || !overtaking.allows(kind, nowMs)) return false;
    const { windowBytes, roundTripMs = 0 } = destination;
    const responseMs = Math.max(this.#lastMs ?? 0, msBetween(oldest.start, this.#momentAt(nowMs)));
    const workMs = Math.max(0, responseMs - roundTripMs);
    // A further request would wait for as long again, and both together would no longer be quick.
    if (2 * workMs > QUICK_MS) return false;
    // The next read of a backlog fills a small request.
    if (kind === 'small')
      return !hasBacklog && this.#lastMs !== undefined && allowsOverlap(this.count, workMs, roundTripMs);
    // One request travels while the destination stores another. More are useful only to fill the way between them.
    const wayBytes = this.size.bytes + roundTripMs * FAST_BYTES_PER_MS;
    return this.#bytes <= Math.max(this.size.bytes, Math.min(wayBytes, windowBytes));
  }

  /** The kind is the one that `hasRoom` has assumed. With large batches, even a full request can be much smaller than its limit. */
  start(bytes: number, { heldBytes }: Pick<MemoryUser, 'heldBytes'>, nowMs: number): Flight {
    const flight = {
      bytes,
      kind: this.#kindOf(Math.max(bytes, heldBytes - this.#bytes)),
      start: this.#momentAt(nowMs),
      isEarly: this.count > 0,
      isAlone: this.count === 0,
    };
    for (const other of this.#flights) other.isAlone = false;
    this.#flights.add(flight);
    this.#bytes += bytes;
    return flight;
  }

  end(flight: Flight, result: 'failed' | CopyAnswer, nowMs: number): void {
    const { overtaking } = this.loop;
    const { kind, bytes, start, isEarly, isAlone } = flight;
    this.#flights.delete(flight);
    this.#bytes -= bytes;
    this.#lastMs = result === 'stored' ? msBetween(start, this.#momentAt(nowMs)) : Number.POSITIVE_INFINITY;
    if (result === 'stored') overtaking.takeConfirmed(bytes);
    // A store without locks can fail one of two requests that meet.
    if (result === 'failed' && !isAlone) overtaking.takeRefused(kind, bytes, nowMs);
    if (result === 'gap' && isEarly) {
      this.#refused ??= { kind, bytes: 0 };
      this.#refused.bytes += bytes;
      overtaking.takeRefused(this.#refused.kind, this.#refused.bytes, nowMs);
    }
    if (this.count === 0) this.#refused = undefined;
  }

  /** The destination has let the request wait. That costs it a further transaction, so it counts like a refusal. */
  takeOvertaking({ kind, bytes }: Flight, nowMs: number): void {
    this.loop.overtaking.takeRefused(kind, bytes, nowMs);
  }

  #momentAt(tickMs: number): Moment {
    return { tickMs, fineMs: this.loop.destination.fineMs };
  }

  #kindOf(bytes: number): RequestKind {
    return bytes >= this.size.bytes * LARGE_PART ? 'large' : 'small';
  }
}

/**
 * A small request saves its copies the wait for a response, but costs the destination a transaction. So small requests overlap only while
 * their transactions fit into one round trip. Otherwise the copies wait here, where they are joined.
 */
function allowsOverlap(inFlight: number, workMs: number, roundTripMs: number): boolean {
  return inFlight * workMs < roundTripMs;
}
