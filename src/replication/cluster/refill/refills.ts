/** Connects the call `sendCopiesOf` and the comparison of survivors to the replication. */
import type { ClusterClock } from '../clock.js';
import type { ReceiverStatus } from '../receiver-status.js';
import type { ClusterSettings } from '../settings.js';
import type { ClusterStore } from '../store.js';
import type { StoreAccess } from '../store-access.js';
import type { RefillContext, RefillPeer } from './context.js';
import { sendCopiesOf } from './send-copies.js';
import { ABSENCE_MS, Survivors, type SurvivorsStatus } from './survivors.js';
import type { SendCopiesOptions, SentCopies } from './types.js';

interface Parts<Data> {
  readonly clock: ClusterClock;
  readonly access: StoreAccess<Data>;
  readonly settings: ClusterSettings;
  readonly store: ClusterStore<Data>;
  readonly format: { sizeOf(data: Data): number };
  readonly members: {
    names(): readonly string[] | undefined;
    removedNames(): readonly string[];
    otherSenders(): readonly { readonly name: string }[];
  };
  readonly topics: { readonly peers: ReadonlyMap<string, RefillPeer<Data>>; ownNames(): readonly string[] | undefined };
  readonly receiver: { status(): ReceiverStatus };
}

export class Refills<Data> {
  readonly #context: RefillContext<Data>;
  readonly #survivors: Survivors<Data> | undefined;

  constructor(private readonly parts: Parts<Data>) {
    const { clock, access, settings, store, format, members, topics } = parts;
    this.#context = { clock, access, settings, senders: topics.peers, sizeOf: (data) => format.sizeOf(data) };
    if (store.keepsTags !== true) return;
    this.#survivors = new Survivors({
      ...this.#context,
      topicNames: () => topics.ownNames(),
      removedOrigins: () => members.removedNames(),
      silentOrigins: () => this.#silentOrigins(),
    });
  }

  start(): void {
    this.#survivors?.start();
  }

  async sendCopiesOf(origin: string, options: SendCopiesOptions | undefined): Promise<SentCopies[]> {
    const { clock, store, members } = this.parts;
    const context = { ...this.#context, store, peerNames: () => members.names() };
    const results = await clock.untilEnd(sendCopiesOf(context, origin, options));
    this.lookAgain(origin);
    return results;
  }

  lookAgain(origin: string): void {
    this.#survivors?.lookAgain(origin);
  }

  /** Undefined if the store keeps no tags. */
  status(): SurvivorsStatus | undefined {
    return this.#survivors?.status();
  }

  /** A link shows whether its peer is there. Without a running link, only the requests of that cluster show it. */
  #silentOrigins(): string[] {
    const { clock, members, topics, receiver } = this.parts;
    const names = [...(members.names() ?? []), ...members.otherSenders().map(({ name }) => name)];
    return names.filter((name) => {
      const sender = topics.peers.get(name);
      if (sender?.isRunning) return false;
      if (sender?.link.state === 'unreachable') return true;
      const heard = receiver.status().senders.find((one) => one.sender === name);
      return (heard?.silentMs ?? clock.nowMs) >= ABSENCE_MS;
    });
  }
}
