/** Applies the rule of one peer to the topics. An excluded topic has no pair. While the rule fails for a topic, its pair gets no turn. */
import { type MessageHashes, nextPosition } from '../../send-queue/index.js';
import { SECOND_MS } from '../intervals.js';
import type { TopicRule } from '../options.js';
import { type Admission, admissionOf } from '../topic-rule.js';
import { endExclusion, hasExclusion, storeExclusion } from './exclusion-record.js';
import type { Pair } from './pair.js';
import type { PeerSide } from './sides.js';
import type { Topic } from './topic.js';

interface RuledSender<Data, Message extends MessageHashes> extends PeerSide<Data, Message> {
  readonly rule: TopicRule | undefined;
  readonly isClosed: boolean;
  isJoining(topic: string): boolean;
  /** Returns a pair that has not started. */
  newPair(topic: Topic<Data, Message>, age: PairAge): Pair<Data, Message>;
}

/** What is known about the age of the writes that the peer lacks. */
export interface PairAge {
  readonly isOld: boolean;
  readonly seenAtMs: number;
}

export class Admissions<Data, Message extends MessageHashes> {
  /** A topic that was added before the peer had a rule is missing here, and is admitted. */
  readonly #applied = new WeakMap<Topic<Data, Message>, Admission['type']>();
  #changes = 0;

  constructor(private readonly sender: RuledSender<Data, Message>) {}

  /** How often the rule has changed its result for a known topic. */
  get changes(): number {
    return this.#changes;
  }

  add(topic: Topic<Data, Message>, age: PairAge): void {
    this.#apply(topic, admissionOf(this.sender.rule, topic.id.name), age, undefined);
  }

  /** Asks the rule again. */
  review(topic: Topic<Data, Message>): void {
    const { rule, name: peer, link, context } = this.sender;
    const before = this.#applied.get(topic) ?? 'admitted';
    const admission = admissionOf(rule, topic.id.name);
    if (admission.type === before) return;
    this.#changes++;
    const pair = topic.pairFor(peer);
    const age = { isOld: true, seenAtMs: pair?.seenAtMs ?? context.clock.elapsedMs };
    pair?.close();
    link.withdraw(topic.id.name);
    this.#apply(topic, admission, age, before);
    context.hooks.onAdmissionChanged(topic.id, peer);
  }

  #apply(topic: Topic<Data, Message>, admission: Admission, age: PairAge, before: Admission['type'] | undefined): void {
    const { clock } = this.sender.context;
    this.#applied.set(topic, admission.type);
    if (admission.type === 'excluded') return clock.start(() => this.#exclude(topic, before === undefined));
    const pair = this.sender.newPair(topic, age);
    pair.startHeld();
    if (admission.type !== 'unknown') return clock.start(() => this.#admit(pair, before === 'excluded'));
    const facts = { ...pair.place, cause: admission.cause };
    pair.failure = clock.report('callFailed', 'the rule `topics` of the peer has failed', facts).message;
    pair.update();
  }

  /** Only a new topic can trust a read. In any other topic, a transaction can be about to remove the record. */
  async #exclude(topic: Topic<Data, Message>, isNew: boolean): Promise<void> {
    const { clock, access, settings } = this.sender.context;
    const { name } = topic.id;
    const owner = { cluster: settings.cluster, peer: this.sender.name, facts: topic.id };
    const isOutdated = () => this.sender.isClosed || topic.isGone || this.#applied.get(topic) === 'admitted';
    const store = async (): Promise<void> => {
      if (isOutdated()) return;
      if (isNew && (await access.read(name, 'background', (reads) => hasExclusion(reads, owner)))) return;
      await access.write(name, 'background', async (writes) => {
        if (!isOutdated()) await storeExclusion(writes, owner);
      });
    };
    await clock.insist('storing the exclusion', store, { topic: name, peer: owner.peer });
  }

  async #admit(pair: Pair<Data, Message>, wasExcluded: boolean): Promise<void> {
    const { clock, access, settings } = this.sender.context;
    const { place, progressOwner: owner } = pair;
    // Positions begin with the time.
    const admittedAt = nextPosition(undefined, settings.now() + 1);
    const look = async () =>
      pair.isClosed || access.read(place.topic, pair.urgency, (reads) => hasExclusion(reads, owner));
    const store = () =>
      access.write(place.topic, pair.urgency, async (writes) => {
        if (!pair.isClosed) await endExclusion(writes, owner, admittedAt);
      });
    if (wasExcluded || (await clock.insist('reading the exclusion', look, place))) {
      // A join at the latest message fixes no starting point in a topic that has progress.
      while (this.sender.isJoining(place.topic) && !pair.isClosed) await clock.sleep(SECOND_MS);
      await clock.insist('storing the admission', async () => pair.isClosed || store(), place);
    }
    pair.release();
  }
}
