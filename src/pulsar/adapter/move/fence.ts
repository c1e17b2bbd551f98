/**
 * Keeps a source closed from its cut-over on. The fence is an exclusive producer on each partition or segment, which ends with its
 * connection. So a running process holds it, and not the command of the cut-over, and opens it again at once. A broker does not
 * tell a producer that another one has displaced it, so the statistics are checked as long as the fence is needed.
 */

import { messageOf } from '../../../modules/errors.js';
import { Notifier, sharedAbortController, systemClock } from '../../../platform/index.js';
import type { Condition } from '../../../supervisor/core/health/index.js';
import type { CutoverStage, MoveContext } from '../../../supervisor/ports/index.js';
import type { GroupRecord } from '../../../supervisor/ports/private/index.js';
import type { OpenTopic } from '../connection/index.js';
import type { NamedDirection } from '../topic/index.js';
import { SegmentTopics } from '../topic/index.js';
import { type Fenced, producersOf } from './fence-checks.js';
import { ConsumerLocks } from './fence-consumers.js';
import { FenceProducers } from './fence-producer.js';
import type { MoveRecords, StoredCutover } from './record.js';
import { firstPages } from './topics.js';
import { unfinishedCutover } from './unfinished.js';

const RETRY_MS = 500;
/** The interval between two checks that the brokers list the fence, and no other producer. */
const CHECK_MS = 5_000;
/** The interval between two searches for messages that have passed the fence. */
const WATCH_MS = 10_000;

/** The fence of one segment. */
interface Held {
  readonly producers: FenceProducers;
  /** The call of `producers` that is under way. Never rejects. */
  call: Promise<void> | undefined;
  isLost: boolean;
}

export class Fence {
  group: GroupRecord | undefined;
  private record: StoredCutover | undefined;
  private isOutdated = true;
  /** By the Pulsar topic of the segment. */
  private readonly held = new Map<string, Held>();
  /** Why the fence of a Pulsar topic could not be opened the last time. */
  private readonly refusals = new Map<string, string>();
  private readonly changes = new Notifier();
  private readonly closing = sharedAbortController();
  private readonly topics: SegmentTopics;
  private readonly fenced: Fenced;
  private readonly consumers: ConsumerLocks;
  private readonly ended: Promise<void>;
  private failure: string | undefined;
  private isPassed = false;
  private checkedAtMs = Number.NEGATIVE_INFINITY;
  private watchedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly source: OpenTopic,
    private readonly place: NamedDirection,
    private readonly records: MoveRecords,
    /** Two fences would displace each other, so only the leader opens one. */
    private readonly context: Pick<MoveContext, 'isLeader' | 'onStage' | 'onFenceLifted'>,
  ) {
    this.topics = new SegmentTopics(source.topic, source.layouts);
    this.fenced = { ...source, subscriptionPrefix: source.cluster.subscriptionPrefix };
    this.consumers = new ConsumerLocks(this.fenced, this.topics, () => this.changes.wake());
    const unlisten = records.onChange(() => {
      this.isOutdated = true;
      this.changes.wake();
    });
    this.ended = this.run(this.closing.signal).finally(unlisten);
  }

  get stage(): CutoverStage | undefined {
    return this.record?.stage;
  }

  *conditions(): Iterable<Condition> {
    const { topic, from, to } = this.place;
    const about = { place: { topic, from, to }, command: ['cutover', topic] };
    yield* unfinishedCutover(about.place, this.stage, this.group, this.failure);
    if (this.stage === undefined || this.stage === 'fencing') return;
    if (this.isPassed) {
      const cause = 'the source has got messages after the cut-over. They are copied, but may be out of order';
      yield { code: 'fenceBroken', cause, ...about };
    } else if (this.consumers.used.length > 0) {
      const cause = `consumers use ${this.consumers.used.join(', ')} on the source after the cut-over, and get messages that the destination delivers too`;
      yield { code: 'fenceBroken', cause, remedy: 'give them the address of the destination', place: about.place };
    } else if (this.failure !== undefined) {
      yield { code: 'fenceMissing', cause: `producers can send to the source: ${this.failure}`, place: about.place };
    }
  }

  async close(): Promise<void> {
    const { stage } = this;
    const isHeld = this.held.size > 0 && !this.closing.signal.aborted;
    if (isHeld && stage !== undefined && stage !== 'terminated') this.context.onFenceLifted?.(stage);
    this.closing.abort();
    await this.ended;
  }

  private async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.failure = await this.step().then(() => undefined, messageOf);
      if (this.isOutdated && this.failure === undefined) continue;
      const isBusy = this.isOutdated || this.stage !== undefined;
      await (isBusy ? this.changes.changedWithin(systemClock, RETRY_MS, signal) : this.changes.changed(signal)).catch(
        () => undefined,
      );
    }
    await this.lift();
  }

  private async step(): Promise<void> {
    // If the state topic cannot be read, the last known record stays in force.
    const reading = this.isOutdated ? this.read() : undefined;
    await reading?.catch(() => undefined);
    const { record } = this;
    if (record === undefined) await this.lift();
    // A new leader displaces the producers of the fence, but cannot displace consumers.
    else if (!this.context.isLeader()) await this.consumers.release();
    else {
      const isDone = record.stage !== 'fencing';
      const tasks = [
        this.hold().finally(() => this.check(isDone)),
        ...(isDone ? [this.consumers.hold(), this.watch(record)] : []),
      ];
      await Promise.allSettled(tasks);
      await Promise.all(tasks);
    }
    await reading;
  }

  private async read(): Promise<void> {
    this.isOutdated = false;
    try {
      const group = this.records.group();
      // The fence does not depend on the record of the group, so a failure of that read is thrown last.
      group.catch(() => undefined);
      const { stage } = this;
      this.record = await this.records.cutover();
      if (this.stage !== stage) this.context.onStage?.();
      if (this.stage !== stage && stage === 'fencing') this.checkedAtMs = Number.NEGATIVE_INFINITY;
      this.isPassed = false;
      this.watchedAtMs = Number.NEGATIVE_INFINITY;
      this.group = await group;
    } catch (error) {
      this.isOutdated = true;
      throw error;
    }
  }

  private async hold(): Promise<void> {
    const layout = await this.topics.load();
    const wanted = await Promise.all(layout.active.map(({ segmentId }) => this.topics.of(segmentId)));
    const lost = [...this.held].filter(([, { isLost, call }]) => isLost && call === undefined);
    for (const [topic, { producers }] of lost) {
      this.held.delete(topic);
      void producers.close();
    }
    const lacking = wanted.flatMap((topic) => (topic === undefined || this.held.has(topic) ? [] : topic));
    for (const topic of this.refusals.keys()) if (!wanted.includes(topic)) this.refusals.delete(topic);
    const [refusal] = this.refusals.values();
    if (lacking.length > 0) await this.open(lacking);
    if (refusal !== undefined) throw new Error(refusal);
  }

  private async open(topics: readonly string[]): Promise<void> {
    const { client, subscriptionPrefix } = this.source.cluster;
    // A fence with too few waiters is better than none.
    const listing = this.listed().catch(() => undefined);
    await this.topics.reload();
    // The fenced producers need a moment to leave. Fences that are open already keep their turn.
    if (this.held.size === 0) this.checkedAtMs = systemClock.now();
    for (const topic of topics) {
      this.refusals.delete(topic);
      const producers = new FenceProducers({ client, topic, subscriptionPrefix }, () => {
        held.isLost = true;
        this.changes.wake();
      });
      const held: Held = { producers, call: undefined, isLost: false };
      this.held.set(topic, held);
      this.begin(topic, held, producers.open(listing.then((all) => all?.get(topic)?.length ?? 0)));
    }
  }

  /** A slow partition must not delay the fences of the others. After a refusal, `hold` opens a new fence. */
  private begin(topic: string, held: Held, call: Promise<void>): void {
    const onRefused = (error: unknown) => {
      this.refusals.set(topic, messageOf(error));
      held.isLost = true;
    };
    held.call = call.catch(onRefused).then(() => {
      held.call = undefined;
    });
  }

  /** The names of the connected producers, by the Pulsar topic of their segment. */
  private async listed(): Promise<ReadonlyMap<string | undefined, readonly string[]>> {
    const all = Array.from(
      await producersOf(this.fenced, await this.topics.load()),
      async ([{ segmentId }, listed]) => [await this.topics.of(segmentId), listed.map(({ name }) => name)] as const,
    );
    return new Map(await Promise.all(all));
  }

  /** The waiters stay until the cut-over is done, because the command would take the change for a gap in the fence. */
  private async check(isDone: boolean): Promise<void> {
    const idle = [...this.held].filter(([, { call, producers }]) => call === undefined && producers.isOpen);
    if (idle.length === 0 || systemClock.now() - this.checkedAtMs < CHECK_MS) return;
    this.checkedAtMs = systemClock.now();
    const all = await this.listed();
    for (const [topic, held] of idle) {
      const listed = all.get(topic);
      if (listed !== undefined && !held.isLost) this.begin(topic, held, held.producers.check(listed, isDone));
    }
  }

  /** The producers go last, because an undo waits for that. */
  private async lift(): Promise<void> {
    await this.consumers.release();
    const held = [...this.held.values()];
    this.held.clear();
    await Promise.all(held.map(({ call, producers }) => Promise.resolve(call).then(() => producers.close())));
    this.refusals.clear();
  }

  private async watch({ marks }: StoredCutover): Promise<void> {
    if (this.isPassed || systemClock.now() - this.watchedAtMs < WATCH_MS) return;
    this.watchedAtMs = systemClock.now();
    const { cluster, topic } = this.source;
    const found = { topic, layout: await this.topics.load() };
    const pages = firstPages(cluster, found, `${cluster.subscriptionPrefix}.check`, ({ segmentId }) =>
      marks.source.get(segmentId),
    );
    for await (const _ of pages) this.isPassed = true;
  }
}
