/** Blocks the records that were stored for another target topic, until they are given to the sender's topic. */
import { show } from '../../modules/errors.js';
import { Notifier, Sequence, systemClock } from '../../platform/index.js';
import type { ParentTopics } from '../ports/index.js';
import type { SenderStore } from '../store/index.js';
import { type Addressee, addresseesAtStart, readdressed, type TargetTopic } from './addressees.js';
import { OUTBOX } from './outbox.js';

const ADDRESSEES = 'addressees';
const SIGHTINGS = 'sightings';

/** What the target server has said about the name of a topic. `found` is final, so a deleted topic never counts as misspelled. */
type Sighting = 'found' | 'missing';

/** Version 0.10.0 stored no URL. */
type StoredAddressee = Omit<Addressee, 'url'> & { readonly url?: string };

export class TopicConsent {
  private readonly given = new Notifier();
  private readonly changes = new Sequence();

  private constructor(
    private readonly store: SenderStore,
    private readonly own: TargetTopic,
    private addressees: readonly Addressee[],
    private sightings: ReadonlyMap<string, Sighting>,
  ) {}

  /** Stores that new records are for the topic `own`. Call it while the registry has the remote of the previous start. */
  static async open(store: SenderStore, own: TargetTopic): Promise<TopicConsent> {
    const { tables, topics, registry } = store;
    const { links, remotes } = registry.current;
    // In a folder of version 0.9.0 or older, only the link has the topic.
    const ofLink = [{ from: 0, topic: links[0]?.topic ?? own.topic }];
    const stored = (tables.get(ADDRESSEES) as readonly StoredAddressee[] | undefined) ?? ofLink;
    const withUrls = stored.map((addressee) => ({ url: remotes[0]?.binding.url ?? own.url, ...addressee }));
    const addressees = addresseesAtStart(withUrls, own, {
      first: topics.first(OUTBOX, 0),
      next: topics.next(OUTBOX, 0),
    });
    const sightings = new Map(tables.get(SIGHTINGS) as readonly (readonly [string, Sighting])[] | undefined);
    // A topic gets the link only after it has passed the checks.
    for (const { topic } of links) sightings.set(topic, 'found');
    await tables.write(new Map<string, unknown>().set(ADDRESSEES, addressees).set(SIGHTINGS, [...sightings]));
    return new TopicConsent(store, own, addressees, sightings);
  }

  /** The decision that the user must make; undefined if all records are for the sender's topic. */
  get question(): string | undefined {
    if (this.other === undefined) return undefined;
    const remedy = `start a sender with that topic, or call acceptTarget() to send them to ${show(this.own.topic)}`;
    return `the folder has records for the topic ${show(this.other.topic)}: ${remedy}`;
  }

  /** True if the oldest record is for another topic. */
  get isBlocking(): boolean {
    return this.other !== undefined && this.other.from <= this.store.topics.first(OUTBOX, 0);
  }

  /**
   * The other topic of the oldest record, if its own sender has found it missing, and no sender has ever found it. Undefined after
   * a change of the URL, because that server cannot be asked again.
   */
  get misspelledTopic(): string | undefined {
    const { other } = this;
    if (!this.isBlocking || other?.url !== this.own.url) return undefined;
    return this.sightings.get(other.topic) === 'missing' ? other.topic : undefined;
  }

  /** Stores what the target server has said about a topic. */
  note(topic: string, sighting: Sighting): Promise<void> {
    return this.changes.run(async () => {
      const known = this.sightings.get(topic);
      if (known === 'found' || known === sighting) return;
      const sightings = new Map(this.sightings).set(topic, sighting);
      await this.store.tables.write(new Map([[SIGHTINGS, [...sightings]]]));
      this.sightings = sightings;
    });
  }

  /** Lets all records go to the sender's topic. */
  give(): Promise<void> {
    return this.change(() => [{ from: 0, ...this.own }]);
  }

  /** Lets the records of one topic go to the sender's topic. */
  giveFor(topic: string): Promise<void> {
    return this.change(() => readdressed(this.addressees, topic, this.own));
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
    return this.addressees.find(({ topic }) => topic !== this.own.topic);
  }

  private change(next: () => readonly Addressee[]): Promise<void> {
    return this.changes.run(async () => {
      const addressees = next();
      await this.store.tables.write(new Map([[ADDRESSEES, addressees]]));
      this.addressees = addressees;
      this.given.wake();
    });
  }
}
