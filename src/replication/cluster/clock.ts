/** The one clock of a replication, and the way of its reports to the host. */
import { IsthmusError, messageOf, show } from '../../modules/errors.js';
import { type TaskHost, Tasks, TICK_MS } from '../../modules/tasks/index.js';
import type { ReplicationReportListener } from '../send-queue/index.js';
import { LoopRun, ReadTurns, type SharedClock } from '../send-queue/internal.js';
import type { Now } from './options.js';
import type { ClusterReport } from './status.js';

/** Where something has happened, and why. */
export type ReportFacts = Pick<ClusterReport, 'peer' | 'topic' | 'segmentId' | 'cause'>;

/** Each retry makes such a report again, and a store that is down makes it for each topic. */
const REPEATED: readonly ClusterReport['code'][] = ['callFailed', 'callOverdue', 'refused'];
const WINDOW_MS = 60_000;
const TOPICS_PER_WINDOW = 10;

export class ClusterClock extends Tasks<ClusterReport, ReportFacts> {
  readonly #forLoops: SharedClock = { time: this.time, turns: new ReadTurns(() => this.pause()) };
  readonly #awaited = new Set<(error: Error) => void>();
  /** The repeated failures that have been reported since `sinceMs`. */
  #window = { sinceMs: 0, ofTopics: new Set<string>(), others: new Set<string>() };
  readonly #now: Now;
  #lastNowMs: number;
  #elapsedMs = 0;
  #lastTick = { nowMs: 0, elapsedMs: 0 };

  constructor(host: TaskHost<ClusterReport> & { readonly now: Now }) {
    super(host);
    this.#now = () => host.now();
    this.#lastNowMs = host.now();
    this.every(TICK_MS, () => this.#advance());
    const rejectAll = (): void => {
      for (const reject of this.#awaited) reject(endError());
    };
    this.done.then(rejectAll, rejectAll);
  }

  /**
   * The time since the start, for what the status measures. It sums the forward steps of the host's `now`, and each tick adds at least
   * its own length. `nowMs` counts only the ticks, so it falls behind in a busy process, which is the safe side for a timer.
   */
  get elapsedMs(): number {
    this.#advance();
    return this.#elapsedMs;
  }

  report(code: ClusterReport['code'], problem: string, facts: ReportFacts = {}): ClusterReport {
    const cause = 'cause' in facts ? `: ${messageOf(facts.cause)}` : '';
    const error = new Error(`replicating ${placeOf(facts)}: ${problem}${cause}`, facts);
    return this.pass(Object.assign(error, { code }, facts));
  }

  /** Gives a report to the host. A repeated failure is reported once a minute, and only for the first few topics. */
  pass(report: ClusterReport): ClusterReport {
    return REPEATED.includes(report.code) && !this.#isNew(report) ? report : this.deliver(report);
  }

  /** A run on this clock that ends on its own. */
  newRun(place: ReportFacts, onError: ReplicationReportListener): LoopRun {
    const { wait, signal } = this.host;
    return new LoopRun({ wait, signal, onError }, { name: placeOf(place), clock: this.#forLoops });
  }

  /** Rejects at the end of the replication, after which no wait of this clock resolves. */
  untilEnd<Value>(work: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      if (this.isOver) reject(endError());
      this.#awaited.add(reject);
      work.then(resolve, reject).finally(() => this.#awaited.delete(reject));
    });
  }

  /** A link keeps a check through an outage, which it reports itself. */
  protected override canBeOverdue(name: string): boolean {
    return name !== 'a check';
  }

  protected failAlone(error: unknown): void {
    this.failLoop(error);
  }

  #advance(): void {
    const hostMs = this.#now();
    if (hostMs > this.#lastNowMs) this.#elapsedMs += hostMs - this.#lastNowMs;
    this.#lastNowMs = hostMs;
    const tickedMs = this.nowMs - this.#lastTick.nowMs;
    if (tickedMs === 0) return;
    this.#elapsedMs = Math.max(this.#elapsedMs, this.#lastTick.elapsedMs + tickedMs);
    this.#lastTick = { nowMs: this.nowMs, elapsedMs: this.#elapsedMs };
  }

  #isNew({ code, peer, topic, message }: ClusterReport): boolean {
    if (this.nowMs >= this.#window.sinceMs + WINDOW_MS) {
      this.#window = { sinceMs: this.nowMs, ofTopics: new Set(), others: new Set() };
    }
    const seen = topic === undefined ? this.#window.others : this.#window.ofTopics;
    const key = topic === undefined ? message : JSON.stringify([code, peer, topic]);
    if (seen.has(key) || seen.size >= TOPICS_PER_WINDOW) return false;
    seen.add(key);
    return true;
  }
}

function placeOf({ topic, peer }: ReportFacts): string {
  const subject = topic === undefined ? 'the cluster' : `the topic ${show(topic)}`;
  return peer === undefined ? subject : `${subject} to ${show(peer)}`;
}

function endError(): IsthmusError {
  return new IsthmusError('invalidOperation', 'the replication has ended');
}
