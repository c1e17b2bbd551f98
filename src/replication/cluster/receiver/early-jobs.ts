/**
 * Lets a job that has overtaken an earlier job wait for that job. A sender can then fill a long link over a transport that keeps no order,
 * such as HTTP with several connections.
 */
import type { Answer, Run, StoreJob } from '../wire/index.js';

/** The earlier job can be lost, or can have reached another process. */
const PATIENCE_MS = 1_000;

export class EarlyJobs {
  /** The jobs that wait, by the copy that they follow. */
  readonly #waiting = new Map<string, Set<() => void>>();

  constructor(private readonly sleep: (ms: number) => Promise<unknown>) {}

  /** Calls `store`, and again whenever a missing copy has been offered. The jobs of one topic must end one after the other. */
  async run(from: string, job: StoreJob, store: () => Promise<Answer>): Promise<Answer> {
    const keyOf = ({ segmentId }: Run, position: string): string =>
      JSON.stringify([from, job.topic, job.request.producer, segmentId, position]);
    let end: Promise<boolean> | undefined;
    for (let isPatient = job.mayWait === true; ;) {
      const answer = await store();
      if (answer.type !== 'stored') return answer;
      const refused = job.runs[answer.answers.indexOf('gap')];
      const previous = refused?.offer.previous;
      if (!isPatient || refused === undefined || typeof previous !== 'string') {
        if (this.#waiting.size > 0) for (const run of job.runs) this.#wake(keyOf(run, run.offer.position));
        return answer;
      }
      end ??= this.sleep(PATIENCE_MS).then(() => false);
      isPatient = await this.#untilOffered(keyOf(refused, previous), end);
    }
  }

  #wake(key: string): void {
    for (const wake of this.#waiting.get(key) ?? []) wake();
  }

  async #untilOffered(key: string, end: Promise<boolean>): Promise<boolean> {
    const waiting = this.#waiting.get(key) ?? new Set();
    this.#waiting.set(key, waiting);
    let wake = (): void => undefined;
    const offered = new Promise<boolean>((resolve) => {
      wake = () => resolve(true);
    });
    waiting.add(wake);
    const isOffered = await Promise.race([offered, end]);
    waiting.delete(wake);
    if (waiting.size === 0) this.#waiting.delete(key);
    return isOffered;
  }
}
