/**
 * Keeps the producers of a source stopped from its cut-over on. The fence is an exclusive producer on each partition or segment,
 * which ends with its connection. So a running process holds it, and not the command of the cut-over, and opens it again at once.
 */
import { messageOf } from '../../../core/errors.js';
import type { Condition } from '../../../core/health/index.js';
import { Notifier, sharedAbortController, systemClock } from '../../../platform/index.js';
import type { CutoverStage } from '../../../ports/index.js';
import { isClassic, objectOf } from '../admin/index.js';
import type { AuditedCluster } from '../cluster/audited.js';
import type { OpenTopic } from '../cluster/connect.js';
import type { NamedDirection } from '../direction-names.js';
import { SegmentTopics } from '../remote/segment-topics.js';
import { required } from '../requests.js';
import { fenceNamePrefix, holdFence } from './fence-producer.js';
import type { MoveRecords, StoredCutover } from './record.js';
import { firstPages } from './topics.js';

const RETRY_MS = 500;
/** The interval between two searches for messages that have passed the fence. */
const WATCH_MS = 10_000;

/** Returns why a producer can send to a topic now, according to the statistics of the brokers. */
export async function whyUnfenced(
  { admin }: AuditedCluster,
  topic: string,
  subscriptionPrefix: string,
): Promise<string | undefined> {
  const { active } = required(await admin.layout(topic), topic);
  const classic = isClassic(topic) ? required(await admin.classic.statistics(topic), topic) : undefined;
  const reasons = active.map(async ({ segmentId }) => {
    const listed = classic
      ? classic.partitions.get(segmentId)?.publishers
      : required(await admin.readTopic(topic, `/segments/${segmentId}/stats`, objectOf), topic).producers;
    const names = (Array.isArray(listed) ? listed : []).map((one) => String(objectOf(one).producerName));
    const other = names.find((name) => !name.startsWith(fenceNamePrefix(subscriptionPrefix)));
    const place = `${classic ? 'partition' : 'segment'} ${segmentId}`;
    if (other !== undefined) return `the producer ${other} is connected to ${place}`;
    return names.length === 0 ? `no process of isthmus holds the fence of ${place}` : undefined;
  });
  return (await Promise.all(reasons)).find((reason) => reason !== undefined);
}

export class Fence {
  private record: StoredCutover | undefined;
  private isOutdated = true;
  /** The fences that are open or opening, by the Pulsar topic of their segment. They never reject. */
  private readonly held = new Map<string, Promise<void>>();
  private lifting = sharedAbortController();
  /** Why the fence of a Pulsar topic could not be opened the last time. */
  private readonly refusals = new Map<string, string>();
  private readonly changes = new Notifier();
  private readonly closing = sharedAbortController();
  private readonly topics: SegmentTopics;
  private readonly ended: Promise<void>;
  private failure: string | undefined;
  private isPassed = false;
  private watchedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly source: OpenTopic,
    private readonly place: NamedDirection,
    private readonly records: MoveRecords,
    /** Two fences would displace each other, so only the leader opens one. */
    private readonly isLeader: () => boolean,
  ) {
    this.topics = new SegmentTopics(source.topic, source.layouts);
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
    if (this.stage === 'fencing') {
      const cause = `a cut-over has stopped the producers, and has not ended${this.failure ? `: ${this.failure}` : ''}`;
      yield { code: 'cutoverUnfinished', cause, ...about };
    }
    if (this.stage === undefined || this.stage === 'fencing') return;
    if (this.isPassed) {
      const cause = 'the source has got messages after the cut-over. They are copied, but may be out of order';
      yield { code: 'fenceBroken', cause, ...about };
    } else if (this.failure !== undefined) {
      yield { code: 'fenceMissing', cause: `producers can send to the source: ${this.failure}`, place: about.place };
    }
  }

  async close(): Promise<void> {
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
    else if (this.isLeader()) {
      await this.hold().finally(() => (record.stage === 'fencing' ? undefined : this.watch(record)));
    }
    await reading;
  }

  private async read(): Promise<void> {
    this.isOutdated = false;
    try {
      this.record = await this.records.cutover();
      this.isPassed = false;
      this.watchedAtMs = Number.NEGATIVE_INFINITY;
    } catch (error) {
      this.isOutdated = true;
      throw error;
    }
  }

  private async hold(): Promise<void> {
    const { cluster } = this.source;
    const wanted = await Promise.all(
      (await this.topics.load()).active.map(({ segmentId }) => this.topics.of(segmentId)),
    );
    const lacking = wanted.flatMap((topic) => (topic === undefined || this.held.has(topic) ? [] : topic));
    for (const topic of this.refusals.keys()) if (!wanted.includes(topic)) this.refusals.delete(topic);
    const [refusal] = this.refusals.values();
    if (lacking.length > 0) await this.topics.reload();
    const { client, subscriptionPrefix } = cluster;
    for (const topic of lacking) {
      this.refusals.delete(topic);
      const onEnd = (refused?: unknown) => {
        this.held.delete(topic);
        if (refused === undefined) this.changes.wake();
        else this.refusals.set(topic, messageOf(refused));
      };
      const place = { client, topic, subscriptionPrefix, mayBeTerminated: this.stage === 'terminated' };
      this.held.set(topic, holdFence(place, this.lifting.signal).then(onEnd, onEnd));
    }
    if (refusal !== undefined) throw new Error(refusal);
  }

  private async lift(): Promise<void> {
    this.lifting.abort();
    this.lifting = sharedAbortController();
    await Promise.all(this.held.values());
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
