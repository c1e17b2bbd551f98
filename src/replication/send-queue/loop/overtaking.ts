/**
 * What is known about the order in which requests reach one destination. A request that overtakes an earlier one is refused, and so are
 * all requests after it.
 */

/** After a refusal, so many times the refused bytes must be confirmed before the next try. That keeps the waste at a few percent. */
const CONFIRMED_PER_REFUSED = 50;
/** A refusal also costs a new view. */
const VIEW_BYTES = 4 * 1024;
/** A link with little traffic gets another try after this time. */
const LONGEST_CAUTION_MS = 600_000;

/** Large requests are further apart on a link, so they can keep their order where small requests do not. */
export type RequestKind = 'small' | 'large';

interface Caution {
  bytes: number;
  untilMs: number;
}

export class Overtaking {
  readonly #cautions: Readonly<Record<RequestKind, Caution>> = {
    small: { bytes: 0, untilMs: 0 },
    large: { bytes: 0, untilMs: 0 },
  };

  /** True if such a request may start before the response to an earlier one. */
  allows(kind: RequestKind, nowMs: number): boolean {
    const isOver = ({ bytes, untilMs }: Caution): boolean => bytes <= 0 || nowMs >= untilMs;
    return isOver(this.#cautions.large) && isOver(this.#cautions[kind]);
  }

  takeConfirmed(bytes: number): void {
    for (const caution of Object.values(this.#cautions)) caution.bytes = Math.max(0, caution.bytes - bytes);
  }

  /** `kind` is that of the request that has overtaken another. `bytes` counts the later requests too. */
  takeRefused(kind: RequestKind, bytes: number, nowMs: number): void {
    const caution = this.#cautions[kind];
    caution.bytes = Math.max(caution.bytes, (bytes + VIEW_BYTES) * CONFIRMED_PER_REFUSED);
    caution.untilMs = nowMs + LONGEST_CAUTION_MS;
  }
}
