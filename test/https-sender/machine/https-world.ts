/**
 * Test fixture: a real sender that replicates to fake target servers over HTTPS, on an accelerated clock. Its configuration,
 * source topics and offsets are in memory. Tests can kill the sender and restart it from the stored offsets.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { createRemoteSender, type RemoteSender, sealRemote } from '../../../src/https-sender/index.js';
import type { SourceRecord } from '../../../src/https-sender/machine/index.js';
import type { StoredLimits, StoredLink } from '../../../src/https-sender/ports/index.js';
import { HttpsTransport } from '../../../src/https-sender/runtime/transport.js';
import { type FakeTarget, type FakeTargetOptions, startFakeTarget } from '../../../src/https-sender/testing/index.js';
import type { Clock } from '../../../src/supervisor/ports/index.js';
import { Cursors, KEYS, Metadata, Parents } from '../runtime/stage.js';
import { Truth } from './https-truth.js';
import { textOf } from './schedule.js';

/** The shortest time for which a timer is set, in milliseconds, because shorter timers are not accurate. */
const LEAST_SLEEP_MS = 5;

/** Caps how much of an event loop stall, in real milliseconds, counts as elapsed time on the accelerated test clock. */
const LONGEST_PAUSE_MS = 20;

/** A clock that runs `factor` times as fast as real time. It stops while this process is starved of CPU. */
export function fastClock(factor: number): Clock {
  let elapsedMs = 0;
  let lastMs = performance.now();
  const now = () => {
    const realMs = performance.now();
    elapsedMs += Math.min(LONGEST_PAUSE_MS, realMs - lastMs) * factor;
    lastMs = realMs;
    return Math.floor(1_700_000_000_000 + elapsedMs);
  };
  return {
    now,
    async sleep(ms, signal) {
      const endMs = now() + ms;
      do
        await sleep(Math.min(LONGEST_PAUSE_MS, Math.max(LEAST_SLEEP_MS, (endMs - now()) / factor)), undefined, {
          signal,
        });
      while (now() < endMs);
    },
  };
}

const truthOfProcess = new AsyncLocalStorage<Truth>();

/** Intercepts the sender's HTTP requests and responses for validation. Returns a function that removes the interception. */
export function observeRequests(): () => void {
  const { send } = HttpsTransport.prototype;
  HttpsTransport.prototype.send = async function (remote, credential, request, timeoutMs) {
    const answered = truthOfProcess.getStore()?.sent(remote, credential, request);
    const outcome = await send.call(this, remote, credential, request, timeoutMs);
    answered?.(outcome);
    return outcome;
  };
  return () => {
    HttpsTransport.prototype.send = send;
    truthOfProcess.disable();
  };
}

export interface HttpsWorldOptions {
  readonly clock: Clock;
  readonly random: () => number;
  readonly maxHeldBytes?: number;
}

export class HttpsWorld {
  readonly metadata = new Metadata();
  readonly parents = new Parents();
  readonly cursors = new Cursors();
  readonly targets = new Map<string, FakeTarget>();
  failWrites = false;
  truth = new Truth(this);
  /** Describes the first case in which the sender's requests, status or log contradicted the target servers' responses. */
  lie: string | undefined;
  sender: RemoteSender | undefined;
  private life = 0;
  private readonly requeued = new Map<string, { readonly queues: number; readonly life: number }>();
  private readonly arrivals = new Map<string, { readonly seen: number; readonly payloads: Set<string> }>();

  constructor(private readonly options: HttpsWorldOptions) {}

  get clock(): Clock {
    return this.options.clock;
  }

  /** Starts a target server and adds a remote of the same name for it. */
  async remote(name: string, target: FakeTargetOptions, limits: Partial<StoredLimits>): Promise<FakeTarget> {
    const started = await startFakeTarget(target);
    this.targets.set(name, started);
    await this.seal(name, limits);
    return started;
  }

  /** Encrypts the credential of a remote. If the remote exists, its credential version increases. */
  async seal(name: string, limits: Partial<StoredLimits> = {}): Promise<void> {
    const { url, caPem, credential } = this.target(name);
    const stored = this.metadata.remotes.get(name);
    const draft = { name, url, caPem, ...credential, limits };
    const sealed = await sealRemote(draft, { keys: KEYS, guard: this.guard, ...(stored && { stored }) });
    if (sealed.type === 'refused') throw new Error(sealed.reason);
    this.metadata.setRemote(sealed.remote);
  }

  /** Adds a replication link to the target topic named `child`. The source topic has one partition, which contains `records`. */
  link(child: string, records: readonly SourceRecord[], change: Partial<StoredLink>): void {
    const parent = `parent-of-${child}`;
    this.parents.partitions.set(`${parent}/0`, [...records]);
    const place = { parent, child, attachEpoch: 1, topic: child, targetId: '00000000000000aa', remote: 'b' };
    const state = { queues: 1, paused: false, skips: [], startOffsets: [0], retentionMs: 0 };
    this.metadata.set({ ...place, ...state, ...change });
  }

  change(child: string, change: Partial<StoredLink>): void {
    const link = this.metadata.links.get(child);
    if (link === undefined) return;
    const { queues = 1 } = link;
    if ((change.queues ?? queues) !== queues) this.requeued.set(child, { queues, life: this.life });
    this.metadata.set({ ...link, ...change });
  }

  /** True if the number of send queues changed since the sender last started. Such a change can cause duplicate deliveries. */
  isRequeued(child: string): boolean {
    return this.requeued.get(child)?.life === this.life;
  }

  mostQueues(child: string): number {
    return Math.max(this.metadata.links.get(child)?.queues ?? 1, this.requeued.get(child)?.queues ?? 1);
  }

  cursor(child: string): number {
    return this.cursors.offsets.get(`${child}/1/0`) ?? 0;
  }

  records(child: string): SourceRecord[] {
    return this.parents.partitions.get(`parent-of-${child}/0`) ?? [];
  }

  targetOf(child: string): FakeTarget {
    return this.target(this.metadata.links.get(child)?.remote ?? '');
  }

  /** Counts the distinct records that a replication link has delivered to its target server. */
  arrived(child: string): number {
    const stored = this.targetOf(child).stored(child);
    const { seen, payloads } = this.arrivals.get(child) ?? { seen: 0, payloads: new Set<string>() };
    for (const { payload } of stored.slice(seen)) payloads.add(textOf(payload));
    this.arrivals.set(child, { seen: stored.length, payloads });
    return payloads.size;
  }

  start(): void {
    this.truth = new Truth(this);
    truthOfProcess.run(this.truth, () => this.startProcess());
  }

  private startProcess(): void {
    const life = ++this.life;
    const { clock, random, maxHeldBytes } = this.options;
    const cursors = {
      read: this.cursors.read.bind(this.cursors),
      write: async (...place: Parameters<Cursors['write']>) => {
        await sleep(1);
        if (life !== this.life) return;
        if (this.failWrites) {
          this.truth.wroteCursor(place[0], false);
          throw new Error('the disk is full');
        }
        await this.cursors.write(...place);
        this.truth.wroteCursor(place[0], true);
      },
    };
    this.sender = createRemoteSender(
      { registry: this.metadata, parents: this.parents, cursors, clock, random: { next: random } },
      { keys: KEYS, guard: this.guard, ...(maxHeldBytes !== undefined && { maxHeldBytes }) },
    );
    this.sender.start();
    void this.follow(this.sender);
    for (const { parent } of this.metadata.links.values()) this.sender.takePartition(parent, 0);
  }

  private async follow(sender: RemoteSender): Promise<void> {
    const { truth } = this;
    for await (const event of sender) truth.logged(event);
  }

  /** Kills the process and starts another one. Requests in flight may still arrive. */
  crash(): void {
    const old = this.sender;
    this.start();
    void old?.stop();
  }

  get isDrained(): boolean {
    return [...this.metadata.links.keys()].every((child) => this.cursor(child) >= this.records(child).length);
  }

  /** True if each replication link is shown as running, without lost or skipped records. */
  get isRunning(): boolean {
    const links = this.sender?.status().links ?? [];
    const given = ({ report }: (typeof links)[number]) =>
      (report?.fanoutChildDroppedMessages ?? 0) + (report?.fanoutRemoteSkippedRecordsTotal ?? 0);
    return links.length > 0 && links.every((link) => link.summary.state === 'running' && given(link) === 0);
  }

  get standing(): string {
    const links = this.sender?.status().links ?? [];
    return links
      .map(({ child, summary, partitions }) => `${child} ${summary.state} ${partitions[0]?.offset}`)
      .join(', ');
  }

  target(name: string): FakeTarget {
    const target = this.targets.get(name);
    if (target === undefined) throw new Error(`no target ${name}`);
    return target;
  }

  async close(): Promise<void> {
    await Promise.all([...this.targets.values()].map((target) => target.down()));
    await this.sender?.stop();
  }

  private get guard() {
    const allowedPorts = [...this.targets.values()].map(({ url }) => Number(new URL(url).port));
    return { allowedHosts: ['127.0.0.1'], allowedPorts, allowAddresses: ['127.0.0.0/8'] };
  }
}
