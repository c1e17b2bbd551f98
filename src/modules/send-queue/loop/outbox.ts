/** Plans the copies of a queue for one view of the destination, and packs them into requests. */
import { formatOffer } from '../../dedup-keys/index.js';
import { IsthmusError, isRecord, refuseArgument, show } from '../../errors.js';
import type { MessageHashes } from '../../re-batcher/index.js';
import type { SendQueue } from '../queue.js';
import { MAX_COPIES } from '../receiver/checks.js';
import type { CopyAnswer, SegmentResponse } from '../receiver/messages.js';
import type { CopyToSend } from '../types.js';
import type { Debt } from './debt.js';
import type { Parts } from './parts.js';
import type { CopyRun, RunBatch } from './runs.js';
import { COPY_BYTES } from './settings.js';
import type { Target } from './view.js';

const ANSWERS: readonly unknown[] = ['stored', 'duplicate', 'sealed', 'gap', 'partial'];

/** The queue of a loop keeps each batch with its size. */
export type LoopQueue<Data, Message extends MessageHashes> = SendQueue<RunBatch<Data>, Message>;

/** A part, or a verbatim copy with the batches that follow it. */
export interface Outgoing<Data, Message> {
  readonly copy: CopyToSend<RunBatch<Data>, Message>;
  readonly target: Target;
  readonly batches: RunBatch<Data>[];
}

export interface OutgoingRequest<Data, Message> {
  readonly runs: readonly Outgoing<Data, Message>[];
  /** The number of copies in all runs. */
  readonly count: number;
  /** It includes `COPY_BYTES` for each copy. */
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
    private readonly queue: LoopQueue<Data, Message>,
    private readonly parts: Parts<Data, Message>,
    private readonly debt: Debt,
    targets: readonly Target[],
  ) {
    queue.start(targets);
    this.#targets = new Map(targets.map((target) => [target.segmentId, target]));
  }

  /** Returns all copies that wait, up to the limit of a request. Planning also passes the batches that need no copy. */
  nextRequest(maxBytes: number): OutgoingRequest<Data, Message> | undefined {
    const runs: Outgoing<Data, Message>[] = [];
    let count = 0;
    let bytes = 0;
    function takeIfFits(batch: RunBatch<Data>): boolean {
      const withBatch = bytes + batch.bytes + COPY_BYTES;
      if ((withBatch > maxBytes && count > 0) || count === MAX_COPIES) return false;
      bytes = withBatch;
      count++;
      return true;
    }

    for (;;) {
      if (this.#planned.length === 0) this.#planBatch();
      const next = this.#planned[0];
      if (next === undefined || !takeIfFits(firstOf(next))) return count === 0 ? undefined : { runs, count, bytes };
      runs.push(next);
      this.#planned.shift();
      if (next.copy.kind !== 'verbatim') continue;
      this.queue.extend(next.copy, ({ data }) => {
        const fits = takeIfFits(data);
        if (fits) next.batches.push(data);
        return fits;
      });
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
    for (const outgoing of this.#planned) {
      const { copy } = outgoing;
      if (copy.kind === 'verbatim') return;
      cost.bytes += firstOf(outgoing).bytes;
      cost.messages += copy.messages.length;
    }
    if (cost.messages > 0) this.debt.pay(cost);
  }

  #outgoing(copy: CopyToSend<RunBatch<Data>, Message>): Outgoing<Data, Message> {
    const target = this.#targets.get(copy.segmentId) as Target;
    if (copy.kind === 'verbatim') return { copy, target, batches: [copy.data] };
    const { data, bytes } = this.parts.encode(copy.messages);
    return { copy, target, batches: [{ position: copy.offer.position, data, bytes }] };
  }
}

export function copyRunOf<Data, Message>({ copy, target, batches }: Outgoing<Data, Message>): CopyRun<Data> {
  return { segmentId: target.segmentId, createdAtMs: target.createdAtMs, offer: formatOffer(copy.offer), batches };
}

/** Returns the answers for each run. Throws unless the response has exactly one answer for each copy. */
export function answersTo<Data, Message>(
  request: OutgoingRequest<Data, Message>,
  response: readonly SegmentResponse[],
): CopyAnswer[][] {
  if (!Array.isArray(response) || !response.every((one) => isRecord(one) && Array.isArray(one.answers))) {
    refuseArgument('the response', response, 'a list with the `response` of admitCopies for each segment');
  }
  // The check of an ancestor has no answers, and the id of the segment that it precedes.
  const answered: readonly SegmentResponse[] = response.filter(({ answers }) => answers.length > 0);
  const bySegment = new Map(answered.map(({ segmentId, answers }) => [segmentId, { answers, taken: 0 }]));
  const byRun = request.runs.map(({ target, batches }) => {
    const ofSegment = bySegment.get(target.segmentId);
    if (ofSegment === undefined) return [];
    ofSegment.taken += batches.length;
    return ofSegment.answers.slice(ofSegment.taken - batches.length, ofSegment.taken);
  });
  const count = answered.reduce((sum, one) => sum + one.answers.length, 0);
  const isComplete = (answers: readonly CopyAnswer[], i: number): boolean =>
    answers.length === request.runs[i]?.batches.length && answers.every((answer) => ANSWERS.includes(answer));
  if (count === request.count && byRun.every(isComplete)) return byRun;
  const rule = `must have one answer of admitCopies for each of the ${request.count} copies`;
  throw new IsthmusError('invalidArgument', `the response is ${show(response)}: ${rule}`);
}

function firstOf<Data, Message>({ batches }: Outgoing<Data, Message>): RunBatch<Data> {
  return batches[0] as RunBatch<Data>;
}
