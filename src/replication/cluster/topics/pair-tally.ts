/** Counts the pairs of one peer as they change, so that a status need not visit the quiet topics. */
import { formatSourcePosition } from '../../../modules/entry/index.js';
import { show } from '../../../modules/errors.js';
import type { MessageHashes } from '../../send-queue/index.js';
import type { BlockedBatch, PeerStatus, TopicCounts, TopicPeerStatus } from '../peer-status.js';
import { ByAge } from './by-age.js';
import type { Pair } from './pair.js';

const MAX_BLOCKED = 100;

type State = TopicPeerStatus['state'];

/** What the sending knows about a peer. */
export interface SenderStatus extends Omit<PeerStatus, 'skippedBatches' | 'losses' | 'convergence'> {
  /** The topics whose calls fail now, and the report of one of them. */
  readonly failing: { readonly count: number; readonly example: string | undefined };
  /** The age of the oldest write that is known and unconfirmed. The rest of the lag is time without a look. */
  readonly knownLagMs: number;
  /** The topic with the oldest look. Undefined if the list of topics is older. */
  readonly leastSeenTopic: string | undefined;
  /** Names one topic that waits, and says why. */
  readonly waitingExample: string | undefined;
}

export class PairTally<Data, Message extends MessageHashes> {
  readonly lagging = new Set<Pair<Data, Message>>();
  /** The other pairs by their last look, apart from those that follow the list of changes. */
  readonly quiet = new ByAge<Pair<Data, Message>>();
  readonly unreadable = new Set<Pair<Data, Message>>();
  readonly #failing = new Set<Pair<Data, Message>>();
  /** All other pairs have caught up. */
  readonly #byState: Readonly<Record<Exclude<State, 'caughtUp'>, Set<Pair<Data, Message>>>> = {
    starting: new Set(),
    copying: new Set(),
    waiting: new Set(),
    blocked: new Set(),
    paused: new Set(),
  };
  readonly #pins = new Map<Pair<Data, Message>, number>();

  constructor(private readonly pairs: ReadonlySet<Pair<Data, Message>>) {}

  /** The pairs that lag, fail or have not caught up. A pair can occur several times. */
  get troubled(): Pair<Data, Message>[] {
    return [this.lagging, this.#failing, ...Object.values(this.#byState)].flatMap((pairs) => [...pairs]);
  }

  get followsList(): boolean {
    return this.pairs.size > this.lagging.size + this.quiet.size;
  }

  /** True if the peer has dropped batches, whose age and number are unknown. */
  get hasDrops(): boolean {
    const { blocked, waiting, paused } = this.#byState;
    return [blocked, waiting, paused].some((pairs) => pairs.values().some(({ drops }) => drops.length > 0));
  }

  take(pair: Pair<Data, Message>): void {
    const { state } = pair;
    include(this.lagging, pair, pair.lag !== undefined);
    if (pair.lag !== undefined || pair.followsList) this.quiet.delete(pair);
    else if (this.quiet.timeOf(pair) !== pair.seenAtMs) this.quiet.set(pair, pair.seenAtMs);
    include(this.unreadable, pair, pair.isUnreadable);
    include(this.#failing, pair, pair.failure !== undefined && state !== 'paused');
    if (state !== 'caughtUp' && this.#byState[state].has(pair)) return;
    for (const pairs of Object.values(this.#byState)) pairs.delete(pair);
    if (state !== 'caughtUp') this.#byState[state].add(pair);
  }

  /** Counts the sealed segments that the peer still needs. */
  takePins(pair: Pair<Data, Message>): void {
    let pins = 0;
    for (const segment of pair.topic.layout?.segments.values() ?? []) {
      if (segment.state === 'sealed' && !pair.isDrained(segment)) pins++;
    }
    if (pins > 0) this.#pins.set(pair, pins);
    else this.#pins.delete(pair);
  }

  remove(pair: Pair<Data, Message>): void {
    const { lagging, quiet, unreadable } = this;
    const all = [lagging, quiet, unreadable, this.#failing, this.#pins, ...Object.values(this.#byState)];
    for (const pairs of all) pairs.delete(pair);
  }

  /** `unread` is the number of topics that have no pair yet. */
  counts(unread: number, isPeerPaused: boolean): TopicCounts {
    const { starting, copying, waiting, blocked, paused } = this.#byState;
    if (isPeerPaused) {
      return { starting: 0, caughtUp: 0, copying: 0, waiting: 0, blocked: 0, paused: this.pairs.size + unread };
    }
    return {
      starting: starting.size + unread,
      caughtUp: this.pairs.size - starting.size - copying.size - waiting.size - blocked.size - paused.size,
      copying: copying.size,
      waiting: waiting.size,
      blocked: blocked.size,
      paused: paused.size,
    };
  }

  details(): Pick<SenderStatus, 'blocked' | 'pinnedSegments' | 'failing' | 'waitingExample'> {
    const [failing] = this.#failing;
    const [waiting] = this.#byState.waiting;
    let pinnedSegments = 0;
    for (const pins of this.#pins.values()) pinnedSegments += pins;
    return {
      blocked: this.#blocked(),
      pinnedSegments,
      failing: { count: this.#failing.size, example: failing?.failure },
      waitingExample: waiting && `${show(waiting.topic.id.name)}: ${waiting.refusal}`,
    };
  }

  #blocked(): BlockedBatch[] {
    const batches: BlockedBatch[] = [];
    for (const { sender, topic, blockages, drops } of this.#byState.blocked) {
      for (const { segmentId, position, reason } of [...blockages, ...drops]) {
        if (batches.length === MAX_BLOCKED) return batches;
        batches.push({
          peer: sender.name,
          topic: topic.id,
          segmentId,
          position: formatSourcePosition(position),
          reason,
        });
      }
    }
    return batches;
  }
}

function include<Member>(set: Set<Member>, member: Member, isIncluded: boolean): void {
  if (isIncluded) set.add(member);
  else set.delete(member);
}
