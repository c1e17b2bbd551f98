/** Makes a peer a member, and keeps its starting points through a failover of the store. */
import { checkList, messageOf, show } from '../../modules/errors.js';
import type { PeersContext } from './context.js';
import { StartingPoints } from './starting-points.js';
import { type Join, memberOf, withMember, withPeer } from './state.js';
import type { StateRecord } from './state-record.js';

const TOPICS_AT_ONCE = 8;

export class Joining<Data> {
  /** Why the join does not advance. */
  failure: string | undefined;
  #starts: StartingPoints<Data> | undefined;
  #hasJoined = false;
  #isCancelled = false;
  /** The store may lack starting points that this process has fixed. */
  #isInDoubt = false;
  #isRestoring = false;

  constructor(
    private readonly context: PeersContext<Data>,
    private readonly record: StateRecord<Data>,
    private readonly name: string,
    private readonly onReady: () => void,
  ) {}

  get hasJoined(): boolean {
    return this.#hasJoined;
  }

  /** The peer is stored as a member, and each of its starting points is stored. */
  get isReady(): boolean {
    return this.#hasJoined && !this.#isRestoring;
  }

  /** True if a failover of the store could lose a starting point, which this process would then store again. */
  get guardsStarts(): boolean {
    return this.#starts !== undefined;
  }

  /** Also continues the join that an earlier process has begun. */
  async run(startAt: Join['startAt']): Promise<void> {
    const { record, name } = this;
    const nowMs = this.context.settings.now();
    const stored = await record.update((state) => withPeer(state, name, startAt, nowMs));
    const join = memberOf(stored, name)?.join;
    if (join !== undefined) await this.#finish(join);
    this.#hasJoined = true;
    // A failover during the join can have lost the first starts, although the last write of the record has succeeded.
    this.doubtStarts();
    this.onReady();
  }

  cancel(): void {
    this.#isCancelled = true;
  }

  /** The peer is not ready until each start has been found in the store, or has been stored again. */
  doubtStarts(): void {
    const starts = this.#starts;
    if (starts === undefined) return;
    this.#isInDoubt = true;
    if (this.#isRestoring) return;
    this.#isRestoring = true;
    this.context.clock.start(async () => {
      while (this.#isInDoubt) {
        this.#isInDoubt = false;
        await this.#forEach(starts.fixedTopics, (topic) => starts.restore(topic));
      }
      this.#isRestoring = false;
      this.onReady();
    });
  }

  async #finish(join: Join): Promise<void> {
    const { context, name } = this;
    const starts = new StartingPoints(context, name, join, () => this.#isCancelled || context.clock.isOver);
    await this.#forEach(await this.#listTopics(), (topic) => starts.prepare(topic));
    if (this.#isCancelled) return;
    await this.record.update((state) =>
      withMember(state, name, (member) => (member.join?.id === join.id ? { ...member, join: undefined } : member)),
    );
    if (starts.fixedTopics.length > 0) this.#starts = starts;
  }

  #listTopics(): Promise<readonly string[]> {
    const list = async () => {
      if (this.#isCancelled) return [];
      const names = await this.context.store.listTopics();
      checkList('the result of listTopics', names);
      return [...names];
    };
    return this.context.clock.insist('listTopics', list, { peer: this.name });
  }

  /** A topic that fails is retried after all others, so that it does not delay their starts. Each round has one report. */
  async #forEach(topics: readonly string[], work: (topic: string) => Promise<void>): Promise<void> {
    const { clock } = this.context;
    let failed = await this.#tryEach(topics, work);
    for (let rounds = 1; failed[0] !== undefined; rounds++) {
      const { topic, cause } = failed[0];
      this.failure = `the start of the topic ${show(topic)} cannot be stored: ${messageOf(cause)}`;
      clock.report('callFailed', 'the transaction of the join has failed', { peer: this.name, topic, cause });
      await clock.backOff(rounds);
      const again = failed.map((one) => one.topic);
      failed = await this.#tryEach(again, work);
    }
    this.failure = undefined;
  }

  async #tryEach(topics: readonly string[], work: (topic: string) => Promise<void>) {
    const failed: { readonly topic: string; readonly cause: unknown }[] = [];
    const rest = topics.values();
    const takeTurns = async () => {
      for (const topic of rest) {
        if (this.#isCancelled) return;
        const facts = { peer: this.name, topic };
        const outcome = await this.context.clock.call('the transaction of the join', () => work(topic), facts);
        if ('cause' in outcome) failed.push({ topic, cause: outcome.cause });
      }
    };
    await Promise.all(Array.from({ length: TOPICS_AT_ONCE }, takeTurns));
    return failed;
  }
}
