/** What all topics and peers of a replication share. */
import type { BatchFormat, Layout, RebatchBudget } from '../../send-queue/index.js';
import type { ReadHabit } from '../../send-queue/internal.js';
import type { ClusterClock } from '../clock.js';
import type { FirstCopy } from '../link/index.js';
import type { NodeShare } from '../node-share.js';
import type { Unsent } from '../origins/index.js';
import type { ClusterSettings } from '../settings.js';
import type { ClusterStore, TopicId } from '../store.js';
import type { StoreAccess } from '../store-access.js';
import type { Audience, Described } from '../wire/index.js';

/** Connects the topics to the members and to the layouts. Each function must be quick. */
export interface TopicHooks {
  /** False while the members are unknown, and while a member has not joined. Nothing is deletable or copied to all peers then. */
  hasAllPeers(): boolean;
  /** How far the receiver of this process is behind with the jobs of its peers. */
  receiverDelayMs(): number;
  audienceOf(topic: string, unsent: Unsent): Audience;
  /** The first copy of a life or a segment waits for the result, and fails with it. */
  beforeFirstCopy(peer: string, topic: string, layout: Layout, first: FirstCopy): Promise<void> | undefined;
  /** The exclusion or the admission of this topic for some peer is stored, or the start of a peer at the latest message. */
  onAudienceChanged(topic: TopicId): void;
  onLoss(peer: string): void;
  /** A topic is new, has come into the share of this node, or a read has shown another layout. Reads can overtake each other. */
  onTopic(topic: TopicId, layout: Layout | undefined): void;
  onGone(topic: TopicId): void;
  /** This node has got topics of another node. */
  onTakenOver(): void;
  /** The rule of this peer has changed its result for the topic. */
  onAdmissionChanged(topic: TopicId, peer: string): void;
  onDescribed(topic: TopicId, layout: Layout | undefined, peer: string, described: Described): void;
}

/** The polls of all topics, as a pair needs them. */
export interface Polls {
  /** The elapsed time up to which the store has named its changes. */
  readonly list: { readonly seenAtMs: number };
  isUnchanged(topic: string): boolean;
  pollInstead(topic: string): void;
  /** A pair of this topic has got a later `seenAtMs`. */
  takeSeen(topic: string): void;
}

export interface Context<Data, Message> {
  readonly clock: ClusterClock;
  /** Each call for a topic goes through `access`. */
  readonly store: Pick<ClusterStore<Data>, 'listTopics' | 'changes' | 'keepsTags'>;
  /** Undefined if this process sends all topics. */
  readonly sharing: NodeShare | undefined;
  readonly access: StoreAccess<Data>;
  readonly settings: ClusterSettings;
  readonly format: BatchFormat<Data, Message>;
  readonly budget: RebatchBudget | undefined;
  readonly hooks: TopicHooks;
  readonly readHabit: ReadHabit;
  polls(): Polls;
  /** True while the store cannot keep up with the copies in either direction. Work that can wait must then leave it to them. */
  isStoreBusy(): boolean;
  /** A loop has found that the store of this cluster was restored. */
  onSourceRestored(): void;
}
