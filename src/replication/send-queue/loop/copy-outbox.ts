/** Plans the copies of a queue for one view of the destination, and packs them into requests. */
import { formatOffer, type Offer } from '../../../modules/dedup-keys/index.js';
import { IsthmusError, isRecord, refuseArgument, show } from '../../../modules/errors.js';
import { Fifo } from '../../../modules/fifo.js';
import type { MessageHashes } from '../../../modules/re-batcher/index.js';
import type { PlannedBatch, SendQueue, Slot } from '../queue.js';
import { MAX_COPIES } from '../receiver/checks.js';
import type { CopyAnswer, SegmentResponse } from '../receiver/messages.js';
import type { PartCopy } from '../types.js';
import type { BatchParts } from './batch-parts.js';
import type { Debt } from './debt.js';
import type { CopyRun, RunBatch } from './runs.js';
import { COPY_BYTES } from './settings.js';
import type { Target } from './view.js';

const ANSWERS: readonly unknown[] = ['stored', 'duplicate', 'sealed', 'gap', 'partial'];

/** The queue of a loop keeps each batch with its size. */
export type LoopQueue<Data, Message extends MessageHashes> = SendQueue<RunBatch<Data>, Message>;

/** Consecutive copies of one kind for one segment. */
export interface Outgoing<Data> {
  readonly kind: 'verbatim' | 'part';
  readonly target: Target;
  /** The offer of the first copy. */
  readonly offer: Offer;
  readonly batches: RunBatch<Data>[];
  /** The source batch of each copy. */
  readonly slots: Slot<RunBatch<Data>>[];
}

export interface OutgoingRequest<Data> {
  readonly runs: readonly Outgoing<Data>[];
  /** The number of copies in all runs. */
  readonly count: number;
  /** It includes `COPY_BYTES` for each copy. */
  readonly bytes: number;
}

/** A copy that has no place in a request yet. */
interface PlannedCopy<Data> extends Omit<Outgoing<Data>, 'batches' | 'slots'> {
  readonly batch: RunBatch<Data>;
  readonly slot: Slot<RunBatch<Data>>;
}

/** The error of a view or a batch that could not be planned. */
export interface Blockage {
  readonly cause: unknown;
  readonly of: 'view' | 'batch';
}

export class CopyOutbox<Data, Message extends MessageHashes> {
  /** Later batches must wait for the batch that could not be planned. */
  blockage: Blockage | undefined;
  readonly #targets: ReadonlyMap<number, Target>;
  /** The copies that did not fit into the last request. */
  readonly #planned = new Fifo<PlannedCopy<Data>>();

  /** Starts the queue again. Throws if the view does not suit it. */
  constructor(
    private readonly queue: LoopQueue<Data, Message>,
    private readonly parts: BatchParts<Data, Message>,
    private readonly debt: Debt,
    targets: readonly Target[],
  ) {
    queue.start(targets);
    this.#targets = new Map(targets.map((target) => [target.segmentId, target]));
  }

  /** Returns all copies that wait, up to the limit of a request. Planning also passes the batches that need no copy. */
  nextRequest(maxBytes: number): OutgoingRequest<Data> | undefined {
    const runs: Outgoing<Data>[] = [];
    const lastRuns = new Map<Target, Outgoing<Data>>();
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
      if (this.#planned.size === 0) this.#planBatch();
      const next = this.#planned.first;
      if (next === undefined || !takeIfFits(next.batch)) return count === 0 ? undefined : { runs, count, bytes };
      this.#planned.shift();
      const { kind, target, offer, batch, slot } = next;
      const last = lastRuns.get(target);
      if (kind === 'part' && last?.kind === 'part') {
        last.batches.push(batch);
        last.slots.push(slot);
        continue;
      }
      const run = { kind, target, offer, batches: [batch], slots: [slot] };
      runs.push(run);
      lastRuns.set(target, run);
      if (kind !== 'verbatim') continue;
      this.queue.extend(run.slots, target.segmentId, ({ data }) => {
        const fits = takeIfFits(data);
        if (fits) run.batches.push(data);
        return fits;
      });
    }
  }

  #planBatch(): void {
    this.parts.forget();
    if (this.blockage !== undefined || this.debt.isOpen) return;
    let planned: PlannedBatch<RunBatch<Data>, Message> | undefined;
    try {
      planned = this.queue.planNext();
    } catch (cause) {
      this.blockage = { cause, of: 'batch' };
    }
    if (planned === undefined) return;
    const cost = { bytes: 0, messages: 0 };
    for (const copy of planned.copies) {
      const { kind, segmentId, offer } = copy;
      const batch = kind === 'verbatim' ? copy.data : this.#partOf(copy);
      const target = this.#targets.get(segmentId) as Target;
      this.#planned.push({ kind, target, offer, batch, slot: planned.slot });
      if (kind === 'verbatim') continue;
      cost.bytes += batch.bytes;
      cost.messages += copy.messages.length;
    }
    if (cost.messages > 0) this.debt.pay(cost);
  }

  #partOf({ offer, messages }: PartCopy<Message>): RunBatch<Data> {
    const { data, bytes } = this.parts.encode(messages);
    return { position: offer.position, lowestHash: offer.lowestHash, data, bytes };
  }
}

export function copyRunOf<Data>({ offer, target, batches }: Outgoing<Data>): CopyRun<Data> {
  return { segmentId: target.segmentId, createdAtMs: target.createdAtMs, offer: formatOffer(offer), batches };
}

/** Returns the answers for each run. Throws unless the response has exactly one answer for each copy. */
export function answersTo<Data>(request: OutgoingRequest<Data>, response: readonly SegmentResponse[]): CopyAnswer[][] {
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
