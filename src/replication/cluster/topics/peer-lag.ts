/** The lag of one peer: the age that a write which it lacks can have at most, whether or not that write is known. */
import type { MessageHashes } from '../../send-queue/index.js';
import type { Backlogs } from './backlogs.js';
import type { Catalog } from './catalog.js';
import type { ChangePoller } from './change-poller.js';
import type { Pair } from './pair.js';
import type { PairTally, SenderStatus } from './pair-tally.js';

interface LagSources<Data, Message extends MessageHashes> {
  readonly catalog: Catalog<Data, Message>;
  readonly poller: ChangePoller<Data, Message>;
  readonly tally: PairTally<Data, Message>;
  readonly backlogs: Backlogs<Data, Message>;
}

/** Each function takes the elapsed time of the clock, and visits only the pairs with a known write. */
export class PeerLag<Data, Message extends MessageHashes> {
  constructor(private readonly sources: LagSources<Data, Message>) {}

  /** The peer has each write from before `atMs`. The topic is undefined if the list of topics is older than each look. */
  get leastSeen(): { readonly atMs: number; readonly topic: string | undefined } {
    const { catalog, poller, tally } = this.sources;
    let atMs = tally.followsList ? Math.min(catalog.seenAtMs, poller.list.seenAtMs) : catalog.seenAtMs;
    let topic: string | undefined;
    const quiet = tally.quiet.oldest?.member;
    for (const pair of quiet === undefined ? tally.lagging : [quiet, ...tally.lagging]) {
      if (pair.seenAtMs >= atMs) continue;
      atMs = pair.seenAtMs;
      topic = pair.topic.id.name;
    }
    return { atMs, topic };
  }

  ofPair(pair: Pair<Data, Message>, nowMs: number): number | undefined {
    if (!this.#isKnown(pair) || pair.drops.length > 0) return undefined;
    return Math.max(nowMs - pair.seenAtMs, this.#knownLagMsOf(pair, nowMs));
  }

  status(nowMs: number): Pick<SenderStatus, 'lagMs' | 'knownLagMs' | 'leastSeenTopic'> {
    const { catalog, poller, tally } = this.sources;
    const { atMs, topic } = this.leastSeen;
    let isKnown = !catalog.isBlind && !poller.failsOnUnread && tally.unreadable.size === 0 && !tally.hasDrops;
    let knownLagMs = 0;
    for (const pair of tally.lagging) {
      // Its owner shows the lag of a borrowed topic. Otherwise steady waits would keep the lag of this node unknown.
      if (catalog.isOfOtherNode(pair.topic.id.name)) continue;
      // Until its first comparison, a pair has a lag without a known write.
      if (this.#isKnown(pair) || pair.state !== 'starting')
        knownLagMs = Math.max(knownLagMs, this.#knownLagMsOf(pair, nowMs));
      isKnown &&= this.#isKnown(pair);
    }
    return { lagMs: isKnown ? Math.max(knownLagMs, nowMs - atMs) : undefined, knownLagMs, leastSeenTopic: topic };
  }

  #isKnown(pair: Pair<Data, Message>): boolean {
    return !pair.isUnreadable && (pair.isLagKnown || this.sources.backlogs.oldestMsOf(pair) !== undefined);
  }

  #knownLagMsOf(pair: Pair<Data, Message>, nowMs: number): number {
    return nowMs - Math.min(pair.lag?.sinceMs ?? nowMs, this.sources.backlogs.oldestMsOf(pair) ?? nowMs);
  }
}
