/** Makes a peer a member, and keeps its starting points through a failover of the store. */
import type { Greeting } from '../wire/index.js';
import type { PeersContext, Senders } from './context.js';
import { DeletedHistory } from './deleted-history.js';
import { StartingPoints } from './starting-points.js';
import { type ClusterState, type Join, type Member, memberOf, withAllOpen, withOpenTopics, withPeer } from './state.js';
import type { StateRecord } from './state-record.js';
import { TopicRounds } from './topic-rounds.js';

/** After this time, the peer no longer waits for a few topics that fail or hang. Their names must fit into the record of the cluster. */
const PATIENCE_MS = { forStarts: 5_000, forHistory: 1_000 };
const MAX_OPEN_TOPICS = 100;

export class Joining<Data> {
  readonly greeting: Greeting = { after: 'start' };
  readonly #rounds: TopicRounds<Data>;
  #join: Join | undefined;
  #starts: StartingPoints<Data> | DeletedHistory<Data> | undefined;
  /** As stored. It is undefined while the peer may get no topic. */
  #openTopics: readonly string[] | undefined;
  /** What the record of the join should list. It is undefined if the join should end. */
  #rest: string[] | undefined;
  #isCancelled = false;
  /** The store may lack starting points that this process has fixed. */
  #isInDoubt = false;
  #isRestoring = false;
  /** True in a new join until the peer is first ready. Afterwards, a new start could exclude a message that the peer must get. */
  #isNew = false;
  /** A failover has taken the store back to a time before the starts were fixed. */
  #isJoinUndone = false;
  /** Such a failover has removed starts, which are not all stored again yet. */
  #lacksStarts = false;

  constructor(
    private readonly context: PeersContext<Data>,
    private readonly record: StateRecord<Data>,
    senders: Senders<Data>,
    private readonly name: string,
    private readonly onReadiness: () => void,
  ) {
    this.#rounds = new TopicRounds(context, senders, name, () => this.#isCancelled);
  }

  get failure(): string | undefined {
    return this.#rounds.failure;
  }

  /** The peer may get all topics but the open ones. */
  get isReady(): boolean {
    return this.#openTopics !== undefined && !this.#isRestoring;
  }

  get openTopics(): readonly string[] {
    return this.#openTopics ?? [];
  }

  /** The join that this process has begun or continued, if it starts at the latest message. */
  get latestJoin(): Join | undefined {
    return this.#join?.startAt === 'latest' ? this.#join : undefined;
  }

  /** True if a failover of the store could make a loop send batches that the join has excluded. */
  get excludesBatches(): boolean {
    return this.#starts instanceof StartingPoints;
  }

  /** True if a failover of the store could lose a starting point of this topic, which this process would then store again. */
  guardsStart(topic: string): boolean {
    return this.#starts instanceof DeletedHistory ? this.#starts.has(topic) : this.excludesBatches;
  }

  /** True if the stored member shows that another process has removed the peer, which may have begun a new join since. */
  isUndoneBy(member: Member | undefined): boolean {
    if (this.#openTopics === undefined) return false;
    return member === undefined || (member.join !== undefined && member.join.id !== this.#join?.id);
  }

  /** Also continues the join that an earlier process has begun. */
  async run(startAt: Join['startAt']): Promise<void> {
    const nowMs = this.context.settings.now();
    const stored = await this.record.update((state) => withPeer(state, this.name, startAt, nowMs));
    this.#join = memberOf(stored, this.name)?.join;
    if (this.#join !== undefined) return this.#finish(this.#join);
    this.#openTopics = [];
    this.onReadiness();
  }

  cancel(): void {
    this.#isCancelled = true;
  }

  /** `stored` is the member as a failover has left it. */
  takeRollback(stored: Member | undefined): void {
    const isUndone = stored?.join?.id !== this.#join?.id || stored?.join?.openTopics === undefined;
    this.#isJoinUndone ||= isUndone;
    this.#lacksStarts ||= isUndone && this.excludesBatches;
    this.#doubtStarts();
  }

  /** A write of the record that overlaps a failover hides that failover. Only the topic then shows that its start is lost. */
  async checkStart(topic: string): Promise<void> {
    const starts = this.#starts;
    if (!(starts instanceof StartingPoints) || this.openTopics.includes(topic) || !(await starts.isLost(topic))) return;
    // Another process can have removed the peer, and stored the start of a new join.
    await this.record.refresh();
    if (this.#isCancelled) return;
    this.takeRollback(undefined);
    this.onReadiness();
    await this.record.update((state) => this.withMissingStarts(state));
  }

  /** The record must not call the join complete while starts are missing. After a crash, the peer would get the excluded history. */
  withMissingStarts(state: ClusterState): ClusterState {
    return this.#lacksStarts && this.#join !== undefined ? withAllOpen(state, this.name, this.#join) : state;
  }

  /** The peer is not ready until each start has been found in the store, or has been stored again. */
  #doubtStarts(): void {
    const starts = this.#starts;
    if (starts === undefined) return;
    this.#isInDoubt = true;
    if (this.#isRestoring) return;
    this.#isRestoring = true;
    this.context.clock.start(async () => {
      while (this.#isInDoubt) {
        this.#isInDoubt = false;
        const fixed = starts.fixedTopics.filter((topic) => !this.openTopics.includes(topic));
        await this.#rounds.run(new Set(fixed), (topic) => starts.restore(topic));
        if (this.#isNew && starts instanceof StartingPoints) await this.#prepareReturned(starts);
      }
      this.#isNew = false;
      this.#isRestoring = false;
      if (this.#lacksStarts) {
        this.#lacksStarts = false;
        await this.#storeRest();
      }
      this.onReadiness();
    });
  }

  /** A topic that was deleted during the join has got no start. If a failover brings it back, it would count as a new topic. */
  async #prepareReturned(starts: StartingPoints<Data>): Promise<void> {
    const listed = this.#isJoinUndone ? await this.#rounds.listTopics() : new Set<string>();
    const withoutStart = listed.difference(new Set(starts.fixedTopics));
    const doubtful = withoutStart.union(new Set(starts.deletedTopics)).difference(new Set(this.openTopics));
    await this.#rounds.run(doubtful, async (topic) => {
      if (withoutStart.has(topic) || (await starts.hasReturned(topic))) await starts.prepare(topic);
    });
  }

  async #finish(join: Join): Promise<void> {
    const { context, name } = this;
    const isCancelled = (): boolean => this.#isCancelled || context.clock.isOver;
    const isLatest = join.startAt === 'latest';
    this.#isNew = join.openTopics === undefined;
    if (this.#isNew) this.greeting.after = 'join';
    const starts = new StartingPoints(context, name, join, isCancelled);
    const history = isLatest || join.isRejoin ? undefined : new DeletedHistory(context, name, isCancelled);
    const needsAll = isLatest || join.openTopics === undefined;
    const open = new Set([...(needsAll ? await this.#rounds.listTopics() : []), ...(join.openTopics ?? [])]);
    const isUnprepared = (topic: string) => join.openTopics?.includes(topic) ?? true;
    const work = this.#rounds.run(open, (topic) =>
      isUnprepared(topic) ? (history ?? starts).prepare(topic) : this.#recall(starts, topic),
    );
    const patienceMs = history === undefined ? PATIENCE_MS.forStarts : PATIENCE_MS.forHistory;
    while (this.#openTopics?.length !== 0) {
      await Promise.race([work, context.clock.sleep(patienceMs)]);
      if (this.#isCancelled) return;
      if (open.size > MAX_OPEN_TOPICS || open.size === this.#openTopics?.length) continue;
      const openTopics = [...open];
      this.#rest = isLatest || open.size > 0 ? openTopics.filter(isUnprepared) : undefined;
      await this.#storeRest();
      this.#openTopics = openTopics;
      if (isLatest) this.#starts = starts;
      else if (history !== undefined && history.fixedTopics.length > 0) this.#starts = history;
      // A failover can have lost earlier starts, although this write of the record has succeeded.
      this.#doubtStarts();
      this.onReadiness();
    }
    if (!isLatest) return;
    // Until each replica has the starts, a later process must learn them, so that it can store them again.
    await context.clock.sleep(context.settings.maxReplicaLagMs);
    this.#rest = undefined;
    await this.#storeRest();
  }

  async #storeRest(): Promise<void> {
    const join = this.#join;
    if (join === undefined) return;
    await this.record.update((state) =>
      this.#lacksStarts ? state : withOpenTopics(state, this.name, join, this.#rest),
    );
  }

  /** A topic without a start was created after the join, unless a failover has undone the join. */
  async #recall(starts: StartingPoints<Data>, topic: string): Promise<void> {
    if (await starts.recall(topic)) return;
    await this.record.refresh();
    if (this.#isJoinUndone) await starts.prepare(topic);
  }
}
