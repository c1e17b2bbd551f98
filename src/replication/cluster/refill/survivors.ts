/** Finds out whether the survivors of a cluster differ. It compares only for a cluster that is removed, or is or was out of reach. */
import { SECOND_MS } from '../intervals.js';
import type { IncomingStatus } from '../receiver-status.js';
import { compare, type OpenPair } from './comparison.js';
import type { RefillContext } from './context.js';

/** A restart takes less time. */
export const ABSENCE_MS = 30_000;
/** A sender that runs is heard every five seconds. */
const SILENCE_MS = 10_000;
/** The pause between two looks at the open pairs, and between two looks at all pairs. */
const PAUSE_MS = { open: 5_000, all: 10 * 60_000 };

export interface SurvivorsContext<Data> extends RefillContext<Data> {
  /** The topics that this node sends. Undefined until they are listed. */
  topicNames(): readonly string[] | undefined;
  removedOrigins(): readonly string[];
  /** The clusters that may be lost. */
  silentOrigins(): readonly string[];
  incomingOf(origin: string): IncomingStatus | undefined;
}

/** One cluster has messages of an origin that another lacks. */
export interface Difference {
  readonly origin: string;
  readonly ahead: string;
  readonly behind: string;
  readonly topics: number;
  readonly example: string;
}

export interface SurvivorsStatus {
  readonly differences: readonly Difference[];
  /** The removed clusters for which no result is known. */
  readonly uncompared: readonly string[];
}

interface Watch {
  /** Another text asks for a new look at all pairs. */
  occasion: string;
  /** The copies that the origin had sent to this process when the watch began. */
  readonly storedCopies: number;
  dueMs: number;
  isBusy: boolean;
  /** Undefined until all pairs have had a look on this occasion. */
  open: readonly OpenPair[] | undefined;
  status: { readonly differences: readonly Difference[]; readonly isKnown: boolean };
}

export class Survivors<Data> {
  readonly #watches = new Map<string, Watch>();
  /** Rises when this node gets topics that it has not compared. */
  #shareNumber = 0;

  constructor(private readonly context: SurvivorsContext<Data>) {}

  start(): void {
    this.context.clock.every(SECOND_MS, () => this.#tick());
  }

  /** Copies of this origin have been sent or received. */
  lookAgain(origin: string): void {
    const watch = this.#watches.get(origin);
    if (watch !== undefined && watch.status.differences.length > 0) watch.dueMs = 0;
  }

  compareAgain(): void {
    this.#shareNumber++;
  }

  status(): SurvivorsStatus {
    const isUnknown = (origin: string): boolean => {
      const watch = this.#watches.get(origin);
      return watch?.occasion !== this.#occasion(origin, true) || !watch.status.isKnown;
    };
    return {
      differences: [...this.#watches.values()].flatMap(({ status }) => status.differences),
      uncompared: this.context
        .removedOrigins()
        .filter((origin) => this.#peersBeside(origin).length > 0 && isUnknown(origin)),
    };
  }

  #tick(): void {
    const { clock } = this.context;
    const removed = this.context.removedOrigins();
    const suspects = new Set([...removed, ...this.context.silentOrigins()]);
    for (const origin of new Set([...suspects, ...this.#watches.keys()])) {
      if (this.#peersBeside(origin).length === 0) {
        this.#watches.delete(origin);
        continue;
      }
      const watch = this.#watchOf(origin, removed.includes(origin));
      if (watch.isBusy) continue;
      if (watch.open?.length === 0 && !suspects.has(origin)) this.#watches.delete(origin);
      else if (clock.nowMs >= watch.dueMs) clock.start(() => this.#look(origin, watch));
    }
  }

  #watchOf(origin: string, isRemoved: boolean): Watch {
    const { nowMs } = this.context.clock;
    const occasion = this.#occasion(origin, isRemoved);
    const known = this.#watches.get(origin);
    const { storedCopies = 0, silentMs = 0 } = this.context.incomingOf(origin) ?? {};
    // A removed origin can have a late request under way, or come back for a moment. One that keeps sending is not lost.
    const hasSentMore = isRemoved && storedCopies !== known?.storedCopies && silentMs >= SILENCE_MS;
    if (known?.occasion === occasion && !hasSentMore) return known;
    const status = { differences: known?.status.differences ?? [], isKnown: false };
    const dueMs = isRemoved ? nowMs : nowMs + ABSENCE_MS;
    const watch = { occasion, storedCopies, dueMs, isBusy: false, open: undefined, status };
    this.#watches.set(origin, watch);
    return watch;
  }

  /**
   * A cluster that comes back from an outage can have been restored. Each start of a process compares for a removed origin.
   * The copies of a peer count only if it sends to this cluster, which can begin later.
   */
  #occasion(origin: string, isRemoved: boolean): string {
    const { senders, incomingOf } = this.context;
    const peers = this.#peersBeside(origin);
    const facts = isRemoved
      ? peers.map((name) => [name, incomingOf(name) !== undefined])
      : [senders.get(origin)?.starts, peers.map((name) => [name, senders.get(name)?.starts])];
    return JSON.stringify([this.#shareNumber, facts]);
  }

  #peersBeside(origin: string): string[] {
    return [...this.context.senders.keys()].filter((name) => name !== origin);
  }

  async #look(origin: string, watch: Watch): Promise<void> {
    const { context } = this;
    const peers = this.#peersBeside(origin);
    const pairs = watch.open?.length
      ? watch.open
      : context.topicNames()?.flatMap((topic) => peers.map((peer) => ({ topic, peer })));
    if (pairs === undefined) return;
    watch.isBusy = true;
    const open = await compare(context, origin, pairs);
    watch.isBusy = false;
    watch.open = open;
    const restMs = context.removedOrigins().includes(origin) ? Number.POSITIVE_INFINITY : PAUSE_MS.all;
    watch.dueMs = context.clock.nowMs + (open.length > 0 ? PAUSE_MS.open : restMs);
    const differences = differencesIn(open, origin, context.settings.cluster);
    watch.status = { differences, isKnown: open.every(({ lacking }) => lacking !== undefined) };
  }
}

function differencesIn(open: readonly OpenPair[], origin: string, cluster: string): Difference[] {
  const differences = new Map<string, Difference>();
  for (const { topic, peer, lacking } of open) {
    if (lacking === undefined) continue;
    const sides = lacking === 'peer' ? { ahead: cluster, behind: peer } : { ahead: peer, behind: cluster };
    const key = JSON.stringify(sides);
    const known = differences.get(key) ?? { origin, ...sides, topics: 0, example: topic };
    differences.set(key, { ...known, topics: known.topics + 1 });
  }
  return [...differences.values()];
}
