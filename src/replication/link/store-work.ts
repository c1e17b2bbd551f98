/** The copies of one call of `store`, on their way through a link. */
import { checkInteger } from '../../modules/errors.js';
import type { CopyAnswer, CopyRequest, RequestedCopy } from '../../modules/send-queue/index.js';
import type { TopicId } from '../store.js';
import {
  type Answer,
  type Failed,
  isRefusal,
  type LoadedJob,
  type Refusal,
  type Run,
  runsOf,
  type Stored,
} from '../wire/index.js';
import type { Flow, Slice, Work } from './work.js';

/** The size that a copy counts for its offer, as in the loop. */
const COPY_BYTES = 256;

export interface Copied {
  readonly type: 'copied';
  /** For the first copies. The peer has not stored the later copies. */
  readonly answers: readonly CopyAnswer[];
  /** Set if the peer has confirmed all copies in `answers`, and has rejected the next copy. */
  readonly rejection: string | undefined;
}

export class StoreWork<Data> implements Work<Data> {
  readonly hasCopies = true;
  isDone = false;
  bytes = 0;
  /** The copies that are not confirmed yet begin at `#answers.length`. The list ends before a rejected copy. */
  #copies: readonly RequestedCopy<Data>[];
  readonly #request: Omit<CopyRequest<Data>, 'copies'>;
  readonly #sizes: readonly number[];
  readonly #answers: CopyAnswer[] = [];
  /** The runs of the slice that was sent last. */
  #runs: readonly Run[] = [];
  #rejection: string | undefined;

  constructor(
    readonly flow: Flow,
    private readonly topic: TopicId,
    { copies, ...request }: CopyRequest<Data>,
    sizeOf: (data: Data) => number,
    private readonly onDone: (result: Copied | Refusal | Failed) => void,
  ) {
    this.#copies = copies;
    this.#request = request;
    this.#sizes = copies.map(({ data }) => checkInteger('the result of sizeOf', Math.ceil(sizeOf(data))));
    for (const size of this.#sizes) this.bytes += size + COPY_BYTES;
  }

  slice(maxBytes: number, maxCopies: number): Slice<Data> {
    let count = 0;
    let bytes = 0;
    for (let i = this.#answers.length; i < this.#copies.length; i++) {
      const withNext = bytes + (this.#sizes[i] as number) + COPY_BYTES;
      if (count > 0 && (withNext > maxBytes || count >= maxCopies)) break;
      bytes = withNext;
      count++;
    }
    return { work: this, count, bytes, batchBytes: bytes - count * COPY_BYTES };
  }

  load({ count }: Slice<Data>): LoadedJob<Data> {
    const copies = this.#copies.slice(this.#answers.length, this.#answers.length + count);
    const { name, generation } = this.topic;
    this.#runs = runsOf(copies);
    return {
      job: { kind: 'store', topic: name, generation, request: this.#request, runs: this.#runs },
      batches: copies.map(({ data }) => data),
    };
  }

  take(answer: Answer, slice: Slice<Data>): void {
    if (answer.type === 'stored') this.#takeStored(answer, slice);
    else if (isRefusal(answer)) this.#finish(answer);
  }

  fail(failure: Failed): void {
    this.#finish(failure);
  }

  #takeStored({ answers, rejected }: Stored, slice: Slice<Data>): void {
    const start = this.#answers.length;
    for (const [i, answer] of answers.entries()) {
      for (let left = this.#runs[i]?.count ?? 1; left > 0; left--) this.#answers.push(answer);
    }
    const isConfirmed = answers.every((answer) => answer === 'stored' || answer === 'duplicate');
    if (!isConfirmed || (rejected === undefined && answers.length < this.#runs.length)) {
      this.#finish({ type: 'copied', answers: this.#answers, rejection: undefined });
      return;
    }
    if (rejected !== undefined) {
      // The peer does not know the positions within a run, so the batches before the rejected batch need a run of their own.
      this.#copies = this.#copies.slice(0, start + rejected.index);
      this.#rejection = rejected.reason;
    }
    this.bytes -= slice.bytes;
    if (this.#answers.length < this.#copies.length) return;
    this.flow.isSuspect = false;
    this.#finish({ type: 'copied', answers: this.#answers, rejection: this.#rejection });
  }

  #finish(result: Copied | Refusal | Failed): void {
    this.isDone = true;
    this.#copies = [];
    this.onDone(result);
  }
}
