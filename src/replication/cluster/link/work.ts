/** A job that waits in a link. A large job travels in slices, one after the other. */
import type { Answer, Failed, Job, LoadedJob } from '../wire/index.js';
import type { SlowSize } from './slow-size.js';

/** What the link remembers of one topic between its jobs. */
export class Flow {
  /** The point in the fair queue's count of bytes up to which this topic has had its share. */
  servedUpTo = Number.NEGATIVE_INFINITY;
  /** True after a request with only this topic has failed. Its copies then travel alone until they are confirmed. */
  isSuspect = false;
  /** The requests in a row that have hung. Each doubles the patience, because a large batch can simply be slow. */
  hangs = 0;
  /** Set while the topic is slow on the peer. */
  slowSize: SlowSize | undefined;
  jobCount = 0;

  /** `question` is a job for the topic that costs the peer little. Only the flow of a loop has one. */
  constructor(readonly question?: Job) {}
}

/** The next part of a job. It holds no batch, so that a withdrawn job frees its batches at once. */
export interface Slice<Data> {
  readonly work: Work<Data>;
  /** The number of copies. */
  readonly count: number;
  readonly bytes: number;
  /** The bytes without the header. */
  readonly batchBytes: number;
}

export interface Work<Data> {
  readonly flow: Flow;
  /** It rises with each job of the flow. */
  readonly number: number;
  readonly isDone: boolean;
  /** The size of all that is left. */
  readonly bytes: number;
  readonly hasCopies: boolean;
  /** The next slice within these limits, or the smallest slice if none fits. */
  slice(maxBytes: number, maxCopies: number): Slice<Data>;
  load(slice: Slice<Data>): LoadedJob<Data>;
  /** Takes the answer to a slice. The job is then done, or has further slices. */
  take(answer: Answer, slice: Slice<Data>): void;
  fail(failure: Failed): void;
}

/** Stands for the answer to a job, and for its commas. */
const ANSWER_BYTES = 128;

/** A job without batches. `parseResponse` ensures that its answer suits its kind, which `Result` names. */
export class SmallWork<Data, Result> implements Work<Data> {
  readonly number: number;
  readonly bytes: number;
  readonly hasCopies: boolean = false;
  isDone = false;

  constructor(
    readonly flow: Flow,
    readonly job: Job,
    private readonly onDone: (answer: Result) => void,
  ) {
    this.number = flow.jobCount++;
    this.bytes = JSON.stringify(job).length + ANSWER_BYTES;
  }

  slice(): Slice<Data> {
    return { work: this, count: 0, bytes: this.bytes, batchBytes: 0 };
  }

  load(): LoadedJob<Data> {
    return { job: this.job, batches: [] };
  }

  take(answer: Answer): void {
    this.isDone = true;
    this.onDone(answer as Result);
  }

  fail(failure: Failed): void {
    this.take(failure);
  }
}
