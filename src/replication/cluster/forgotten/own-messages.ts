/**
 * Searches all topics for messages of local producers. It looks first at the topics that have changed, or that the retention asks about.
 * It looks at the other topics in turn, because a write can come without `wake`.
 */
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { ClusterClock } from '../clock.js';
import type { TopicId } from '../store.js';
import type { LimitedStore } from '../store-access.js';
import { Rotation } from '../topics/rotation.js';
import { OwnMessageSearch, type SegmentSearch } from './own-message-search.js';

/** The pause between two looks at one topic. */
const REST_MS = 2_000;

interface Entry<Data> {
  readonly name: string;
  readonly search: OwnMessageSearch<Data>;
  /** It is infinite during a look. */
  restsUntilMs: number;
}

export class OwnMessages<Data> {
  readonly #entries = new Map<string, Entry<Data>>();
  readonly #inTurn: Rotation<string>;
  readonly #wanted = new Set<Entry<Data>>();
  readonly #withOwnMessage = new Set<Entry<Data>>();
  /** The topics that the first search of all topics still has to read. It is undefined after that search. */
  #unread: Set<Entry<Data>> | undefined = new Set();
  #looks = 0;
  #nextTurnMs = 0;
  #isClosed = false;

  /** The owner changes `names`, and then calls `add` or `remove`. */
  constructor(
    private readonly store: LimitedStore<Data>,
    private readonly clock: ClusterClock,
    names: ReadonlySet<string>,
  ) {
    this.#inTurn = new Rotation(names);
    for (const name of names) this.add(name);
  }

  /** Whether this cluster has a message of its own. It is undefined until a message is found, or all topics have been read once. */
  get exist(): boolean | undefined {
    if (this.#withOwnMessage.size > 0) return true;
    return this.#unread?.size ? undefined : false;
  }

  of(topic: TopicId, segmentId: number): Readonly<SegmentSearch> | undefined {
    return this.#entries.get(topic.name)?.search.of(topic, segmentId);
  }

  add(name: string): void {
    if (!this.#entries.has(name)) {
      const entry = { name, search: new OwnMessageSearch(this.store, name), restsUntilMs: 0 };
      this.#entries.set(name, entry);
      this.#unread?.add(entry);
    }
    this.lookSoon(name);
  }

  remove(name: string): void {
    const entry = this.#entries.get(name);
    if (entry === undefined) return;
    this.#entries.delete(name);
    for (const set of [this.#wanted, this.#withOwnMessage, this.#unread]) set?.delete(entry);
  }

  lookSoon(name: string): void {
    const entry = this.#entries.get(name);
    if (entry !== undefined) this.#wanted.add(entry);
  }

  tick(): void {
    const { nowMs } = this.clock;
    const [next] = nowMs < this.#nextTurnMs ? [] : this.#inTurn.next();
    if (next !== undefined) {
      this.lookSoon(next);
      // The looks in turn make about one call of the store in each tick.
      this.#nextTurnMs = nowMs + TICK_MS * (this.#entries.get(next)?.search.calls ?? 1);
    }
    for (const entry of this.#wanted) {
      if (this.#looks >= this.store.topicsAtOnce) return;
      if (nowMs >= entry.restsUntilMs) this.clock.start(() => this.#look(entry));
    }
  }

  /** Ends the looks that are under way. */
  close(): void {
    this.#isClosed = true;
  }

  async #look(entry: Entry<Data>): Promise<void> {
    const { clock } = this;
    const { name, search } = entry;
    const isCancelled = () => this.#isClosed || clock.isOver || this.#entries.get(name) !== entry;
    this.#wanted.delete(entry);
    entry.restsUntilMs = Number.POSITIVE_INFINITY;
    this.#looks++;
    const what = 'the search for own messages';
    const outcome = await clock.call(what, () => search.look(isCancelled), { topic: name });
    this.#looks--;
    entry.restsUntilMs = clock.nowMs + REST_MS;
    if (isCancelled()) return;

    if (search.hasOwnMessage) this.#withOwnMessage.add(entry);
    // In a new life, the search begins again. A look that fails then shows nothing.
    else if (!('cause' in outcome)) this.#withOwnMessage.delete(entry);
    if ('cause' in outcome) {
      clock.report('callFailed', `${what} has failed`, { topic: name, cause: outcome.cause });
      this.#wanted.add(entry);
    } else if (this.#unread?.delete(entry) && this.#unread.size === 0) this.#unread = undefined;
  }
}
