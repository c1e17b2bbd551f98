/** Applies the rule of one peer to the topics. An excluded topic has no pair. While the rule fails for a topic, its pair gets no turn. */
import type { MessageHashes } from '../../send-queue/index.js';
import { SECOND_MS } from '../intervals.js';
import type { TopicRule } from '../options.js';
import { type Admission, admissionOf } from '../topic-rule.js';
import { endExclusion, readExclusion, storeExclusion } from './exclusion-record.js';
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

/** Each change of the rule's result replaces this object. */
interface Applied {
  readonly type: Admission['type'];
  /** True once the record of the topic agrees. */
  isStored: boolean;
}

export class Admissions<Data, Message extends MessageHashes> {
  /** A topic that was added before the peer had a rule is missing here, and is admitted. */
  readonly #applied = new WeakMap<Topic<Data, Message>, Applied>();
  /** The work on the records that has not ended. */
  readonly #open = new Set<Promise<void>>();
  #changes = 0;

  constructor(private readonly sender: RuledSender<Data, Message>) {}

  /** How often the rule has changed its result for a known topic. */
  get changes(): number {
    return this.#changes;
  }

  /** True until the exclusion of this topic is stored. A deletion before that would later count as a loss. */
  holdsBatchesOf(topic: Topic<Data, Message>): boolean {
    const applied = this.#applied.get(topic);
    return applied?.type === 'excluded' && !applied.isStored;
  }

  async untilStored(): Promise<void> {
    await Promise.all(this.#open);
  }

  add(topic: Topic<Data, Message>, age: PairAge): void {
    this.#apply(topic, admissionOf(this.sender.rule, topic.id.name), age);
  }

  /** Asks the rule again. */
  review(topic: Topic<Data, Message>): void {
    const { rule, name: peer, context } = this.sender;
    const admission = admissionOf(rule, topic.id.name);
    if (admission.type === (this.#applied.get(topic)?.type ?? 'admitted')) return;
    this.#changes++;
    const pair = topic.pairFor(peer);
    const age = { isOld: true, seenAtMs: pair?.seenAtMs ?? context.clock.elapsedMs };
    pair?.close();
    this.#apply(topic, admission, age);
    context.hooks.onAdmissionChanged(topic.id, peer);
  }

  #apply(topic: Topic<Data, Message>, admission: Admission, age: PairAge): void {
    const { clock } = this.sender.context;
    const isNew = !this.#applied.has(topic);
    const applied = { type: admission.type, isStored: false };
    this.#applied.set(topic, applied);
    const pair = admission.type === 'excluded' ? undefined : this.sender.newPair(topic, age);
    pair?.startHeld();
    if (admission.type === 'unknown') {
      pair?.takeFailure('the rule `topics` of the peer has failed', admission.cause);
      return;
    }
    const work = this.#store(topic, applied, isNew);
    this.#open.add(work);
    clock.start(async () => {
      await work;
      this.#open.delete(work);
      applied.isStored = true;
      pair?.release();
    });
  }

  /** Only a new topic can trust a read. In any other topic, an earlier transaction can be about to change the record. */
  async #store(topic: Topic<Data, Message>, applied: Applied, isNew: boolean): Promise<void> {
    const { clock, access, settings, hooks } = this.sender.context;
    const { name } = topic.id;
    const owner = { cluster: settings.cluster, peer: this.sender.name, facts: topic.id };
    const isExcluded = applied.type === 'excluded';
    const urgency = topic.pairFor(owner.peer)?.urgency ?? 'background';
    const isOutdated = (): boolean => this.sender.isClosed || topic.isGone || this.#applied.get(topic) !== applied;
    const attempt = async (): Promise<void> => {
      if (isOutdated()) return;
      if (isNew) {
        const stored = await access.read(name, urgency, (reads) => readExclusion(reads, owner));
        if (isExcluded === (stored !== undefined)) return;
      }
      await access.write(name, urgency, async (writes) => {
        if (!isOutdated()) await (isExcluded ? storeExclusion : endExclusion)(writes, owner);
      });
      if (isExcluded && !isOutdated()) hooks.onExcluded(topic.id);
    };
    // A join at the latest message fixes no starting point in a topic that has progress.
    while (this.sender.isJoining(name) && !isOutdated()) await clock.sleep(SECOND_MS);
    await clock.insist('storing the result of the rule', attempt, { topic: name, peer: owner.peer });
  }
}
