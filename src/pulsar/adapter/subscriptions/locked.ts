/**
 * Takes over an application's subscription, to read its backlog and acknowledge selected entries. An exclusive consumer on each
 * segment locks out the application's own consumers.
 */
import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError, messageOf } from '../../../modules/errors.js';
import { detached, withSignals } from '../../../platform/index.js';
import type {
  Acknowledgement,
  BacklogReadOptions,
  DeliveredEntry,
  LockedSubscription,
} from '../../../supervisor/ports/index.js';
import { boundAt, entryAt, lastPositionOf, openReader, SILENCE_MS } from '../reading/index.js';
import { required, topicRequests } from '../topic/index.js';
import { NEVER } from './acknowledge.js';
import { hasNothingToRead, judgeBacklogRead } from './backlog-read.js';
import { HeldPartition, POLL_MS } from './held-partition.js';
import { type PulsarSubscriptionOptions, statisticsOf } from './observe.js';
import { boundsOf, segmentTopicsOf } from './segments.js';
import { checkTransactions } from './transactions.js';
import { hasWithheld } from './withheld.js';

type Visit = (segmentId: number, entry: DeliveredEntry) => void;

/** Takes over a subscription. Throws if the topic has no subscription with this name. */
export async function lockSubscription(options: PulsarSubscriptionOptions): Promise<LockedSubscription> {
  await statisticsOf(options);
  return new Locked(options);
}

interface LockedSegment {
  readonly segmentId: number;
  readonly topic: string;
  readonly held: HeldPartition;
  /** Number of unacknowledged entries in this segment, as last read from the topic's statistics. */
  readonly backlog: number;
}

interface SegmentRead {
  readonly visit: Visit;
  readonly upTo: SourcePosition | undefined;
  /** True if the messages that a batch lacks may be acknowledged only in an open transaction. They then count as unacknowledged. */
  readonly mayWithhold: boolean;
  readonly signal: AbortSignal;
}

function visitAll(
  { segmentId, held }: LockedSegment,
  entries: readonly DeliveredEntry[],
  { visit, mayWithhold }: SegmentRead,
): void {
  for (const { position, bytes, ackSet } of entries) {
    try {
      visit(segmentId, ackSet === undefined || mayWithhold ? { position, bytes } : { position, bytes, ackSet });
    } catch (error) {
      throw new Error(`${held.place}, entry ${position.ledgerId}:${position.entryId}: ${messageOf(error)}`);
    }
  }
}

class Locked implements LockedSubscription {
  private readonly segments = new Map<number, LockedSegment>();
  /** The Pulsar topics of the segments that lack the subscription. */
  private uncovered = new Map<number, string>();
  /** The segments that `lockBacklog` has left out. They stay out after a seek, because `read` may have skipped them. */
  private readonly spared = new Set<number>();

  constructor(private readonly options: PulsarSubscriptionOptions) {}

  get cluster(): string {
    return this.options.cluster;
  }

  async ends(): Promise<ReadonlyMap<number, SourcePosition>> {
    await this.lock();
    return boundsOf(this.options, this.options.subscription);
  }

  async lockBacklog(): Promise<void> {
    const { admin, topic } = this.options;
    // The layout shows a seal only after the last write. So an empty backlog is final if it is read after the layout.
    const { segments } = required(await admin.layout(topic), `the segments of ${topic}`);
    for (const [segmentId, backlog] of (await statisticsOf(this.options)).backlogs)
      if (backlog === 0 && segments.get(segmentId)?.state === 'sealed') this.spared.add(segmentId);
    await this.lock();
  }

  async read(visit: Visit, options: BacklogReadOptions = {}): Promise<void> {
    const { upTo, signal = NEVER } = detached(options);
    // Read only the segments that exist now. New segments contain only entries that were published after this read began.
    await this.lock();
    const isWanted = ([segmentId]: readonly [number, unknown]) => upTo?.has(segmentId) ?? true;
    const locked = [...this.segments].filter(isWanted).map(([, one]) => one);
    const topics = locked.flatMap(({ backlog, topic }) => (backlog > 0 ? topic : []));
    const unproven = await checkTransactions(this.options, topics);
    // The signal ends the other reads if one of them fails.
    await withSignals([signal], (signal) => {
      const reads = locked.map((one) =>
        this.readLocked(one, { visit, upTo: upTo?.get(one.segmentId), mayWithhold: unproven.has(one.topic), signal })
          .catch((error: unknown) => this.unlessEmptied(one, error))
          .finally(() => one.held.stopReading()),
      );
      return Promise.all(reads);
    });
    for (const [segmentId, topic] of [...this.uncovered].filter(isWanted)) {
      const { client, subscription: name } = this.options;
      const end = upTo?.get(segmentId) ?? boundAt(await lastPositionOf(client, topic, name));
      if (end === undefined) continue;
      const reader = await openReader(client, { topic, name }, (entry) => visit(segmentId, entry));
      await reader.reach(end, signal).finally(() => reader.close());
    }
  }

  async cover(): Promise<void> {
    await this.lock();
    const requests = topicRequests(this.options.admin, this.options.topic);
    for (const [segmentId, topic] of this.uncovered) {
      await this.subscribe(segmentId, topic, 0, await requests.isSealedEmpty?.(segmentId, this.options.subscription));
    }
    this.uncovered.clear();
  }

  async acknowledge(segmentId: number, acknowledgement: Acknowledgement): Promise<void> {
    const segment = this.segments.get(segmentId);
    if (segment === undefined) throw new Error(`${this.cluster}, segment ${segmentId}: it is not locked`);
    await segment.held.acknowledge(detached(acknowledgement));
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.segments.values(), ({ held }) => held.consumer?.close()));
  }

  /** Resolves when a segment has delivered its backlog, or has passed `upTo`. */
  private async readLocked(segment: LockedSegment, read: SegmentRead): Promise<void> {
    const { segmentId, held, backlog } = segment;
    const { upTo, mayWithhold, signal } = read;
    if (held.at !== undefined)
      throw new Error(`${this.cluster}: a subscription can be read only once until it is closed`);
    const answer = await held.ask();
    const target = { backlog, end: entryAt(answer.last), upTo };
    if (hasNothingToRead(target, answer.markDelete)) return;
    let first: SourcePosition | undefined;
    let count = 0;
    for (let silentMs = 0; ;) {
      const entries = await held.next(signal);
      signal.throwIfAborted();
      visitAll(segment, entries, read);
      [first, count] = [first ?? entries[0]?.position, count + entries.length];
      silentMs = entries.length === 0 ? silentMs + POLL_MS : 0;
      const verdict = judgeBacklogRead(target, { at: held.at, count, isSilent: silentMs > 0 });
      if (verdict === 'reachedUpTo') return;
      if (verdict === 'continues') continue;
      // The first count may include markers, which are never delivered, and the current count may include new entries.
      if (verdict === 'complete' || count >= ((await this.backlogOf(segmentId)) ?? backlog)) break;
      if (silentMs > SILENCE_MS) throw new Error(`${held.place} delivers no more entries. A transaction may be open`);
    }
    await this.checkDelivered(segment, { first, count, mayWithhold });
  }

  /** Throws if the delivered entries match the broker's count, but are not the whole backlog. */
  private async checkDelivered(
    { segmentId, topic, held, backlog }: LockedSegment,
    { first, count, mayWithhold }: { first: SourcePosition | undefined; count: number; mayWithhold: boolean },
  ): Promise<void> {
    // If the broker has dropped entries that it had delivered, a smaller backlog does not show that the read is complete.
    if (count < backlog && first !== undefined && hasReached(await held.position(), first))
      throw new Error(`${held.place}: messages have expired while the backlog was read`);
    // New entries may have made up the count for those that an open transaction has acknowledged.
    const last = held.at;
    if (!mayWithhold || last === undefined || count >= ((await this.backlogOf(segmentId)) ?? count + 1)) return;
    if (await hasWithheld(this.options, { segmentId, topic, count, last }))
      throw new Error(`${held.place} does not deliver its whole backlog. A transaction may be open`);
  }

  /** A closed consumer is harmless only if its segment is empty or deleted. */
  private async unlessEmptied({ segmentId, held }: LockedSegment, error: unknown): Promise<void> {
    if (held.failure === undefined) throw error;
    if ((await this.backlogOf(segmentId)) !== 0 && (await segmentTopicsOf(this.options)).has(segmentId)) throw error;
  }

  private async backlogOf(segmentId: number): Promise<number | undefined> {
    return (await statisticsOf(this.options)).backlogs.get(segmentId);
  }

  /** Connects an exclusive consumer to each segment that has the subscription, and forgets deleted segments. */
  private async lock(): Promise<void> {
    const topics = await segmentTopicsOf(this.options);
    const { backlogs, unavailable, consumers } = await statisticsOf(this.options);
    if (consumers > 0) {
      const { subscription, cluster } = this.options;
      throw new IsthmusError('invalidOperation', `applications consume ${subscription} on ${cluster}. Stop them first`);
    }
    for (const segmentId of [...this.segments.keys()]) if (!topics.has(segmentId)) this.segments.delete(segmentId);
    this.uncovered = new Map();
    for (const [segmentId, topic] of topics) {
      if (this.spared.has(segmentId)) continue;
      const [backlog, locked] = [backlogs.get(segmentId), this.segments.get(segmentId)];
      if (backlog === undefined) {
        if (locked !== undefined || unavailable.includes(segmentId)) {
          throw new Error(`${this.cluster}, segment ${segmentId}: the broker does not report its backlog now`);
        }
        if (this.options.staysPartial !== true) this.uncovered.set(segmentId, topic);
      } else if (locked === undefined) await this.subscribe(segmentId, topic, backlog);
      else this.segments.set(segmentId, { ...locked, backlog });
    }
  }

  private async subscribe(segmentId: number, topic: string, backlog: number, startsAtEnd = false): Promise<void> {
    const { subscription } = this.options;
    const held = await HeldPartition.lock(this.options, segmentId, { topic, subscription, startsAtEnd });
    this.segments.set(segmentId, { segmentId, topic, held, backlog });
  }
}
