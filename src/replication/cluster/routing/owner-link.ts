/**
 * Carries jobs to one node. A response waits for all its nodes, so a node that hangs would hold up the topics of the others. A node
 * that is only slow must get its time. A probe tells the two apart.
 */
import { messageOf, show } from '../../../modules/errors.js';
import type { Wait } from '../../send-queue/index.js';
import type { Receive } from '../options.js';
import { type Answer, formatRequest, type LoadedJob, parseResponse, SLOW_MS, unwritable } from '../wire/index.js';

interface OwnerLinkOptions {
  readonly cluster: string;
  readonly wait: Wait;
  readonly timeoutMs: number;
}

export class OwnerLink<Data> {
  /** Why the last probe has failed. Until another one succeeds, each job fails at once. */
  #failure: string | undefined;
  /** All late requests share the probe that is under way. */
  #probing: Promise<void> | undefined;

  constructor(
    readonly node: string,
    private readonly receive: Receive<Data>,
    private readonly options: OwnerLinkOptions,
  ) {}

  /** Returns one answer for each job, and never rejects. */
  async ask(from: string, jobs: readonly LoadedJob<Data>[]): Promise<Answer[]> {
    try {
      return await this.#carryWhileAlive(from, jobs);
    } catch (cause) {
      // After an ordinary failure, the sender would blame a batch, and offer to skip it.
      const failure = unwritable(`the node ${show(this.node)} has failed: ${messageOf(cause)}`);
      return jobs.map(() => failure);
    }
  }

  async #carryWhileAlive(from: string, jobs: readonly LoadedJob<Data>[]): Promise<Answer[]> {
    if (this.#failure !== undefined) {
      void this.#probe(from);
      throw new Error(this.#failure);
    }
    const response = this.#carry(from, jobs);
    for (;;) {
      const answers =
        (await Promise.race([response, this.#pause(SLOW_MS)])) ?? (await Promise.race([response, this.#probe(from)]));
      if (answers !== undefined) return answers;
      if (this.#failure !== undefined) throw new Error(this.#failure);
    }
  }

  #probe(from: string): Promise<void> {
    this.#probing ??= this.#failureOfProbe(from)
      .catch(messageOf)
      .then((failure) => {
        this.#failure = failure;
        this.#probing = undefined;
      });
    return this.#probing;
  }

  async #failureOfProbe(from: string): Promise<string | undefined> {
    const { timeoutMs } = this.options;
    const probe = this.#carry(from, [{ job: { kind: 'probe' }, batches: [] }]);
    const [answer] = (await Promise.race([probe, this.#pause(timeoutMs)])) ?? [];
    if (answer === undefined)
      return `it has not answered a probe for ${timeoutMs} ms; if it is only slow, raise timeoutMs`;
    return answer.type === 'failed' ? answer.reason : undefined;
  }

  async #carry(from: string, jobs: readonly LoadedJob<Data>[]): Promise<Answer[]> {
    const { receive } = this;
    return parseResponse(await receive(formatRequest(from, this.options.cluster, jobs)), jobs);
  }

  async #pause(ms: number): Promise<undefined> {
    const { wait } = this.options;
    await wait(ms);
  }
}
