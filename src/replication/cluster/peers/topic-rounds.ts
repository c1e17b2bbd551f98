/** Does the work of a join in many topics, a few at a time, until it has succeeded in each. */
import { checkList, messageOf, show } from '../../../modules/errors.js';
import type { PeersContext, Senders } from './context.js';

interface Failure {
  readonly topic: string;
  readonly cause: unknown;
}

export class TopicRounds<Data> {
  /** Names a topic in which the work fails. */
  failure: string | undefined;

  constructor(
    private readonly context: PeersContext<Data>,
    private readonly senders: Senders<Data>,
    private readonly peer: string,
    private readonly isCancelled: () => boolean,
  ) {}

  listTopics(): Promise<Set<string>> {
    const list = async () => {
      const names = this.isCancelled() ? [] : await this.context.store.listTopics();
      checkList('the result of listTopics', names);
      return new Set(names);
    };
    return this.context.clock.insist('listTopics', list, { peer: this.peer });
  }

  /**
   * Removes each topic from `open` when its work has succeeded, or when it has failed and is no longer listed. A topic that fails is
   * retried after all others, so that it does not delay them.
   */
  async run(open: Set<string>, work: (topic: string) => Promise<void>): Promise<void> {
    const { clock } = this.context;
    for (let rounds = 1; ; rounds++) {
      const failure = await this.#round(open, work);
      if (failure === undefined) break;
      this.failure = `the start of the topic ${show(failure.topic)} cannot be stored: ${messageOf(failure.cause)}`;
      clock.report('callFailed', 'the transaction of the join has failed', { peer: this.peer, ...failure });
      await clock.backOff(rounds);
      const listed = await this.listTopics();
      // A sender that still has the topic would send it without its start.
      for (const topic of open) if (!listed.has(topic) && this.senders.get(topic) === undefined) open.delete(topic);
    }
    this.failure = undefined;
  }

  /** Returns the first failure. */
  async #round(open: Set<string>, work: (topic: string) => Promise<void>): Promise<Failure | undefined> {
    let failure: Failure | undefined;
    const rest = [...open].values();
    const takeTurns = async () => {
      for (const topic of rest) {
        if (this.isCancelled()) return;
        const facts = { peer: this.peer, topic };
        const outcome = await this.context.clock.call('the transaction of the join', () => work(topic), facts);
        if ('cause' in outcome) failure ??= { topic, cause: outcome.cause };
        else open.delete(topic);
      }
    };
    await Promise.all(Array.from({ length: this.context.store.topicsAtOnce }, takeTurns));
    return failure;
  }
}
