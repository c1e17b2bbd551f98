/** Blocks the records that were stored for another target topic, until the user accepts the new topic for them. */
import { show } from '../../modules/errors.js';
import { Notifier, systemClock } from '../../platform/index.js';
import type { ParentTopics } from '../ports/index.js';
import type { SenderStore } from '../store/index.js';
import { type Addressee, addresseesAtStart } from './addressees.js';
import { OUTBOX } from './outbox.js';

const ADDRESSEES = 'addressees';

export class TopicConsent {
  private readonly given = new Notifier();

  /** `other` is the first addressee with another topic. */
  private constructor(
    private readonly store: SenderStore,
    private readonly topic: string,
    private other: Addressee | undefined,
  ) {}

  /** Stores that new records are for `topic`. */
  static async open(store: SenderStore, topic: string): Promise<TopicConsent> {
    const { tables, topics, registry } = store;
    // In a folder of version 0.9.0 or older, only the link has the topic.
    const ofLink = [{ from: 0, topic: registry.current.links[0]?.topic ?? topic }];
    const stored = (tables.get(ADDRESSEES) as readonly Addressee[] | undefined) ?? ofLink;
    const addressees = addresseesAtStart(stored, topic, {
      first: topics.first(OUTBOX, 0),
      next: topics.next(OUTBOX, 0),
    });
    await tables.write(new Map([[ADDRESSEES, addressees]]));
    const other = addressees.find((addressee) => addressee.topic !== topic);
    return new TopicConsent(store, topic, other);
  }

  /** The decision that the user must make; undefined if all records are for the sender's topic. */
  get question(): string | undefined {
    if (this.other === undefined) return undefined;
    const remedy = `start a sender with that topic, or call acceptTarget() to send them to ${show(this.topic)}`;
    return `the folder has records for the topic ${show(this.other.topic)}: ${remedy}`;
  }

  /** True if the oldest record is for another topic. */
  get isBlocking(): boolean {
    return this.other !== undefined && this.other.from <= this.store.topics.first(OUTBOX, 0);
  }

  async give(): Promise<void> {
    await this.store.tables.write(new Map([[ADDRESSEES, [{ from: 0, topic: this.topic }]]]));
    this.other = undefined;
    this.given.wake();
  }

  /** Resolves when the oldest record may be sent, or the signal aborts. */
  async unblocked(signal: AbortSignal): Promise<void> {
    if (this.isBlocking) await this.given.changed(signal).catch(() => undefined);
  }

  /** The topics of the folder. A read ends before the first record for another topic. */
  parents(): ParentTopics {
    const { topics } = this.store;
    return {
      describe: (parent) => topics.describe(parent),
      startOffsets: (parent, from) => topics.startOffsets(parent, from),
      backlog: (...place) => topics.backlog(...place),
      read: async (place, limits, waitMs, signal) => {
        const maxRecords = Math.min(limits.maxRecords, (this.other?.from ?? Number.POSITIVE_INFINITY) - place.offset);
        if (maxRecords > 0) return topics.read(place, { ...limits, maxRecords }, waitMs, signal);
        await this.given.changedWithin(systemClock, waitMs, signal);
        return { records: [], nextOffset: place.offset };
      },
    };
  }
}
