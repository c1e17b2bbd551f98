import type { Answer, Job, LoadedJob } from '../wire/index.js';
import type { OwnerLink } from './owner-link.js';

/** The jobs of one request that go to one node. */
export class Part<Data> {
  readonly #jobs: LoadedJob<Data>[] = [];
  readonly #answers = Promise.withResolvers<readonly Answer[]>();

  constructor(private readonly link: OwnerLink<Data>) {}

  get node(): string {
    return this.link.node;
  }

  /** The answer comes after `send`. */
  async add(job: Job, batches: readonly Data[] = []): Promise<Answer> {
    const index = this.#jobs.push({ job, batches }) - 1;
    return (await this.#answers.promise)[index] as Answer;
  }

  send(from: string): void {
    if (this.#jobs.length > 0) this.#answers.resolve(this.link.ask(from, this.#jobs));
  }
}
