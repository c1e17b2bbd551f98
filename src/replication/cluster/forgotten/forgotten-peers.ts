/**
 * A cluster that sends to this cluster usually needs this cluster's messages too. While such a sender is neither a peer nor declared, only
 * the copies before the first own message of a segment may be deleted. So a standby without own messages goes on as before.
 */
import { earliest, type SourcePosition } from '../../../modules/entry/index.js';
import { show } from '../../../modules/errors.js';
import type { Segment } from '../../../modules/layout/index.js';
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { ClusterClock } from '../clock.js';
import type { ReceiverOptions } from '../options.js';
import type { OtherSender } from '../peers/index.js';
import type { TopicId } from '../store.js';
import type { LimitedStore } from '../store-access.js';
import { declaredSenders } from './option.js';
import type { SegmentSearch } from './own-message-search.js';
import { OwnMessages } from './own-messages.js';

/** A new cluster sends before the other clusters have added it, so the report waits for this time. */
const JOIN_MS = 60_000;

export interface ForgottenOptions<Data> extends ReceiverOptions {
  readonly store: LimitedStore<Data>;
  readonly clock: ClusterClock;
  readonly receivesOnlyFrom: readonly string[] | undefined;
  /** The senders that are no peers, and were not removed. */
  otherSenders(): readonly OtherSender[];
}

export interface ForgottenStatus {
  /** The senders that have been neither a peer nor declared for longer than a join takes. */
  readonly senders: readonly string[];
  /** It is undefined while the topics are read for the first time. */
  readonly hasOwnMessages: boolean | undefined;
}

export class ForgottenPeers<Data> {
  readonly #declared: ReadonlySet<string>;
  readonly #topics = new Set<string>();
  /** It exists only while a sender is undeclared, so that other clusters pay nothing. */
  #ownMessages: OwnMessages<Data> | undefined;
  /** When the time for a join ends, for each stored sender. It is a time of the ticks, because `now` can jump. */
  #joinEndsMs: ReadonlyMap<string, number | undefined> = new Map();
  #reported: ReadonlySet<string> = new Set();

  /** Throws for an invalid `receivesOnlyFrom`. */
  constructor(private readonly options: ForgottenOptions<Data>) {
    this.#declared = declaredSenders(options.receivesOnlyFrom, options.cluster);
  }

  start(): void {
    this.options.clock.every(TICK_MS, () => this.#tick());
  }

  onTopic({ name }: TopicId): void {
    this.#topics.add(name);
    this.#ownMessages?.add(name);
  }

  onGone({ name }: TopicId): void {
    this.#topics.delete(name);
    this.#ownMessages?.remove(name);
  }

  onWritten(topic: string): void {
    this.#ownMessages?.lookSoon(topic);
  }

  /** Takes the position that the peers allow. */
  limitDeletable(topic: TopicId, segmentId: number, upTo: SourcePosition | undefined): SourcePosition | undefined {
    if (upTo === undefined || this.#undeclared().length === 0) return upTo;
    return earliest(upTo, this.#searchOf(topic, segmentId)?.copiesUpTo);
  }

  mayPrune(topic: TopicId, { segmentId }: Segment): boolean {
    return this.#undeclared().length === 0 || this.#searchOf(topic, segmentId)?.result === 'onlyCopies';
  }

  status(): ForgottenStatus {
    const { nowMs } = this.options.clock;
    const overdue = this.#undeclared().filter(
      (sender) => nowMs >= (this.#joinEndOf(sender) ?? Number.POSITIVE_INFINITY),
    );
    return { senders: overdue.map(({ name }) => name), hasOwnMessages: this.#ownMessages?.exist };
  }

  #undeclared(): OtherSender[] {
    return this.options.otherSenders().filter(({ name }) => !this.#declared.has(name));
  }

  /** A restart does not begin that time again, even if the clock has gone far back. */
  #joinEndOf({ name, sinceMs }: OtherSender): number | undefined {
    if (sinceMs === undefined) return undefined;
    const { clock, now } = this.options;
    return this.#joinEndsMs.get(name) ?? clock.nowMs + JOIN_MS - Math.abs(now() - sinceMs);
  }

  #searchOf(topic: TopicId, segmentId: number): Readonly<SegmentSearch> | undefined {
    const search = this.#ownMessages?.of(topic, segmentId);
    if (search?.result === 'open') this.#ownMessages?.lookSoon(topic.name);
    return search;
  }

  #tick(): void {
    const { store, clock } = this.options;
    const undeclared = this.#undeclared();
    this.#joinEndsMs = new Map(undeclared.map((sender) => [sender.name, this.#joinEndOf(sender)]));
    if (undeclared.length === 0) {
      this.#ownMessages?.close();
      this.#ownMessages = undefined;
      return;
    }
    this.#ownMessages ??= new OwnMessages(store, clock, this.#topics);
    this.#ownMessages.tick();
    const { senders, hasOwnMessages } = this.status();
    if (!hasOwnMessages) return;
    for (const peer of senders) {
      if (!this.#reported.has(peer)) clock.report('forgottenPeer', describeForgotten(peer), { peer });
    }
    this.#reported = new Set(senders);
  }
}

export function describeForgotten(sender: string): string {
  const cause = `${show(sender)} sends to this cluster and is not its peer, so it gets none of this cluster's own messages`;
  const remedy = 'Call addPeer. If it needs no messages, name it in options.receivesOnlyFrom, or call removePeer';
  return `${cause}, and they do not become deletable. ${remedy}`;
}
