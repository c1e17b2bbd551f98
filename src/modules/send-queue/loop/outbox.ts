/** Plans the copies of a queue for one view of the destination, and packs them into requests. */
import { formatOffer } from '../../dedup-keys/index.js';
import { IsthmusError, isRecord, refuseArgument, show } from '../../errors.js';
import type { MessageHashes } from '../../re-batcher/index.js';
import type { SendQueue } from '../queue.js';
import { MAX_COPIES } from '../receiver/checks.js';
import type { CopyAnswer, RequestedCopy, SegmentResponse } from '../receiver/messages.js';
import type { CopyToSend } from '../types.js';
import type { Debt } from './debt.js';
import type { Parts } from './parts.js';
import { sizeOf } from './reads.js';
import { COPY_BYTES } from './settings.js';
import type { Shared } from './shared.js';
import type { Target } from './view.js';

const ANSWERS: readonly unknown[] = ['stored', 'duplicate', 'sealed', 'gap', 'partial'];

export interface Outgoing<Data, Message> {
  readonly copy: CopyToSend<Data, Message>;
  readonly target: Target;
  readonly data: Data;
  readonly bytes: number;
}

/** The error of a view or a batch that could not be planned. */
export interface Blockage {
  readonly cause: unknown;
  readonly of: 'view' | 'batch';
}

export class Outbox<Data, Message extends MessageHashes> {
  /** Later batches must wait for the batch that could not be planned. */
  blockage: Blockage | undefined;
  readonly #targets: ReadonlyMap<number, Target>;
  /** The copies that did not fit into the last request. */
  readonly #planned: Outgoing<Data, Message>[] = [];

  /** Starts the queue again. Throws if the view does not suit it. */
  constructor(
    private readonly shared: Shared<Data, Message>,
    private readonly queue: SendQueue<Data, Message>,
    private readonly parts: Parts<Data, Message>,
    private readonly debt: Debt,
    targets: readonly Target[],
  ) {
    queue.start(targets);
    this.#targets = new Map(targets.map((target) => [target.segmentId, target]));
  }

  /** Returns all copies that wait, up to the limit of a request. Planning also passes the batches that need no copy. */
  nextRequest(maxBytes: number): Outgoing<Data, Message>[] {
    const request: Outgoing<Data, Message>[] = [];
    let bytes = 0;
    for (;;) {
      if (this.#planned.length === 0) this.#planBatch();
      const next = this.#planned[0];
      if (next === undefined) return request;
      bytes += next.bytes + COPY_BYTES;
      if ((bytes > maxBytes && request.length > 0) || request.length === MAX_COPIES) return request;
      request.push(next);
      this.#planned.shift();
    }
  }

  #planBatch(): void {
    if (this.blockage !== undefined || this.debt.isOpen) return;
    try {
      this.#planned.push(...this.queue.take(1).map((copy) => this.#outgoing(copy)));
    } catch (cause) {
      this.blockage = { cause, of: 'batch' };
    }
    const cost = { bytes: 0, messages: 0 };
    for (const { copy, bytes } of this.#planned) {
      if (copy.kind === 'verbatim') return;
      cost.bytes += bytes;
      cost.messages += copy.messages.length;
    }
    if (cost.messages > 0) this.debt.pay(cost);
  }

  #outgoing(copy: CopyToSend<Data, Message>): Outgoing<Data, Message> {
    const target = this.#targets.get(copy.segmentId) as Target;
    if (copy.kind === 'part') return { copy, target, ...this.parts.encode(copy.messages) };
    return { copy, target, data: copy.data, bytes: sizeOf(this.shared.format, copy.data) };
  }
}

export function requestedCopy<Data, Message>({ copy, target, data }: Outgoing<Data, Message>): RequestedCopy<Data> {
  const offer = formatOffer(copy.offer);
  return { segmentId: target.segmentId, createdAtMs: target.createdAtMs, offer, data };
}

/** Returns the answers in the order of the request. Throws unless the response has exactly one for each copy. */
export function answersTo<Data, Message>(
  request: readonly Outgoing<Data, Message>[],
  response: readonly SegmentResponse[],
): CopyAnswer[] {
  if (!Array.isArray(response) || !response.every((one) => isRecord(one) && Array.isArray(one.answers))) {
    refuseArgument('the response', response, 'a list with the `response` of admitCopies for each segment');
  }
  // The check of an ancestor has no answers, and the id of the segment that it precedes.
  const answered = response.filter(({ answers }) => answers.length > 0);
  const left = new Map(answered.map(({ segmentId, answers }) => [segmentId, answers.values()]));
  const answers = request.map(({ target }) => left.get(target.segmentId)?.next().value);
  const count = response.reduce((sum, one) => sum + one.answers.length, 0);
  if (count === request.length && answers.every((answer) => ANSWERS.includes(answer))) return answers as CopyAnswer[];
  const rule = `must have one answer of admitCopies for each of the ${request.length} copies`;
  throw new IsthmusError('invalidArgument', `the response is ${show(response)}: ${rule}`);
}
