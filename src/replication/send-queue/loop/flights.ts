/** The requests of one segment that are in flight. Further requests fill a long link, but must not queue up before a slow link or store. */
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { CopyAnswer } from '../receiver/messages.js';
import { Crowding } from './crowding.js';
import type { MemoryUser } from './memory.js';
import type { RequestKind } from './overtaking.js';
import type { Distance, LoopParts } from './shared.js';

/** A response within this time is far from any usual timeout. */
const QUICK_MS = 500;
const SLOW_MS = 1_000;
/** A request of this part of the largest size counts as large. */
export const LARGE_PART = 3 / 4;
/** One large request, and a small one beside it. */
const LEAST_WIDTH = 1.25;
/** No process sends much faster. */
const FAST_BYTES_PER_MS = 1_000_000;

export interface Flight {
  readonly bytes: number;
  readonly kind: RequestKind;
  readonly startMs: number;
  /** The requests that were in flight at its start. */
  readonly before: number;
  /** True while no other request has been in flight beside it. */
  isAlone: boolean;
}

export class Flights {
  /** The oldest first. */
  readonly #flights = new Set<Flight>();
  #bytes = 0;
  /** The bytes that may be in flight, in units of the largest request. */
  #width: number;
  /** False after a request that was slow, or was not stored whole. */
  #isInTime = true;
  readonly #crowding: Crowding;
  /** The requests from the first one that has overtaken another, until none is in flight. */
  #refused: { readonly kind: RequestKind; bytes: number } | undefined;

  constructor(
    private readonly loop: Pick<LoopParts<never, unknown>, 'settings' | 'overtaking'> & {
      readonly destination: Distance;
    },
    private readonly size: { readonly bytes: number },
  ) {
    this.#crowding = new Crowding(loop.destination);
    this.#width = Math.max(LEAST_WIDTH, (loop.destination.quickBytes ?? 0) / loop.settings.maxRequestBytes);
  }

  get bytes(): number {
    return this.#bytes;
  }

  get count(): number {
    return this.#flights.size;
  }

  hasRoom({ heldBytes, hasBacklog }: Pick<MemoryUser, 'heldBytes' | 'hasBacklog'>, nowMs: number): boolean {
    const [oldest] = this.#flights;
    if (oldest === undefined) return true;
    if (!this.#isInTime || nowMs - oldest.startMs > SLOW_MS) return false;
    const nextBytes = Math.min(this.size.bytes, heldBytes - this.#bytes);
    const kind = this.#kindOf(nextBytes);
    const { settings, overtaking, destination } = this.loop;
    if (this.count >= settings.maxRequestsInFlight || !overtaking.allows(kind, nowMs)) return false;
    // The next read of a backlog fills a small request.
    if (kind === 'small' && (hasBacklog || !this.#crowding.allowsOverlap(this.count, oldest.startMs, nowMs)))
      return false;
    // One request travels while the destination stores another. More are useful only to fill the way between them.
    const usefulBytes = 2 * this.size.bytes + (destination.roundTripMs ?? Number.POSITIVE_INFINITY) * FAST_BYTES_PER_MS;
    return this.#bytes + nextBytes <= Math.min(usefulBytes, this.#width * this.size.bytes);
  }

  /** The kind is the one that `hasRoom` has assumed. With large batches, even a full request can be much smaller than its limit. */
  start(bytes: number, { heldBytes }: Pick<MemoryUser, 'heldBytes'>, nowMs: number): Flight {
    const flight = {
      bytes,
      kind: this.#kindOf(Math.max(bytes, heldBytes - this.#bytes)),
      startMs: nowMs,
      before: this.count,
      isAlone: this.count === 0,
    };
    for (const other of this.#flights) other.isAlone = false;
    this.#flights.add(flight);
    this.#bytes += bytes;
    return flight;
  }

  end(flight: Flight, result: 'failed' | CopyAnswer, nowMs: number): void {
    this.#flights.delete(flight);
    this.#bytes -= flight.bytes;
    if (result === 'stored') this.#takeConfirmed(flight, nowMs);
    else this.#isInTime = false;
    if (result === 'failed') this.#takeFailure(flight, nowMs);
    if (result === 'gap' && flight.before > 0) this.#takeOvertaking(flight, nowMs);
    if (this.count === 0) this.#refused = undefined;
  }

  #takeConfirmed({ bytes, kind, startMs, before }: Flight, nowMs: number): void {
    this.loop.overtaking.takeConfirmed(bytes);
    const elapsedMs = nowMs - startMs;
    this.#crowding.takeResponse(elapsedMs, kind === 'small' ? before : 0, nowMs);
    this.#isInTime = elapsedMs <= SLOW_MS;
    if (!this.#isInTime) this.#width = Math.max(LEAST_WIDTH, this.#width / 2);
    if (elapsedMs > QUICK_MS || this.size.bytes === 0) return;
    // The link has carried this request in that time, so it carries a few times as much within a quick time.
    const growth = elapsedMs <= TICK_MS ? 3 : 1;
    const usedWidth = (this.#bytes + bytes) / this.size.bytes;
    if (usedWidth + 1 >= this.#width) this.#width += (growth * bytes) / this.size.bytes;
  }

  /** A store without locks can fail one of two requests that meet. */
  #takeFailure({ kind, bytes, isAlone }: Flight, nowMs: number): void {
    this.#width = LEAST_WIDTH;
    if (!isAlone) this.loop.overtaking.takeRefused(kind, bytes, nowMs);
  }

  #takeOvertaking({ kind, bytes }: Flight, nowMs: number): void {
    this.#refused ??= { kind, bytes: 0 };
    this.#refused.bytes += bytes;
    this.loop.overtaking.takeRefused(this.#refused.kind, this.#refused.bytes, nowMs);
    this.#width = LEAST_WIDTH;
  }

  #kindOf(bytes: number): RequestKind {
    return bytes >= this.size.bytes * LARGE_PART ? 'large' : 'small';
  }
}
