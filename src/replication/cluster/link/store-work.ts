/** The copies of one call of `store`, on their way through a link. */

import type { CopyAnswer } from '../../send-queue/index.js';
import {
  COPY_BYTES,
  type CopyRun,
  dataOf,
  firstOfRuns,
  type RunRequest,
  restOfRuns,
  textOf,
} from '../../send-queue/internal.js';
import type { TopicId } from '../store.js';
import type { LifeCopy } from '../wire/index.js';
import {
  type Answer,
  type Failed,
  isRefusal,
  type LoadedJob,
  type Refusal,
  runOf,
  runWithPositions,
  type Stored,
  type StoreJob,
  type Tagging,
} from '../wire/index.js';
import { BACKLOG_BYTES } from './options.js';
import type { Flow, Slice, Work } from './work.js';

export interface Copied {
  readonly type: 'copied';
  /** For the first copies. The peer has not stored the later copies. */
  readonly answers: readonly CopyAnswer[];
  /** Set if the peer has confirmed all copies in `answers`, and has rejected the next copy. */
  readonly rejection: string | undefined;
  /** True if a slice was sent more than once. A request without a response may have stored its copies. */
  readonly wasRetried: boolean;
  readonly hasOvertaken: boolean;
}

export interface StoreEvents {
  /** Asked each time that a slice is sent. */
  tagging(): Tagging | undefined;
  /** The last slice is on its way, or will never be. It can be called again. */
  onSent(): void;
  /** The peer has answered `duplicate`, because it has this copy. */
  onDuplicate(lastCopy: string): void;
  /** The peer has stored the first copy of a life, and had this copy of another life. */
  onEarlierLife(copy: LifeCopy): void;
  onDone(result: Copied | Refusal | Failed): void;
}

export class StoreWork<Data> implements Work<Data> {
  readonly number: number;
  readonly hasCopies = true;
  isDone = false;
  bytes = 0;
  /** The copies that are not confirmed yet. The list ends before a rejected copy. */
  #runs: readonly CopyRun<Data>[];
  readonly #job: Omit<StoreJob, 'runs'>;
  readonly #isEarly: boolean;
  readonly #answers: CopyAnswer[] = [];
  #rejection: string | undefined;
  /** The slices that were sent, less the slices that were answered. */
  #unanswered = 0;

  constructor(
    readonly flow: Flow,
    { name, generation }: TopicId,
    { producer, runs, isEarly, deletedUpTo }: RunRequest<Data>,
    private readonly events: StoreEvents,
  ) {
    this.number = flow.jobCount++;
    this.#job = { kind: 'store', topic: name, generation, request: { producer }, deletedUpTo: textOf(deletedUpTo) };
    this.#isEarly = isEarly === true;
    this.#runs = runs;
    this.bytes = this.slice(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY).bytes;
  }

  slice(maxBytes: number, maxCopies: number): Slice<Data> {
    let count = 0;
    let bytes = 0;
    for (const { batches } of this.#runs) {
      for (const batch of batches) {
        const withNext = bytes + batch.bytes + COPY_BYTES;
        if (count > 0 && (withNext > maxBytes || count >= maxCopies)) return this.#sliceOf(count, bytes);
        bytes = withNext;
        count++;
      }
    }
    return this.#sliceOf(count, bytes);
  }

  load({ count, bytes }: Slice<Data>): LoadedJob<Data> {
    const runs = firstOfRuns(this.#runs, count);
    const batches: Data[] = [];
    for (const run of runs) for (const batch of run.batches) batches.push(dataOf(batch));
    this.#unanswered++;
    if (bytes >= this.bytes) this.events.onSent();
    const patience = bytes >= BACKLOG_BYTES ? true : 'briefly';
    const mayWait = this.#isEarly ? patience : undefined;
    const tagging = this.events.tagging();
    return {
      job: { ...this.#job, ...tagging, runs: runs.map(tagging === undefined ? runOf : runWithPositions), mayWait },
      batches,
    };
  }

  take(answer: Answer, slice: Slice<Data>): void {
    if (answer.type === 'stored') this.#takeStored(answer, slice);
    else if (isRefusal(answer)) this.#finish(answer);
  }

  fail(failure: Failed): void {
    this.#finish(failure);
  }

  #sliceOf(count: number, bytes: number): Slice<Data> {
    return { work: this, count, bytes, batchBytes: bytes - count * COPY_BYTES };
  }

  #takeStored({ answers, rejected, lastCopy, earlierLife, hasOvertaken }: Stored, slice: Slice<Data>): void {
    if (lastCopy !== undefined) this.events.onDuplicate(lastCopy);
    if (earlierLife !== undefined) this.events.onEarlierLife(earlierLife);
    const sent = firstOfRuns(this.#runs, slice.count);
    const start = this.#answers.length;
    const delivery = { wasRetried: --this.#unanswered > 0, hasOvertaken: hasOvertaken === true };
    for (const [i, answer] of answers.entries()) {
      for (let left = sent[i]?.batches.length ?? 0; left > 0; left--) this.#answers.push(answer);
    }
    const isConfirmed = answers.every((answer) => answer === 'stored' || answer === 'duplicate');
    if (!isConfirmed || (rejected === undefined && answers.length < sent.length)) {
      this.#finish({ type: 'copied', answers: this.#answers, rejection: undefined, ...delivery });
      return;
    }
    if (rejected !== undefined) {
      // The peer does not know the positions within a run, so the batches before the rejected batch need a run of their own.
      this.#runs = firstOfRuns(this.#runs, rejected.index);
      this.#rejection = rejected.reason;
    }
    this.#runs = restOfRuns(this.#runs, this.#answers.length - start);
    this.bytes -= slice.bytes;
    if (this.#runs.length > 0) return;
    this.flow.isSuspect = false;
    this.#finish({ type: 'copied', answers: this.#answers, rejection: this.#rejection, ...delivery });
  }

  #finish(result: Copied | Refusal | Failed): void {
    this.isDone = true;
    this.#runs = [];
    this.events.onSent();
    this.events.onDone(result);
  }
}
