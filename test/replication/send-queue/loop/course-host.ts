/** The process of one cluster in a random course: its loops, its bad network, its retention and its replicas. */
import { canPrune } from 'isthmus';
import { comparePositions } from 'isthmus/dedup-keys';
import {
  type CopyRequest,
  type ReplicationReport,
  replicateTopic,
  type SourcePosition,
  type TopicReplication,
} from 'isthmus/send-queue';
import { type Batch, type Cluster, FORMAT, type Written } from './cluster.js';
import type { Time } from './stage.js';

export interface Habits {
  readonly maxReplicaLagMs: number;
  readonly namesDeletions: boolean;
  /** True if a second, slow loop serves the same destination. */
  readonly hasSlowLoop: boolean;
}

/** A report, with the facts of its moment. */
export interface Told {
  readonly report: ReplicationReport;
  /** The batches that the source has written and no longer has, and of which the destination lacks a message. */
  readonly missing: readonly Written[];
  /** The batches that the source has written so far. */
  readonly written: readonly Written[];
  /** Those of them that a restore has removed. */
  readonly undone: readonly Written[];
  /** Those of them that have lost a copy in a restore of the destination. */
  readonly uncopied: readonly Written[];
  /** The segments that have left the layout. */
  readonly isPruned: (segmentId: number) => boolean;
  readonly restores: { readonly source: number; readonly destination: number };
}

export const isUpTo = (position: SourcePosition, limit: SourcePosition | undefined): boolean =>
  limit !== undefined && comparePositions(position, limit) <= 0;

export class Host {
  readonly told: Told[] = [];
  /** The positions of batches, and the sealed segments, that were deleted before a loop allowed it. */
  readonly deletedEarly: { readonly segmentId: number; readonly position?: SourcePosition }[] = [];
  loops: TopicReplication[] = [];
  restores = 0;
  downUntilMs = 0;
  /** Until then, only the requests of the peer fail. */
  cutOffUntilMs = 0;
  hasFaults = true;
  /** The requests that the network has seen, and can deliver at any later time. */
  readonly #stray: CopyRequest<Batch>[] = [];
  readonly #controllers: AbortController[] = [];

  constructor(
    readonly cluster: Cluster,
    readonly habits: Habits,
    private readonly time: Time,
    private readonly below: (count: number) => number,
  ) {}

  restart(peer: Host): void {
    this.#start(0, peer);
    if (this.habits.hasSlowLoop && (this.loops.length < 2 || this.below(2) === 0)) this.#start(1, peer);
  }

  /** Prunes the drained segments, and with `isCareless` also other sealed segments. */
  prune(isCareless = false): void {
    for (const segmentId of [...this.cluster.rows.layout.segments.keys()]) {
      const segment = this.cluster.segment(segmentId);
      const isDrained = this.loops.some((loop) => loop.isDrained(segment));
      if (!canPrune(segment, [isDrained || (isCareless && this.below(3) === 0)])) continue;
      if (!isDrained) this.deletedEarly.push({ segmentId });
      this.cluster.prune(segmentId);
    }
  }

  /** Deletes released batches in any order, and with `isCareless` also some of the oldest other batches. */
  retain(isCareless: boolean): void {
    for (const segmentId of this.cluster.rows.layout.segments.keys()) {
      const released = this.loops[this.below(this.loops.length)]?.deletableUpTo(segmentId);
      this.cluster.delete(segmentId, ({ position }) => isUpTo(position, released) && this.below(4) > 0);
      const count = isCareless && this.below(3) === 0 ? 1 + this.below(4) : 0;
      for (const { position } of this.cluster.delete(segmentId, (_, index) => index < count)) {
        if (!isUpTo(position, released)) this.deletedEarly.push({ segmentId, position });
      }
    }
  }

  /** Delivers some earlier requests, whose callers have long had a response or an error. */
  async takeLateRequests(): Promise<void> {
    const { store } = this.cluster.destination();
    for (const request of this.#stray.filter(() => this.below(3) === 0)) await store(request);
  }

  #start(index: number, peer: Host): void {
    this.#controllers[index]?.abort();
    const controller = new AbortController();
    this.#controllers[index] = controller;
    const slowness = index === 0 ? 1 : 5;
    const plain = this.cluster.source(peer.cluster.name);
    const source = this.habits.namesDeletions ? { ...plain, read: this.cluster.readRetained } : plain;
    const { describe, store } = peer.#unreliable(peer.cluster.destination(), 200 * slowness, 20, true);
    const destination = {
      describe,
      store: (request: CopyRequest<Batch>) => {
        peer.#stray.push(request);
        return store(request);
      },
    };
    this.loops[index] = replicateTopic(this.#unreliable(source, 60 * slowness, 60, false), destination, {
      destinationCluster: peer.cluster.name,
      format: FORMAT,
      wait: this.time.wait,
      signal: controller.signal,
      onError: (report) =>
        (report.cause as Error | undefined)?.message === 'lost' || this.#take(report, peer, 200 * slowness),
      maxRequestsInFlight: 1 + 3 * this.below(2),
      maxRequestBytes: this.below(2) === 0 ? 600 : undefined,
      pollMs: 500,
      checkEveryMs: 2_000,
      maxReplicaLagMs: this.habits.maxReplicaLagMs,
    });
  }

  #take(report: ReplicationReport, peer: Host, viewAgeMs: number): void {
    const { everWritten, rows } = this.cluster;
    const name = ({ key, value }: Batch[number]) => `${key} ${value}`;
    // A request can arrive between the view on which a report rests and that report.
    const stored = peer.cluster.rows.history.filter(({ atMs }) => atMs < this.time.nowMs - viewAgeMs);
    const arrived = new Set(stored.flatMap(({ data }) => data.map(name)));
    const kept = new Set([...rows.logs.values()].flat().map(({ data }) => data));
    const missing = everWritten.filter(({ data, isCopy }) => {
      return !isCopy && !kept.has(data) && data.some((message) => !arrived.has(name(message)));
    });
    const { segments } = rows.layout;
    const restores = { source: this.restores, destination: peer.restores };
    const undone = everWritten.filter((batch) => !rows.history.includes(batch));
    const lostCopies = peer.cluster.everWritten.filter((batch) => !peer.cluster.rows.history.includes(batch));
    const lost = new Set(lostCopies.flatMap(({ data }) => data.map(name)));
    const uncopied = everWritten.filter(({ data, isCopy }) => !isCopy && data.some((one) => lost.has(name(one))));
    const facts = { missing, written: [...everWritten], undone, uncopied };
    this.told.push({ report, ...facts, isPruned: (segmentId) => !segments.has(segmentId), restores });
  }

  /** Each call is delayed before and after its effect, and some calls fail on either side of it. */
  #unreliable<Ports extends object>(ports: Ports, mostMs: number, failsOneIn: number, isRemote: boolean): Ports {
    const delay = async () => {
      await this.time.wait(this.below(mostMs / 20) * 20);
      const isDown = this.time.nowMs < Math.max(this.downUntilMs, isRemote ? this.cutOffUntilMs : 0);
      if (isDown || (this.hasFaults && this.below(failsOneIn) === 0)) throw new Error('lost');
    };
    const wrap =
      (port: (...args: unknown[]) => unknown) =>
      async (...args: unknown[]) => {
        await delay();
        const result = await port(...args);
        await delay();
        return result;
      };
    const entries = Object.entries(ports).map(([name, port]) => [name, typeof port === 'function' ? wrap(port) : port]);
    return Object.fromEntries(entries);
  }
}
