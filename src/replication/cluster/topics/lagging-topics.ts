/** Lists the topics that a peer does not have whole, or is not known to have whole. It visits at most `limit` of the quiet topics. */
import { checkInteger, checkObject, refuseArgument } from '../../../modules/errors.js';
import type { MessageHashes } from '../../send-queue/index.js';
import type { LaggingTopic, LaggingTopicsOptions } from '../peer-status.js';
import type { Catalog } from './catalog.js';
import type { ChangePoller } from './change-poller.js';
import { FAR_BEHIND_MS } from './lag.js';
import { summaryOf } from './pair-status.js';
import type { PeerSender } from './peer-sender.js';

const DEFAULT_LIMIT = 100;

interface LaggingSources<Data, Message extends MessageHashes> {
  readonly catalog: Catalog<Data, Message>;
  readonly poller: ChangePoller<Data, Message>;
  readonly senders: ReadonlyMap<string, PeerSender<Data, Message>>;
  /** All peers, also those without a sender. Undefined while they are unknown. */
  readonly members: readonly string[] | undefined;
  /** The elapsed time of the clock. */
  readonly nowMs: number;
}

export function laggingTopics<Data, Message extends MessageHashes>(
  sources: LaggingSources<Data, Message>,
  options: LaggingTopicsOptions,
): LaggingTopic[] {
  const { catalog, senders, members } = sources;
  checkObject('options', options);
  const { peer, limit = DEFAULT_LIMIT } = options;
  checkInteger('options.limit', limit, 1);
  if (peer !== undefined && (typeof peer !== 'string' || members?.includes(peer) === false)) {
    refuseArgument('options.peer', peer, 'a peer of this cluster');
  }
  const peers = peer === undefined ? (members ?? [...senders.keys()]) : [peer];
  const found = peers.flatMap((name) => {
    const sender = senders.get(name);
    if (sender === undefined) return withoutPairs(sources, name, catalog.names, limit);
    return [...withoutPairs(sources, name, catalog.unread.keys(), limit), ...withPairs(sources, sender, limit)];
  });
  return highest(found, limit);
}

function withPairs<Data, Message extends MessageHashes>(
  { poller, nowMs }: LaggingSources<Data, Message>,
  sender: PeerSender<Data, Message>,
  limit: number,
): LaggingTopic[] {
  const { tally, lag, link } = sender;
  const pairs = new Set(tally.troubled);
  let left = limit;
  for (const { member, atMs } of tally.quiet) {
    if (left-- === 0 || (!link.isPaused && nowMs - atMs <= FAR_BEHIND_MS)) break;
    pairs.add(member);
  }
  const lags = Array.from(pairs, (pair) => ({ pair, lagMs: lag.ofPair(pair, nowMs) }));
  return highest(lags, limit).map(({ pair }) => {
    const { id } = pair.topic;
    return { ...summaryOf(sender, pair, poller.failureOf(id.name), nowMs), topic: id };
  });
}

/** Nothing is known of a topic whose facts are unread, or whose peer has no sender. */
function withoutPairs<Data, Message extends MessageHashes>(
  { catalog, poller, senders }: LaggingSources<Data, Message>,
  peer: string,
  names: Iterable<string>,
  limit: number,
): LaggingTopic[] {
  const sender = senders.get(peer);
  const cause = sender === undefined ? 'the peer is absent, or has not joined yet' : 'the topic has not been read yet';
  const found: LaggingTopic[] = [];
  for (const name of names) {
    if (found.length === limit) break;
    found.push({
      peer,
      state: sender?.link.isPaused ? 'paused' : 'starting',
      reason: poller.failureOf(name) ?? cause,
      lagMs: undefined,
      backlog: undefined,
      topic: catalog.get(name)?.id ?? { name, generation: undefined },
    });
  }
  return found;
}

/** An unknown lag can be the highest. */
function highest<Item extends { readonly lagMs: number | undefined }>(items: Item[], limit: number): Item[] {
  return items.sort((a, b) => (b.lagMs ?? Number.MAX_VALUE) - (a.lagMs ?? Number.MAX_VALUE)).slice(0, limit);
}
