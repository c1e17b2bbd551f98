/**
 * Takes over an application's subscription, to read its backlog and acknowledge selected entries. An exclusive consumer on each
 * segment locks out the application's own consumers.
 */
import { countMessages, isAfter, type SourcePosition } from '../../../core/entry/index.js';
import { IsthmusError, messageOf } from '../../../core/errors.js';
import { systemClock } from '../../../platform/index.js';
import type { Acknowledgement, BacklogReadOptions, DeliveredEntry, LockedSubscription } from '../../../ports/index.js';
import { type Consumer, reasonOf, SERVER_ERROR } from '../protocol/index.js';
import { boundAt, entryAt, lastPositionOf, openReader, SILENCE_MS } from '../reading/index.js';
import { topicRequests } from '../topic/index.js';
import { acknowledgeOn, NEVER } from './acknowledge.js';
import { type PulsarSubscriptionOptions, statisticsOf } from './observe.js';
import { boundsOf, segmentTopicsOf } from './segments.js';
import { checkTransactions } from './transactions.js';
import { hasWithheld } from './withheld.js';

type Visit = (segmentId: number, entry: DeliveredEntry) => void;

/** Maximum number of prefetched messages. */
const FLOW_MESSAGES = 10_000;
const POLL_MS = 200;

/** Takes over a subscription. Throws if the topic has no subscription with this name. */
export async function lockSubscription(options: PulsarSubscriptionOptions): Promise<LockedSubscription> {
  await statisticsOf(options);
  return new Locked(options);
}

class LockedSegment {
  /** Number of unacknowledged entries in this segment, as last read from the topic's statistics. */
  backlog = 0;
  consumer: Consumer | undefined;
  /** Number of entries that the broker has delivered from this segment, and the first and last of them. */
  delivered = 0;
  /** How long the read has waited for the next entry. */
  silentMs = 0;
  first: SourcePosition | undefined;
  last: SourcePosition | undefined;
  visit: ((entry: DeliveredEntry) => void) | undefined;
  failure: string | undefined;
  /** True if the messages that a batch lacks may be acknowledged only in an open transaction. They then count as unacknowledged. */
  isBitmapUnproven = false;

  constructor(readonly topic: string) {}
}

class Locked implements LockedSubscription {
  private readonly segments = new Map<number, LockedSegment>();
  /** The Pulsar topics of the segments that lack the subscription. */
  private uncovered = new Map<number, string>();

  constructor(private readonly options: PulsarSubscriptionOptions) {}

  get cluster(): string {
    return this.options.cluster;
  }

  async ends(): Promise<ReadonlyMap<number, SourcePosition>> {
    await this.lock();
    return boundsOf(this.options, this.options.subscription);
  }

  async read(visit: Visit, { upTo, signal = NEVER }: BacklogReadOptions = {}): Promise<void> {
    // Read only the segments that exist now. New segments contain only entries that were published after this read began.
    await this.lock();
    const isWanted = ([segmentId]: readonly [number, unknown]) => upTo?.has(segmentId) ?? true;
    const locked = new Map([...this.segments].filter(isWanted));
    const topics = [...locked.values()].flatMap(({ backlog, topic }) => (backlog > 0 ? topic : []));
    const unproven = await checkTransactions(this.options, topics);
    for (const segment of locked.values()) segment.isBitmapUnproven = unproven.has(segment.topic);
    await this.readLocked(locked, visit, upTo, signal);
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

  async acknowledge(segmentId: number, { upTo, entries }: Acknowledgement): Promise<void> {
    const isNew = upTo !== undefined && isAfter(upTo, await this.markDelete(segmentId));
    await acknowledgeOn(
      this.segments.get(segmentId)?.consumer,
      { ...(isNew && { upTo }), entries },
      this.place(segmentId),
    );
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.segments.values(), ({ consumer }) => consumer?.close()));
  }

  /** Waits until each segment has delivered its backlog, or has passed its position in `upTo`. */
  private async readLocked(
    open: Map<number, LockedSegment>,
    visit: Visit,
    upTo: BacklogReadOptions['upTo'],
    signal: AbortSignal,
  ): Promise<void> {
    const lastIds = new Map<number, SourcePosition | undefined>();
    try {
      for (const [segmentId, segment] of open) {
        if (segment.delivered > 0)
          throw new Error(`${this.cluster}: a subscription can be read only once until it is closed`);
        const answer = await segment.consumer?.lastMessageId();
        lastIds.set(segmentId, answer?.type === 'answered' ? entryAt(answer.last) : undefined);
        segment.visit = (entry) => visit(segmentId, entry);
        segment.consumer?.flow(FLOW_MESSAGES);
      }
      while (open.size > 0) {
        const before = deliveredBy(open);
        await systemClock.sleep(POLL_MS, signal);
        const delivered = deliveredBy(open);
        const { backlogs } = await statisticsOf(this.options);
        for (const [segmentId, segment] of open) {
          const [count = 0, left, bound] = [delivered.get(segmentId), backlogs.get(segmentId), upTo?.get(segmentId)];
          if (segment.failure !== undefined) {
            // A closed consumer is harmless only if its segment is empty or deleted.
            if (left !== 0 && (await segmentTopicsOf(this.options)).has(segmentId)) throw new Error(segment.failure);
          } else if (bound === undefined || isAfter(bound, segment.last)) {
            // The first count may include markers, which are never delivered, and the current count may include new entries.
            const isSilent = segment.delivered === before.get(segmentId);
            segment.silentMs = isSilent ? segment.silentMs + POLL_MS : 0;
            if (count < Math.min(segment.backlog, left ?? segment.backlog)) {
              if (isSilent) this.prompt(segmentId, segment);
              continue;
            }
            // A count is not trusted alone: the broker must also have delivered its last entry, or have fallen silent.
            if (isAfter(lastIds.get(segmentId), segment.last) && !isSilent) continue;
            if (count < segment.backlog) await this.checkNothingDropped(segmentId, segment);
            if (segment.isBitmapUnproven && count < (left ?? Number.POSITIVE_INFINITY))
              await this.checkNothingWithheld(segmentId, segment);
          }
          segment.visit = undefined;
          open.delete(segmentId);
        }
      }
    } finally {
      for (const segment of open.values()) segment.visit = undefined;
    }
  }

  /** While a segment is being sealed, the broker can stop delivering before its last entries. New permits make it read again. */
  private prompt(segmentId: number, { consumer, silentMs }: LockedSegment): void {
    if (silentMs > SILENCE_MS)
      throw new Error(`${this.place(segmentId)} delivers no more entries. A transaction may be open`);
    consumer?.flow(1);
  }

  /** If the broker has dropped entries that it had delivered, a smaller backlog does not show that the read is complete. */
  private async checkNothingDropped(segmentId: number, { first }: LockedSegment): Promise<void> {
    if (first === undefined || isAfter(first, await this.markDelete(segmentId))) return;
    throw new Error(`${this.place(segmentId)}: messages have expired while the backlog was read`);
  }

  /** New entries may have made up the count for those that an open transaction has acknowledged. */
  private async checkNothingWithheld(
    segmentId: number,
    { topic, delivered: count, last }: LockedSegment,
  ): Promise<void> {
    if (last !== undefined && (await hasWithheld(this.options, { segmentId, topic, count, last })))
      throw new Error(`${this.place(segmentId)} does not deliver its whole backlog. A transaction may be open`);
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
      const [backlog, locked] = [backlogs.get(segmentId), this.segments.get(segmentId)];
      if (backlog === undefined) {
        if (locked !== undefined || unavailable.includes(segmentId)) {
          throw new Error(`${this.place(segmentId)}: the broker does not report its backlog now`);
        }
        if (this.options.staysPartial !== true) this.uncovered.set(segmentId, topic);
      } else if (locked === undefined) await this.subscribe(segmentId, topic, backlog);
      else locked.backlog = backlog;
    }
  }

  /** Connects the exclusive consumer. If the segment lacks the subscription, this creates it at the first entry. */
  private async subscribe(segmentId: number, topic: string, backlog: number, startsAtEnd = false): Promise<void> {
    const { client, subscription } = this.options;
    const segment = new LockedSegment(topic);
    segment.backlog = backlog;
    const result = await client.subscribe(
      { topic, subscription, durable: true, ...(startsAtEnd && { startsAtEnd }) },
      {
        onEntry: ({ ledgerId, entryId, bytes, ackSet }) => {
          const position = { ledgerId, entryId };
          if (!isAfter(position, segment.last)) {
            // The broker delivers the backlog again when a transaction is aborted. The first delivery lacked its messages.
            segment.visit = undefined;
            segment.failure = `${this.place(segmentId)}: a transaction was aborted while the backlog was read`;
          }
          segment.delivered++;
          segment.first ??= position;
          segment.last = position;
          if (segment.visit === undefined) return;
          segment.consumer?.flow(countMessages(bytes));
          try {
            segment.visit(
              ackSet === undefined || segment.isBitmapUnproven ? { position, bytes } : { position, bytes, ackSet },
            );
          } catch (error) {
            // No later entry may be visited: a cumulative acknowledgement of it would cover this one.
            segment.visit = undefined;
            segment.failure = `${this.place(segmentId)}, entry ${ledgerId}:${entryId}: ${messageOf(error)}`;
          }
        },
        onClosed: (closed) => {
          segment.failure = `${this.place(segmentId)}: ${reasonOf(closed)}`;
        },
      },
    );
    if (result.type === 'refused' && result.code === SERVER_ERROR.consumerBusy) {
      throw new Error(`${this.place(segmentId)}: another consumer or isthmus process is using ${subscription}`);
    }
    if (result.type !== 'subscribed') throw new Error(`${this.place(segmentId)}: ${reasonOf(result)}`);
    segment.consumer = result.consumer;
    this.segments.set(segmentId, segment);
  }

  private async markDelete(segmentId: number) {
    const answer = await this.segments.get(segmentId)?.consumer?.lastMessageId();
    if (answer?.type === 'answered') return answer.markDelete;
    throw new Error(`${this.place(segmentId)}: ${answer === undefined ? 'it is not locked' : reasonOf(answer)}`);
  }

  private place(segmentId: number): string {
    return `${this.cluster}, segment ${segmentId}`;
  }
}

function deliveredBy(segments: ReadonlyMap<number, LockedSegment>): ReadonlyMap<number, number> {
  return new Map(Array.from(segments, ([segmentId, { delivered }]) => [segmentId, delivered]));
}
