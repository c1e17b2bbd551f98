/**
 * Watches all idle subscriptions of a cluster with one timer, and with one request per broker and minute. A consumer cannot do
 * this job, because brokers never deliver markers and aborted transactions, although these count as backlog.
 */
import { backgroundTimer, orAborted, systemClock } from '../../../platform/index.js';

/** A broker's statistics of the Pulsar topic that stores a segment. */
export interface TopicActivity {
  /** The number of messages that were written since the broker loaded the topic. */
  readonly messages: number;
  /** The names of the subscriptions without a backlog. */
  readonly caughtUp: readonly string[];
}

/** A call of `whileIdle` that has not returned. */
interface Waiter {
  readonly topics: readonly string[];
  readonly subscription: string;
  readonly before: string;
  readonly resolve: (counts: string) => void;
}

/** By default, brokers update their report at this interval. */
const INTERVAL_MS = 60_000;
/** A report lists all topics of a broker, so it is large. It is requested only if at least this many topics are watched. */
const MIN_TOPICS = 20;
/** More than this fraction of the reported topics must be watched. Otherwise, polling them is cheaper. */
const MIN_FRACTION = 0.05;
/** The delay before the next request, if the reports were refused or contained too few watched topics. */
const PAUSE_MS = 15 * 60_000;

export class IdleWatch {
  private report: ReadonlyMap<string, TopicActivity> = new Map();
  private readonly watched = new Set<string>();
  /** A report resumes only the calls whose topics have changed, so an idle topic allocates nothing that lasts. */
  private readonly waiters = new Set<Waiter>();
  private pausedUntilMs = 0;
  private wasUseful = false;

  /** `read` returns the reports of all brokers that answer, by topic name. It must not reject. */
  constructor(private readonly read: () => Promise<ReadonlyMap<string, TopicActivity>>) {}

  /**
   * Waits while the subscription has no backlog on the topics, and nothing was written to them. Does not wait if that is unknown.
   * Returns the message counts of the topics, which the next call must pass as `before`.
   */
  async whileIdle(topics: readonly string[], subscription: string, before: string, signal: AbortSignal) {
    const { promise, resolve } = Promise.withResolvers<string>();
    const waiter = { topics, subscription, before, resolve };
    const counts = this.check(waiter);
    if (counts !== undefined) return counts;
    this.waiters.add(waiter);
    try {
      return await orAborted(promise, signal);
    } finally {
      this.waiters.delete(waiter);
    }
  }

  /** Watches the topics until the next report. Returns their message counts, unless the last report shows them as idle. */
  private check({ topics, subscription, before }: Waiter): string | undefined {
    if (this.watched.size === 0) backgroundTimer(INTERVAL_MS, () => void this.update());
    for (const topic of topics) this.watched.add(topic);
    const found = topics.map((topic) => this.report.get(topic));
    const counts = found.map((one) => one?.messages).join();
    return counts === before && found.every((one) => one?.caughtUp.includes(subscription)) ? undefined : counts;
  }

  private async update(): Promise<void> {
    const isWanted = this.watched.size >= MIN_TOPICS && systemClock.now() >= this.pausedUntilMs;
    this.report = isWanted ? await this.read() : new Map();
    const used = [...this.watched].filter((topic) => this.report.has(topic)).length;
    const isUseful = used > this.report.size * MIN_FRACTION;
    // One report that fails, for example by a timeout, must not make all topics poll for the whole pause.
    if (isWanted && !isUseful && !this.wasUseful) this.pausedUntilMs = systemClock.now() + PAUSE_MS;
    this.wasUseful = isUseful;
    this.watched.clear();
    for (const waiter of this.waiters) {
      const counts = this.check(waiter);
      if (counts !== undefined) waiter.resolve(counts);
    }
  }
}
