/** The peers of a cluster, and the operations on them. Each operation is stored first, and the senders then follow the stored state. */
import { checkObject, refuseArgument } from '../../../modules/errors.js';
import { REFRESH_MS, SECOND_MS } from '../intervals.js';
import type { Peer, TopicRule } from '../options.js';
import type { BlockedBatch } from '../peer-status.js';
import { checkPeer } from '../settings.js';
import type { PeersContext, Senders } from './context.js';
import { GivenPeer } from './given-peer.js';
import { ruleWithout } from './missing-rule.js';
import {
  type ClusterState,
  isRemoved,
  MAX_NAMES,
  memberOf,
  needsRecord,
  type OtherSender,
  withMember,
  withoutPeer,
  withPause,
  withReturn,
  withRules,
  withSender,
} from './state.js';
import { StateRecord } from './state-record.js';

/** What the status shows of a peer, apart from its sender. */
export interface Membership {
  readonly name: string;
  readonly isGiven: boolean;
  readonly lacksRule: boolean;
  readonly joinFailure: string | undefined;
  /** The topics that the sender has paused because they have no start yet. */
  readonly openTopics: readonly string[];
  readonly skippedBatches: number;
  readonly losses: number;
  /** The time since this process has last reported a loss. */
  readonly sinceLossMs: number | undefined;
}

export interface PeersStatus {
  readonly isLoaded: boolean;
  readonly failure: string | undefined;
  readonly peers: readonly Membership[];
  readonly removedPeers: readonly string[];
}

export class Peers<Data> {
  readonly #record: StateRecord<Data>;
  readonly #given = new Map<string, GivenPeer<Data>>();
  readonly #lastLossAtMs = new Map<string, number>();
  /** The senders that are not stored yet. The value is `isBack` of their request. */
  readonly #newSenders = new Map<string, boolean>();
  #isReturnDue = false;

  /** `onChange` is called when the results of `names` or `mayDelete` may have changed. */
  constructor(
    private readonly context: PeersContext<Data>,
    private readonly senders: Senders<Data>,
    private readonly onChange?: () => void,
  ) {
    this.#record = new StateRecord(context, {
      onChange: () => this.#followState(),
      onRestored: () => senders.takeRestore(),
      onRolledBack: (stored, known) => {
        for (const [name, { joining }] of this.#given) joining.takeRollback(memberOf(stored, name));
        this.#followState();
        return [...this.#given.values()].reduce((state, { joining }) => joining.withMissingStarts(state), known);
      },
    });
  }

  /** Throws for an invalid peer, before anything starts. */
  start(peers: Readonly<Record<string, Peer<Data>>>): void {
    const { clock, settings } = this.context;
    checkObject('peers', peers);
    if (Symbol.iterator in peers) refuseArgument('peers', peers, 'an object with the name of each peer as a key');
    const entries = Object.entries(peers);
    for (const [name, peer] of entries) checkPeer(name, peer, settings.cluster);
    for (const [name, peer] of entries) this.#give(name, peer);
    clock.start(async () => {
      for (;;) {
        await this.#storeRules();
        await clock.sleep(REFRESH_MS);
      }
    });
  }

  /** It is undefined until it is loaded. */
  get state(): ClusterState | undefined {
    return this.#record.state;
  }

  /** Returns undefined if this cluster gets all topics, or if the state is not loaded and this process has no rule for it. */
  ruleOf(name: string): TopicRule | undefined {
    return this.#given.get(name)?.rule ?? ruleWithout(this.#record.state, name);
  }

  /** The stored and the given peers. It is undefined while the stored ones are unknown. */
  names(): string[] | undefined {
    return this.#record.state === undefined ? undefined : this.#knownNames();
  }

  /** The names that `remove` has removed, and that have not joined again. */
  removedNames(): string[] {
    const { state } = this.#record;
    return state?.formerPeers.filter((name) => isRemoved(state, name)) ?? [];
  }

  /** True if each peer has a sender, so that the senders alone decide what may be deleted. */
  mayDelete(): boolean {
    return this.names()?.every((name) => this.#given.get(name)?.isSending) ?? false;
  }

  /** The senders that are no peers, and were not removed. */
  otherSenders(): OtherSender[] {
    const { state } = this.#record;
    if (state === undefined) return [];
    const unstored = [...this.#newSenders].filter(([name, isBack]) => needsRecord(state, name, isBack));
    const all = [...state.otherSenders, ...unstored.map(([name]) => ({ name, sinceMs: undefined }))];
    return all.filter(({ name }) => !this.#given.has(name));
  }

  /** A request of this cluster has arrived. With `isBack`, an earlier removal of that cluster no longer counts. */
  takeSender(name: string, isBack: boolean): void {
    const { clock, settings } = this.context;
    const { state } = this.#record;
    if (this.#given.has(name) || (state !== undefined && !needsRecord(state, name, isBack))) return;
    if (this.#newSenders.has(name) || this.#newSenders.size >= MAX_NAMES) return;
    this.#newSenders.set(name, isBack);
    clock.start(async () => {
      const nowMs = settings.now();
      await this.#record.update((stored) =>
        needsRecord(stored, name, isBack) ? withSender(stored, name, nowMs) : stored,
      );
      this.#newSenders.delete(name);
    });
  }

  async add(name: string, peer: Peer<Data>): Promise<void> {
    checkPeer(name, peer, this.context.settings.cluster);
    const given = this.#given.get(name) ?? this.#give(name, peer);
    // A call that only replaces the transport must not admit the excluded topics.
    if (peer.topics !== undefined) given.replaceRule(peer.topics);
    given.replaceTransport(peer);
    const stored = peer.topics === undefined ? undefined : this.#storeRules();
    const joined = given.untilJoined();
    this.#followState();
    await this.context.clock.untilEnd(Promise.all([joined, stored]).then(() => given.untilRuleStored()));
  }

  /** The sending stops at once. The peer is absent until its removal is stored. */
  async remove(name: string): Promise<void> {
    checkName('the peer', name);
    this.#withdraw(name);
    await this.context.clock.untilEnd(this.#record.update((state) => withoutPeer(state, name)));
  }

  async setPaused(name: string, topic: string | undefined, isPaused: boolean): Promise<void> {
    checkName('the peer', name);
    if (topic !== undefined) checkName('the topic', topic);
    await this.context.clock.untilEnd(this.#record.update((state) => withPause(state, name, topic, isPaused)));
  }

  async skip(batch: BlockedBatch): Promise<void> {
    const { clock } = this.context;
    if (await clock.untilEnd(this.senders.skip(batch))) await clock.untilEnd(this.#count(batch.peer, 'skippedBatches'));
  }

  countLoss(name: string): void {
    const { clock } = this.context;
    this.#lastLossAtMs.set(name, clock.nowMs);
    clock.start(() => this.#count(name, 'losses'));
  }

  /** Many requests can bring messages back, so those of a second share one write. */
  countReturn(): void {
    if (this.#isReturnDue) return;
    this.#isReturnDue = true;
    const { clock } = this.context;
    clock.start(async () => {
      await clock.sleep(SECOND_MS);
      this.#isReturnDue = false;
      await this.#record.update(withReturn);
    });
  }

  status(): PeersStatus {
    const { state, failure } = this.#record;
    const peers = this.#knownNames().map((name): Membership => {
      const { skippedBatches = 0, losses = 0 } = memberOf(state, name) ?? {};
      const given = this.#given.get(name);
      const lossAtMs = this.#lastLossAtMs.get(name);
      const sinceLossMs = lossAtMs === undefined ? undefined : this.context.clock.nowMs - lossAtMs;
      const { failure: joinFailure, openTopics = [] } = given?.joining ?? {};
      const [isGiven, lacksRule] = [given !== undefined, given?.lacksRule === true];
      return { name, isGiven, lacksRule, joinFailure, openTopics, skippedBatches, losses, sinceLossMs };
    });
    return { isLoaded: state !== undefined, failure, peers, removedPeers: this.removedNames() };
  }

  #knownNames(): string[] {
    const stored = this.#record.state?.peers.map(({ name }) => name) ?? [];
    return [...new Set([...stored, ...this.#given.keys()])];
  }

  /** Reads the record again, and stores which peers have a rule. Other processes learn from it that they must not guess. */
  #storeRules(): Promise<unknown> {
    const names = [...this.#given].filter(([, { rule }]) => rule !== undefined).map(([name]) => name);
    return this.#record.update((state) => withRules(state, names));
  }

  #count(name: string, count: 'skippedBatches' | 'losses'): Promise<unknown> {
    return this.#record.update((state) =>
      withMember(state, name, (member) => ({ ...member, [count]: member[count] + 1 })),
    );
  }

  #give(name: string, peer: Peer<Data>): GivenPeer<Data> {
    const given = new GivenPeer(this.context, this.#record, this.senders, name, peer, () => this.#followState());
    this.#given.set(name, given);
    this.context.clock.start(() => given.joining.run(peer.startAt ?? 'earliest'));
    return given;
  }

  #withdraw(name: string): void {
    const given = this.#given.get(name);
    this.#given.delete(name);
    this.#lastLossAtMs.delete(name);
    given?.close();
  }

  #followState(): void {
    if (this.context.clock.isOver) return;
    for (const [name, given] of this.#given) {
      if (given.isRemoved) this.#withdraw(name);
      else given.followState();
    }
    this.onChange?.();
  }
}

function checkName(what: string, name: unknown): void {
  if (typeof name !== 'string' || name === '') refuseArgument(what, name, 'its name');
}
