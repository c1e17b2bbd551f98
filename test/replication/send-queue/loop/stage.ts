/** Two clusters and a loop from east to west, in virtual time. */
import { setImmediate as turn } from 'node:timers/promises';
import {
  type CopyRequest,
  type ReplicateTopicOptions,
  type ReplicationDestination,
  type ReplicationReport,
  type ReplicationSource,
  replicateTopic,
} from 'isthmus/send-queue';
import { VirtualClock } from 'isthmus/testing';
import { type Batch, Cluster, FORMAT, type Hashed, type PlainSource } from './cluster.js';

/** The key anna lies between 0x4000 and 0x8000, carla below, and dan above. */
export const HALVES = [0x8000];

export class Time extends VirtualClock {
  constructor() {
    super(1_000);
  }

  readonly wait = (ms: number) => new Promise<void>((resolve) => this.schedule(ms, resolve));

  /** Lets time pass. All work that can run at one moment runs before the next moment. */
  async pass(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    for (await turn(); (this.nextAtMs ?? Infinity) <= endMs; await turn()) {
      do this.runNext();
      while (this.nextAtMs === this.nowMs);
    }
    this.nowMs = endMs;
  }
}

export type Ports = ReplicationSource<Batch> & ReplicationDestination<Batch>;
export type Call = Exclude<keyof Ports, 'cluster'>;
export type Options = Partial<ReplicateTopicOptions<Batch, Hashed>>;

export function newStage(east: readonly number[] = [], west: readonly number[] = [], westBuckets = 1) {
  const time = new Time();
  const stage = {
    time,
    east: new Cluster('east', time, east),
    west: new Cluster('west', time, west, westBuckets),
    /** The ports without a fault. */
    get real(): PlainSource & ReplicationDestination<Batch> {
      return { ...stage.east.source('west'), ...stage.west.destination() };
    },
    /** True if `read` returns `deletedUpTo`. */
    namesDeletions: false,
    /** False for a receiver that ignores the ancestors of an offer. */
    checksAncestors: true,
    /** Replaces a port, also under a running loop. */
    faults: {} as Partial<Ports>,
    calls: [] as Call[],
    reports: [] as ReplicationReport[],
    codes: () => stage.reports.map(({ code }) => code),
    pass: (ms: number) => time.pass(ms),

    /** The loop ends with `stop`, or when no more time passes. */
    start(options: Options = {}) {
      const controller = new AbortController();
      const port =
        (name: Call) =>
        (...args: unknown[]) => {
          stage.calls.push(name);
          const real = name === 'read' && stage.namesDeletions ? stage.east.readRetained : stage.real[name];
          return Reflect.apply(stage.faults[name] ?? real, undefined, args);
        };
      const source = { cluster: 'east', layout: port('layout'), read: port('read') };
      const loop = replicateTopic<Batch, Hashed>(
        { ...source, loadProgress: port('loadProgress'), saveProgress: port('saveProgress') },
        {
          describe: port('describe'),
          store: (request) => port('store')(stage.checksAncestors ? request : withoutAncestors(request)),
        },
        {
          destinationCluster: 'west',
          format: FORMAT,
          wait: time.wait,
          onError: (report) => stage.reports.push(report),
          signal: controller.signal,
          maxReplicaLagMs: 0,
          ...options,
        },
      );
      return { ...loop, stop: () => controller.abort() };
    },

    /** East gets a batch, and the loop has the time to copy it and to store its progress. */
    async copy(value: string, keys: readonly string[] = ['anna']): Promise<void> {
      stage.east.produce(keys, value);
      await time.pass(1_500);
    },

    /** The calls of one kind while `work` runs. */
    async count(call: Call, work: () => Promise<unknown>): Promise<number> {
      const start = stage.calls.length;
      await work();
      return stage.calls.slice(start).filter((name) => name === call).length;
    },
  };
  return stage;
}

function withoutAncestors(request: CopyRequest<Batch>): CopyRequest<Batch> {
  const copies = request.copies.map((copy) => ({ ...copy, offer: { ...copy.offer, ancestors: undefined } }));
  return { ...request, copies };
}

export const never = () => new Promise<never>(() => undefined);

export function numbers(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${i}`);
}
