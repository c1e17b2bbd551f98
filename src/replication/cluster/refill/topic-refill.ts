/**
 * Sends one peer the copies of one origin that it lacks in a topic. It reads like a consumer whose token is the frontier of the peer, has one
 * request under way, and stores no progress.
 */
import { Frontier, type OriginPlace } from '../../../modules/dedup-keys/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import type { StoredBatch } from '../../send-queue/index.js';
import { COPY_BYTES } from '../../send-queue/internal.js';
import {
  type Audience,
  GAP_LIFE,
  lackedBy,
  newerAudience,
  parseTag,
  placesBefore,
  refillBarOf,
} from '../origins/index.js';
import { type Visitor, Walk } from '../reader/index.js';
import { readFacts } from '../records.js';
import type { ReadLimit, SegmentRead, TopicReads } from '../store.js';
import { creationOf, type Refilled, type Refusal } from '../wire/index.js';
import { askPeer, frontierOf, type Had, type RefillContext, type RefillPeer } from './context.js';

/** Such a request passes a proxy with the usual limit of 1 MB. */
const REQUEST_BYTES = 768 * 1024;
const READ: ReadLimit = { maxBatches: 4_000, maxBytes: 4 * 2 ** 20 };

/** What outlasts an attempt. */
export interface RefillState {
  copies: number;
  /** Each failed attempt halves the requests. */
  failures: number;
}

export interface RefillRules {
  readonly acceptsGaps: boolean;
  /** Throws once the caller has given up. */
  checkSignal(): void;
}

export interface RefillOutcome {
  readonly isWithheld: boolean;
  /** The messages that the peer lacks, and that this cluster cannot send. */
  readonly gaps: readonly OriginPlace[];
}

export class TopicRefill<Data> implements Visitor<Data> {
  /** What the peer has answered last. */
  #confirmed = Frontier.of();
  /** What the peer will have after the next request. */
  #planned = Frontier.of();
  #audience: Audience | undefined;
  #next = newRequest<Data>();
  readonly #gaps: OriginPlace[] = [];
  readonly #reads: TopicReads<Data>;

  constructor(
    private readonly context: RefillContext<Data>,
    private readonly peer: RefillPeer<Data>,
    private readonly had: Had,
    private readonly rules: RefillRules,
    private readonly state: RefillState,
  ) {
    this.#reads = context.access.inBackground().topic(had.topic.name);
  }

  /** Rejects after a failure, or a restore of either cluster. A new attempt then goes on from what the peer has. */
  async run(): Promise<RefillOutcome> {
    const { had, peer } = this;
    const { origin } = had;
    const shown = await this.#askForFrontier();
    this.#confirmed = frontierOf(shown, had.topic);
    this.#planned = this.#confirmed;
    if (lackedBy(this.#confirmed, had.frontier, origin).length === 0) return { isWithheld: false, gaps: [] };
    this.#audience = newerAudience(had.audience, 'audience' in shown ? shown.audience : undefined);
    if (peer.name !== origin && this.#audience?.names.includes(peer.name) !== true)
      return { isWithheld: true, gaps: [] };

    const isAtEnd = await new Walk(this.#reads, had.layout, new Map()).run(this);
    await this.#send();
    // The last copies of some keys are deleted, or have no tag.
    if (isAtEnd && this.#passGaps(lackedBy(this.#planned, had.frontier, origin))) await this.#send();
    return { isWithheld: false, gaps: this.#gaps };
  }

  room(): ReadLimit {
    this.rules.checkSignal();
    return READ;
  }

  async take(_: Segment, { batches }: SegmentRead<Data>): Promise<number> {
    for (const [i, batch] of batches.entries()) {
      const tag = batch.isCopy && batch.tag ? parseTag(batch.tag) : undefined;
      if (tag?.origin !== this.had.origin || refillBarOf(this.#planned, tag).includes(tag)) continue;
      const gaps = placesBefore(tag).filter((place) => !this.#planned.hasPassed(place));
      // The peer passes the gaps of a request before it takes the copies.
      if (gaps.length > 0 || !this.#hasRoomFor(batch)) await this.#send();
      if (!this.#passGaps(gaps)) return i;
      this.#add(batch);
      this.#planned = this.#planned.with(tag);
    }
    return batches.length;
  }

  async #askForFrontier(): Promise<Refilled | Refusal> {
    const { context, peer, had } = this;
    let answer = await askPeer(peer, had);
    if (answer.type === 'missing' && context.settings.createTopics) {
      answer = await askPeer(peer, had, { create: creationOf(had.facts.layout) });
    }
    while (answer.type === 'refilled' && answer.state === 'reading') {
      this.rules.checkSignal();
      answer = await askPeer(peer, had);
    }
    return answer;
  }

  /** Returns false if the refill must stop before these gaps. */
  #passGaps(gaps: readonly OriginPlace[]): boolean {
    this.#gaps.push(...gaps);
    if (!this.rules.acceptsGaps) return gaps.length === 0;
    const givenUp = Frontier.of(gaps.map((place) => ({ ...place, life: GAP_LIFE })));
    this.#next.gaps = this.#next.gaps.join(givenUp);
    this.#planned = this.#planned.join(givenUp);
    return true;
  }

  #hasRoomFor({ data }: StoredBatch<Data>): boolean {
    const { context, state } = this;
    const { batches, batchBytes } = this.#next;
    const limit = Math.min(REQUEST_BYTES, context.settings.maxRequestBytes) / 2 ** state.failures;
    return batchBytes + context.sizeOf(data) + (batches.length + 1) * COPY_BYTES <= limit;
  }

  #add({ data, tag = '' }: StoredBatch<Data>): void {
    this.#next.batches.push(data);
    this.#next.tags.push(tag);
    this.#next.batchBytes += this.context.sizeOf(data);
  }

  async #send(): Promise<void> {
    const { had, state } = this;
    const { batches, batchBytes, tags, gaps } = this.#next;
    if (batches.length === 0 && gaps.places().length === 0) return;
    this.#next = newRequest();
    this.rules.checkSignal();
    // After a failover between two reads, a segment could lack copies that come before those of its children.
    const { life, generation } = await readFacts(this.#reads);
    if (life !== had.facts.life || generation !== had.topic.generation)
      throw new Error('the store has changed during the call');
    const refill = { expected: this.#confirmed.toString(), gaps: gaps.toString(), audience: this.#audience, tags };
    const answer = await askPeer(this.peer, had, { refill, load: { batches, batchBytes } });
    this.#confirmed = frontierOf(answer, had.topic);
    if (!('copies' in answer)) throw new Error('the peer has lost copies during the call');
    state.copies += answer.copies;
    this.#planned = this.#confirmed;
  }
}

interface NextRequest<Data> {
  readonly batches: Data[];
  readonly tags: string[];
  batchBytes: number;
  gaps: Frontier;
}

function newRequest<Data>(): NextRequest<Data> {
  return { batches: [], tags: [], batchBytes: 0, gaps: Frontier.of() };
}
