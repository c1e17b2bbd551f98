/** The parts of a link: one gate, one lane for the loops and exchanges, and one lane for the checks of quiet topics. */
import type { PeerState } from '../../../modules/merge-rule/internal.js';
import type { DescribedSource } from '../../send-queue/index.js';
import { REQUESTS_IN_FLIGHT, RequestSize } from '../../send-queue/internal.js';
import type { TopicId } from '../store.js';
import type {
  Changed,
  Creation,
  Described,
  Exchanged,
  Failed,
  Job,
  Listed,
  ListJob,
  RefillJob,
  Refusal,
} from '../wire/index.js';
import { ByteRate } from './byte-rate.js';
import { type Carrier, type DestinationEvents, describeJob, LinkDestination, WITHDRAWN } from './destination.js';
import { Gate } from './gate.js';
import type { LinkOptions, LinkState } from './options.js';
import { type RefillAnswer, type RefillLoad, RefillWork } from './refill-work.js';
import { RequestLane } from './request-lane.js';
import { Transport } from './transport.js';
import { Flow, SmallWork, type Work } from './work.js';

export class PeerLink<Data> {
  /** How long the last small job of a loop has taken, with its wait for a request. */
  delayMs = 0;
  readonly #gate: Gate<Data>;
  readonly #rate: ByteRate;
  readonly #copies: RequestLane<Data>;
  /** Checks have their own request in flight, so that neither kind of work can crowd out the other. */
  readonly #checks: RequestLane<Data>;
  readonly #carrier: Carrier<Data>;
  readonly #open = new Set<Work<Data>>();

  /** Probes the peer, unless the link is paused at once. */
  constructor(private readonly options: LinkOptions<Data>) {
    const { clock, now } = options;
    const transport = new Transport(options);
    const dueMs = () => (transport.roundTrip.ms ?? 0) + this.#copies.transferMs + this.#checks.transferMs;
    this.#gate = new Gate(options, transport, dueMs, () => {
      this.#copies.schedule();
      this.#checks.schedule();
    });
    const parts = { clock, transport, dueMs, gate: this.#gate, size: new RequestSize(options.maxRequestBytes) };
    this.#rate = new ByteRate(options.maxBytesPerSecond, clock, () => this.#copies.schedule());
    const copies = new RequestLane(parts, this.#rate, {
      maxLarge: 3,
      hasSparePlace: true,
      fewJobs: REQUESTS_IN_FLIGHT,
    });
    this.#copies = copies;
    const noRate = new ByteRate(undefined, clock, () => this.#checks.schedule());
    this.#checks = new RequestLane(parts, noRate, { maxLarge: 1, hasSparePlace: false, fewJobs: 0 });
    this.#carrier = {
      windowBytes: () => copies.windowBytes,
      roundTripMs: () => transport.roundTrip.ms,
      now,
      submit: (create) => this.#submit(copies, create),
    };
  }

  get state(): LinkState {
    return this.#gate.state;
  }

  /** Why the peer is unreachable. */
  get failure(): string | undefined {
    return this.#gate.failure;
  }

  get earlierJoinId(): string | undefined {
    return this.#gate.earlierJoinId;
  }

  get isPaused(): boolean {
    return this.#gate.isPaused;
  }

  get rateLimitedMs(): number {
    return this.#rate.limitedMs;
  }

  /** The destination for the loop of one topic. Close it with its loop. */
  destination(topic: TopicId, events: DestinationEvents = {}): LinkDestination<Data> {
    return new LinkDestination(this.#carrier, topic, events);
  }

  /** Describes a topic that has no loop. */
  check(topic: TopicId, sources: readonly DescribedSource[], create?: Creation): Promise<Described | Refusal | Failed> {
    return this.#ask(this.#checks, describeJob(topic, { sources }, create));
  }

  exchange({ name, generation }: TopicId, state: PeerState): Promise<Exchanged | Refusal | Failed> {
    return this.#ask(this.#copies, { kind: 'exchange', topic: name, generation, state });
  }

  refill(job: RefillJob, load: RefillLoad<Data>): Promise<RefillAnswer> {
    const lane = load.batches.length > 0 ? this.#copies : this.#checks;
    return this.#submit<RefillAnswer>(lane, (onDone) => new RefillWork(job, load, onDone));
  }

  /** The caller of a refill must not wait for the end of an outage or a pause. A request under way may still take effect. */
  withdrawRefills(): void {
    for (const work of this.#open) if (work instanceof RefillWork) work.fail(WITHDRAWN);
  }

  listGenerations(page: Omit<ListJob, 'kind'>): Promise<Listed | Failed> {
    return this.#ask(this.#checks, { kind: 'listGenerations', ...page });
  }

  changes(since: string | undefined): Promise<Changed | Failed> {
    return this.#ask(this.#checks, { kind: 'changes', since });
  }

  /** Starts no more requests, not even probes. Jobs wait. */
  pause(): void {
    this.#gate.setMode('paused');
  }

  resume(): void {
    this.#gate.setMode('running');
  }

  /** Fails the jobs without batches of some topics. A request under way may still take effect. */
  withdraw(isWithdrawn: (topic: string) => boolean): void {
    for (const work of [...this.#open, ...this.#copies.questions]) {
      if (work instanceof SmallWork && 'topic' in work.job && isWithdrawn(work.job.topic)) work.fail(WITHDRAWN);
    }
  }

  /** Fails all jobs, also those that come later. */
  close(): void {
    this.#gate.setMode('closed');
    for (const work of this.#open) work.fail(WITHDRAWN);
  }

  #ask<Result>(lane: RequestLane<Data>, job: Job): Promise<Result> {
    return this.#submit<Result>(lane, (onDone) => new SmallWork(new Flow(), job, onDone));
  }

  #submit<Result>(lane: RequestLane<Data>, create: (onDone: (result: Result) => void) => Work<Data>): Promise<Result> {
    const { clock } = this.options;
    const sinceMs = clock.nowMs;
    return new Promise((resolve) => {
      const work = create((result) => {
        if (lane === this.#copies && !work.hasCopies) this.delayMs = clock.nowMs - sinceMs;
        this.#open.delete(work);
        resolve(result);
      });
      this.#open.add(work);
      if (this.#gate.isClosed) work.fail(WITHDRAWN);
      else lane.add(work);
    });
  }
}
