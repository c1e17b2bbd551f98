/** Remembers what this process has got from each sender. */
import type { IncomingRefusal, IncomingStatus } from '../receiver-status.js';
import { type Answer, type Job, type ProbeJob, shortened } from '../wire/index.js';
import { newCopiesOf, reasonOfRefusal } from './outcome.js';
import { Twins } from './twins.js';

const MAX_SENDERS = 1_000;
/** A restart takes less time. */
const ABSENCE_MS = 5 * 60_000;

export class Incoming {
  readonly twins = new Twins();
  #lastHeardAtMs: number | undefined;
  #storedCopies = 0;
  #lastStoredAtMs: number | undefined;
  #refusals = 0;
  #lastRefusal: IncomingRefusal | undefined;
  #joins: { readonly last: string; readonly earlier: string | undefined } | undefined;

  constructor(readonly sender: string) {}

  /** Call it before `takeRequest`. `sinceMs` is the start of this receiver. */
  isReturn({ firstAfter }: ProbeJob, nowMs: number, sinceMs: number): boolean {
    return firstAfter === 'join' || (firstAfter === 'start' && nowMs - (this.#lastHeardAtMs ?? sinceMs) >= ABSENCE_MS);
  }

  takeRequest(nowMs: number): void {
    this.#lastHeardAtMs = nowMs;
  }

  /** Takes the join that a probe names, and returns the join that was named before it. */
  takeJoin(id: string): string | undefined {
    if (id !== this.#joins?.last) this.#joins = { last: id, earlier: this.#joins?.last };
    return this.#joins.earlier;
  }

  takeAnswer(job: Job, answer: Answer, nowMs: number): void {
    const copies = newCopiesOf(job, answer);
    this.#storedCopies += copies;
    if (copies > 0) this.#lastStoredAtMs = nowMs;
    const reason = reasonOfRefusal(job, answer);
    if (reason === undefined) return;
    // The job of a refusal can be malformed.
    const topic = 'topic' in job && typeof job.topic === 'string' ? shortened(job.topic) : undefined;
    this.takeRefusal({ atMs: nowMs, topic, reason });
  }

  takeRefusal(refusal: IncomingRefusal): void {
    this.#refusals++;
    this.#lastRefusal = refusal;
  }

  status(nowMs: number): IncomingStatus {
    const lastHeardAtMs = this.#lastHeardAtMs;
    return {
      sender: this.sender,
      lastHeardAtMs,
      silentMs: lastHeardAtMs === undefined ? undefined : Math.max(0, nowMs - lastHeardAtMs),
      storedCopies: this.#storedCopies,
      lastStoredAtMs: this.#lastStoredAtMs,
      refusals: this.#refusals,
      lastRefusal: this.#lastRefusal && { ...this.#lastRefusal },
      hasTwoStores: this.twins.areFound(nowMs),
    };
  }
}

export class IncomingBySender {
  /** The sender of the last request is the last element. */
  readonly #senders = new Map<string, Incoming>();

  of(sender: string): Incoming {
    const incoming = this.#senders.get(sender) ?? new Incoming(sender);
    this.#senders.delete(sender);
    this.#senders.set(sender, incoming);
    const [oldest = sender] = this.#senders.keys();
    if (this.#senders.size > MAX_SENDERS) this.#senders.delete(oldest);
    return incoming;
  }

  status(nowMs: number): IncomingStatus[] {
    const all = Array.from(this.#senders.values(), (incoming) => incoming.status(nowMs));
    return all.sort((a, b) => (a.sender < b.sender ? -1 : 1));
  }
}
