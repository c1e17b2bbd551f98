/** Makes a peer a member, and keeps its starting points through a failover of the store. */
import { assert } from '../assert.js';
import { REFRESH_MS } from '../intervals.js';
import type { Greeting } from '../wire/index.js';
import type { PeersContext, Senders } from './context.js';
import { DeletedHistory, STEP_MS } from './deleted-history.js';
import type { KeptStarts } from './kept-starts.js';
import { StartingPoints } from './starting-points.js';
import { type ClusterState, type Join, type Member, memberOf, withAllOpen, withOpenTopics, withPeer } from './state.js';
import type { StateRecord } from './state-record.js';
import { TopicRounds } from './topic-rounds.js';

/** The peer does not wait long for so many topics that fail or hang. Their names must fit into the record of the cluster. */
const MAX_OPEN_TOPICS = 100;

/** The peer gets messages only in the phase `ready`. */
type Phase =
  /** The peer is being added to the record of the cluster. */
  | 'registering'
  /** The join does its work in each topic. */
  | 'preparing'
  /** The store may lack kept starts, so a check of all of them is due. */
  | 'inDoubt'
  /** Each kept start is looked up, and stored again if it is missing. */
  | 'checking'
  /** The peer may get all topics but the open ones. */
  | 'ready';

const NEXT_PHASES: Readonly<Record<Phase, readonly Phase[]>> = {
  registering: ['preparing', 'ready'],
  preparing: ['inDoubt', 'ready'],
  inDoubt: ['inDoubt', 'checking'],
  checking: ['inDoubt', 'ready'],
  ready: ['inDoubt'],
};

/** The effect of failovers of the store on the join. */
type Damage =
  | 'none'
  /** The store has gone back to a time before the starts were fixed. A topic without a start can then be older than the join. */
  | 'undone'
  /** As `undone`, and the starts that exclude batches are not all stored again yet. */
  | 'startsMissing';

export class Joining<Data> {
  readonly greeting: Greeting = { after: 'start' };
  readonly #rounds: TopicRounds<Data>;
  /** Changes only as `NEXT_PHASES` allows. */
  #phase: Phase = 'registering';
  /** Never returns to `none`. It is `startsMissing` only in the phases `inDoubt` and `checking`. */
  #damage: Damage = 'none';
  /** Set once, at the end of `registering`. It stays undefined for a member whose join had ended, which is `ready` from then on. */
  #join: Join | undefined;
  /** Never loses a topic. It is empty without a join. */
  readonly #kept: KeptStarts = new Map();
  /** The topics that the peer must not get yet. The list is empty until the end of `preparing`, and only shrinks afterwards. */
  #openTopics: readonly string[] = [];
  /** The open topics that the record of the join should list. It is undefined if the join should end. */
  #rest: string[] | undefined;
  /** Final, and possible in each phase. The work that is under way then changes no topic. */
  #isCancelled = false;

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

  get isReady(): boolean {
    return this.#phase === 'ready';
  }

  get openTopics(): readonly string[] {
    return this.#openTopics;
  }

  /** The join that this process has begun or continued, if it starts at the latest message. */
  get latestJoin(): Join | undefined {
    return this.#join?.startAt === 'latest' ? this.#join : undefined;
  }

  /** True if a failover of the store could make a loop send batches that the join has excluded. */
  get excludesBatches(): boolean {
    return this.#isPrepared && this.latestJoin !== undefined;
  }

  /** True if a failover of the store could lose a starting point of this topic, which this process would then store again. */
  guardsStart(topic: string): boolean {
    return this.excludesBatches || this.#kept.has(topic);
  }

  /** True if the stored member shows that another process has removed the peer, which may have begun a new join since. */
  isUndoneBy(member: Member | undefined): boolean {
    if (!this.#isPrepared) return false;
    return member === undefined || (member.join !== undefined && member.join.id !== this.#join?.id);
  }

  /** Also continues the join that an earlier process has begun. */
  async run(startAt: Join['startAt']): Promise<void> {
    const nowMs = this.context.settings.now();
    const stored = await this.record.update((state) => withPeer(state, this.name, startAt, nowMs));
    this.#join = memberOf(stored, this.name)?.join;
    if (this.#join !== undefined) return this.#finish(this.#join);
    this.#enter('ready');
    this.onReadiness();
  }

  cancel(): void {
    this.#isCancelled = true;
  }

  /** `stored` is the member as a failover has left it. */
  takeRollback(stored: Member | undefined): void {
    const isUndone = stored?.join?.id !== this.#join?.id || stored?.join?.openTopics === undefined;
    if (isUndone) this.#damage = this.excludesBatches ? 'startsMissing' : 'undone';
    if (this.#isPrepared && this.#hasStarts) this.#doubtStarts();
  }

  /** A write of the record that overlaps a failover hides that failover. Only the topic then shows that its start is lost. */
  async checkStart(topic: string): Promise<void> {
    if (this.#openTopics.includes(topic) || !(await this.#kept.get(topic)?.isLost?.())) return;
    // Another process can have removed the peer, and stored the start of a new join.
    await this.record.refresh();
    if (this.#isCancelled) return;
    this.takeRollback(undefined);
    this.onReadiness();
    await this.record.update((state) => this.withMissingStarts(state));
  }

  /** The record must not call the join complete while starts are missing. After a crash, the peer would get the excluded history. */
  withMissingStarts(state: ClusterState): ClusterState {
    if (this.#damage !== 'startsMissing') return state;
    assert(this.#join !== undefined, 'only a join has starts');
    return withAllOpen(state, this.name, this.#join);
  }

  get #isPrepared(): boolean {
    return this.#phase !== 'registering' && this.#phase !== 'preparing';
  }

  get #hasStarts(): boolean {
    return this.latestJoin !== undefined || this.#kept.size > 0;
  }

  get #isChecking(): boolean {
    return this.#phase === 'inDoubt' || this.#phase === 'checking';
  }

  #enter(phase: Phase): void {
    assert(NEXT_PHASES[this.#phase].includes(phase), `a join never goes from ${this.#phase} to ${phase}`);
    this.#phase = phase;
    assert(this.#damage !== 'startsMissing' || this.#isChecking, 'a peer gets nothing while its starts are missing');
    assert(this.#join !== undefined || (this.isReady && this.#kept.size === 0), 'a member without a join is ready');
  }

  async #finish(join: Join): Promise<void> {
    this.#enter('preparing');
    const { context, name } = this;
    const isCancelled = (): boolean => this.#isCancelled || context.clock.isOver;
    const isLatest = join.startAt === 'latest';
    const isNew = join.openTopics === undefined;
    if (isNew) this.greeting.after = 'join';
    const starts = new StartingPoints(context, name, join, this.#kept, isCancelled);
    const history = isLatest || join.isRejoin ? undefined : new DeletedHistory(context, name, this.#kept, isCancelled);
    const open = new Set([...(isLatest || isNew ? await this.#rounds.listTopics() : []), ...(join.openTopics ?? [])]);
    const isUnprepared = (topic: string) => join.openTopics?.includes(topic) ?? true;
    const work = this.#rounds.run(open, (topic) =>
      isUnprepared(topic) ? (history ?? starts).prepare(topic) : this.#recall(starts, topic),
    );
    while (!this.#isPrepared || this.#openTopics.length > 0) {
      await Promise.race([work, context.clock.sleep(history === undefined ? REFRESH_MS : STEP_MS)]);
      if (this.#isCancelled) return;
      if (open.size > MAX_OPEN_TOPICS || (this.#isPrepared && open.size === this.#openTopics.length)) continue;
      const openTopics = [...open];
      this.#rest = isLatest || open.size > 0 ? openTopics.filter(isUnprepared) : undefined;
      await this.#storeRest();
      // Once the peer has been ready, a new start could exclude a message that the peer must get.
      const mayAddStarts = isLatest && isNew && !this.#isPrepared;
      this.#releaseAllBut(openTopics, mayAddStarts ? () => this.#prepareReturned(starts) : undefined);
    }
    if (!isLatest) return;
    // Until each replica has the starts, a later process must learn them, so that it can store them again.
    await context.clock.sleep(context.settings.maxReplicaLagMs);
    this.#rest = undefined;
    await this.#storeRest();
  }

  #releaseAllBut(openTopics: readonly string[], afterCheck?: () => Promise<void>): void {
    const staysOpen = (topic: string) => this.#openTopics.includes(topic);
    assert(!this.#isPrepared || openTopics.every(staysOpen), 'a topic that the peer may get never opens again');
    this.#openTopics = openTopics;
    // A failover can have lost earlier starts, although the last write of the record has succeeded.
    if (this.#hasStarts) this.#doubtStarts(afterCheck);
    else if (!this.isReady) this.#enter('ready');
    this.onReadiness();
  }

  /** The peer is not ready until each start has been found in the store, or has been stored again. */
  #doubtStarts(afterCheck?: () => Promise<void>): void {
    const wasChecking = this.#isChecking;
    this.#enter('inDoubt');
    if (!wasChecking) this.context.clock.start(() => this.#checkStarts(afterCheck));
  }

  async #checkStarts(afterCheck?: () => Promise<void>): Promise<void> {
    while (this.#phase === 'inDoubt') {
      this.#enter('checking');
      const topics = new Set(this.#kept.keys()).difference(new Set(this.#openTopics));
      await this.#rounds.run(topics, async (topic) => void (await this.#kept.get(topic)?.restore()));
      if (afterCheck !== undefined) await afterCheck();
    }
    const wereMissing = this.#damage === 'startsMissing';
    if (wereMissing) this.#damage = 'undone';
    this.#enter('ready');
    if (wereMissing) await this.#storeRest();
    this.onReadiness();
  }

  /** A topic that was deleted during the join has got no start. If a failover brings it back, it would count as a new topic. */
  async #prepareReturned(starts: StartingPoints<Data>): Promise<void> {
    const listed = this.#damage === 'none' ? new Set<string>() : await this.#rounds.listTopics();
    const withoutStart = listed.difference(this.#kept);
    const doubtful = withoutStart.union(new Set(starts.deletedTopics)).difference(new Set(this.#openTopics));
    await this.#rounds.run(doubtful, async (topic) => {
      if (withoutStart.has(topic) || (await starts.hasReturned(topic))) await starts.prepare(topic);
    });
  }

  async #storeRest(): Promise<void> {
    const join = this.#join;
    assert(join !== undefined, 'only a join has open topics');
    await this.record.update((state) =>
      this.#damage === 'startsMissing' ? state : withOpenTopics(state, this.name, join, this.#rest),
    );
  }

  /** A topic without a start was created after the join, unless a failover has undone the join. */
  async #recall(starts: StartingPoints<Data>, topic: string): Promise<void> {
    if (await starts.recall(topic)) return;
    await this.record.refresh();
    if (this.#damage !== 'none') await starts.prepare(topic);
  }
}
