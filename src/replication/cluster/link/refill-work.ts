/** A job `refill` in a link. It travels whole, so its sender chooses its size. */
import { copyIfList } from '../../send-queue/internal.js';
import type { Failed, LoadedJob, Refilled, RefillJob, Refusal } from '../wire/index.js';
import { Flow, type Slice, SmallWork } from './work.js';

export interface RefillLoad<Data> {
  readonly batches: readonly Data[];
  readonly batchBytes: number;
}

export type RefillAnswer = Refilled | Refusal | Failed;

export class RefillWork<Data> extends SmallWork<Data, RefillAnswer> {
  override readonly bytes: number;
  override readonly hasCopies: boolean;

  constructor(
    job: RefillJob,
    private readonly loaded: RefillLoad<Data>,
    onDone: (answer: RefillAnswer) => void,
  ) {
    super(new Flow(), job, onDone);
    this.bytes = JSON.stringify(job).length + loaded.batchBytes;
    this.hasCopies = loaded.batches.length > 0;
  }

  override slice(): Slice<Data> {
    return { work: this, count: Number(this.hasCopies), bytes: this.bytes, batchBytes: this.loaded.batchBytes };
  }

  override load(): LoadedJob<Data> {
    return { job: this.job, batches: this.loaded.batches.map(copyIfList) };
  }
}
