/** Blocks the records that were stored for another target topic, until they are given to the sender's topic. */
import { show } from '../../modules/errors.js';
import { Notifier, systemClock } from '../../platform/index.js';
import type { ParentTopics } from '../ports/index.js';
import type { SenderStore } from '../store/index.js';
import { type Addressee, addresseesAtStart } from './addressees.js';
import { OUTBOX } from './outbox.js';

const ADDRESSEES = 'addressees';

export class TopicConsent {
  private readonly given = new Notifier();

  private constructor(
    private readonly store: SenderStore,
    private readonly own: string,
    private addressees: readonly Addressee[],
  ) {}

  /** Stores that new records are for the topic `own`. */
  static async open(store: SenderStore, own: string): Promise<TopicConsent> {
    const { tables, topics, registry } = store;
    const { links } = registry.current;
    // In a folder of version 0.9.0 or older, only the link has the topic.
    const ofLink = [{ from: 0, topic: links[0]?.topic ?? own }];
    const stored = (tables.get(ADDRESSEES) as readonly Addressee[] | undefined) ?? ofLink;
    const addressees = addresseesAtStart(stored, own, {
      first: topics.first(OUTBOX, 0),
      next: topics.next(OUTBOX, 0),
    });
    await tables.write(new Map([[ADDRESSEES, addressees]]));
    return new TopicConsent(store, own, addressees);
  }

  /** The decision that the user must make; undefined if all records are for the sender's topic. */
  get question(): string | undefined {
    if (this.other === undefined) return undefined;
    const remedy = `start a sender with that topic, or call acceptTarget() to send them to ${show(this.own)}`;
    return `the folder has records for the topic ${show(this.other.topic)}: ${remedy}`;
  }

  /** True if the oldest record is for another topic. */
  get isBlocking(): boolean {
    return this.other !== undefined && this.other.from <= this.store.topics.first(OUTBOX, 0);
  }

  /** Lets all records go to the sender's topic. */
  async give(): Promise<void> {
    const addressees = [{ from: 0, topic: this.own }];
    await this.store.tables.write(new Map([[ADDRESSEES, addressees]]));
    this.addressees = addressees;
    this.given.wake();
  }

  /** Resolves when the oldest record may be sent, or the signal aborts. */
  async unblocked(signal: AbortSignal): Promise<void> {
    while (this.isBlocking && !signal.aborted) await this.given.changed(signal).catch(() => undefined);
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

  /** The first addressee with another topic. */
  private get other(): Addressee | undefined {
    return this.addressees.find(({ topic }) => topic !== this.own);
  }
}
