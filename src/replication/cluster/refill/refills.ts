/** Connects the parts of this folder to the replication. */
import type { Layout } from '../../../modules/layout/index.js';
import type { ClusterClock } from '../clock.js';
import type { FirstCopy } from '../link/index.js';
import type { TopicRule } from '../options.js';
import { readUnsent, type Unsent } from '../origins/index.js';
import type { IncomingStatus, ReceiverStatus } from '../receiver-status.js';
import type { ClusterSettings } from '../settings.js';
import type { ClusterStore, TopicId } from '../store.js';
import type { StoreAccess } from '../store-access.js';
import { admits } from '../topic-rule.js';
import type { Audience } from '../wire/index.js';
import { announceAudience } from './announce.js';
import type { RefillContext, RefillPeer } from './context.js';
import { ReturnedCopies } from './returned-copies.js';
import { sendCopiesOf } from './send-copies.js';
import { ABSENCE_MS, Survivors, type SurvivorsStatus } from './survivors.js';
import type { SendCopiesOptions, SentCopies } from './types.js';

interface Parts<Data> {
  readonly clock: ClusterClock;
  readonly access: StoreAccess<Data>;
  readonly settings: ClusterSettings;
  readonly store: ClusterStore<Data>;
  readonly format: RefillContext<Data>['format'];
  readonly members: {
    names(): readonly string[] | undefined;
    removedNames(): readonly string[];
    ruleOf(name: string): TopicRule | undefined;
    otherSenders(): readonly { readonly name: string }[];
    readonly state: { readonly returns: number | undefined } | undefined;
    countReturn(): void;
  };
  readonly topics: {
    readonly peers: ReadonlyMap<string, RefillPeer<Data>>;
    ownNames(): readonly string[] | undefined;
    untilAllCopied(options: { peer: string; topic: string }): Promise<void>;
    forgetRestore(): void;
  };
  readonly receiver: { status(): ReceiverStatus };
}

export class Refills<Data> {
  readonly #context: RefillContext<Data>;
  readonly #returned: ReturnedCopies<Data> | undefined;
  readonly #survivors: Survivors<Data> | undefined;
  /** The count in the record of the cluster. Undefined until that is loaded. */
  #knownReturns: number | undefined;

  constructor(private readonly parts: Parts<Data>) {
    const { clock, access, settings, store, format, members, topics } = parts;
    this.#context = {
      clock,
      access,
      settings,
      senders: topics.peers,
      format,
      readAudience: async (topic) => this.audienceOf(topic, await access.read(topic, 'background', readUnsent)),
    };
    if (store.keepsTags !== true) return;
    this.#returned = new ReturnedCopies({
      ...this.#context,
      topicNames: () => topics.ownNames(),
      untilAllCopied: (peer, topic) => topics.untilAllCopied({ peer, topic }),
    });
    this.#survivors = new Survivors({
      ...this.#context,
      topicNames: () => topics.ownNames(),
      removedOrigins: () => members.removedNames(),
      silentOrigins: () => this.#silentOrigins(),
      incomingOf: (origin) => this.#incomingOf(origin),
    });
  }

  start(): void {
    this.#returned?.start();
    this.#survivors?.start();
  }

  /** A peer whose rule fails counts as excluded. */
  audienceOf(topic: string, { history }: Unsent): Audience {
    const { settings, members } = this.parts;
    const { names = [], excluded } = Object.groupBy(members.names() ?? [], (peer) =>
      admits(members.ruleOf(peer), topic) ? 'names' : 'excluded',
    );
    const histories = [...history].filter(([peer]) => names.includes(peer));
    return { atMs: settings.now(), names, excluded, ...(histories.length > 0 && { histories }) };
  }

  announce(topic: TopicId): void {
    announceAudience(this.#context, topic);
  }

  onAdmissionChanged({ name }: TopicId, peer: string): void {
    const sender = this.#context.senders.get(peer);
    if (sender !== undefined) this.#returned?.sweepTopic(sender, name);
  }

  beforeFirstCopy(peer: string, topic: string, layout: Layout, first: FirstCopy): Promise<void> | undefined {
    const sender = this.#context.senders.get(peer);
    return sender && this.#returned?.sendBefore(sender, topic, layout, first);
  }

  async sendCopiesOf(origin: string, options: SendCopiesOptions | undefined): Promise<SentCopies[]> {
    const { clock, store, members } = this.parts;
    const context = {
      ...this.#context,
      store,
      peerNames: () => members.names(),
      knows: (name: string) => [...this.#senderNames(), ...members.removedNames()].includes(name),
    };
    const results = await clock.untilEnd(sendCopiesOf(context, origin, options));
    this.#survivors?.lookAgain(origin);
    return results;
  }

  /** A peer has brought so many copies of this origin. */
  takeRefilled(origin: string, copies: number): void {
    this.#survivors?.lookAgain(origin);
    const { settings, store, members } = this.parts;
    if (origin !== settings.cluster || copies === 0) return;
    this.#takeReturn();
    if (store.share !== undefined) members.countReturn();
  }

  /** Any node can receive returned copies, and the owners of their topics learn it from the record of the cluster. */
  followRecord(): void {
    const { state } = this.parts.members;
    if (state === undefined) return;
    const { returns = 0 } = state;
    if (returns > (this.#knownReturns ?? returns)) this.#takeReturn();
    this.#knownReturns = returns;
  }

  /** The work of the last owner of these topics has ended with it. */
  takeOver(): void {
    this.#returned?.sweepAgain();
    this.#survivors?.compareAgain();
  }

  /** Undefined if the store keeps no tags. */
  status(): SurvivorsStatus | undefined {
    return this.#survivors?.status();
  }

  #takeReturn(): void {
    this.#returned?.sweepAgain();
    this.parts.topics.forgetRestore();
  }

  #senderNames(): string[] {
    const { members } = this.parts;
    return [...(members.names() ?? []), ...members.otherSenders().map(({ name }) => name)];
  }

  /** A link shows whether its peer is there. Without a running link, only the requests of that cluster show it. */
  #silentOrigins(): string[] {
    const { clock, topics } = this.parts;
    return this.#senderNames().filter((name) => {
      const sender = topics.peers.get(name);
      if (sender?.isRunning) return false;
      if (sender?.link.state === 'unreachable') return true;
      return (this.#incomingOf(name)?.silentMs ?? clock.nowMs) >= ABSENCE_MS;
    });
  }

  #incomingOf(name: string): IncomingStatus | undefined {
    return this.parts.receiver.status().senders.find(({ sender }) => sender === name);
  }
}
