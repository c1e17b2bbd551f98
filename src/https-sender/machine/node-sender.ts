/**
 * The state machine that sends the records of all replication links of one node: each event returns the effects to carry out. All
 * partitions share a memory budget. Partitions with the same remote share its health, its limit of concurrent requests and its
 * capabilities.
 */
import { checkInteger } from '../../modules/errors.js';
import type { Compress } from './chunk.js';
import type { LinkCounters, RemoteCounters } from './counters.js';
import type { SenderEffect, SenderEvent } from './events.js';
import { Hub } from './hub.js';
import { checkLink, checkSlab, refused } from './inputs.js';
import { NodeLink } from './node-link.js';
import type { PartitionReport } from './partition-report.js';
import { PartitionSender } from './partition-sender.js';
import type { Jitter, RemoteLookup, StoredLink } from './ports.js';
import type { RefusedRecord } from './refused-record.js';
import type { Runnable } from './remote-health.js';
import { SharedRemote } from './shared-remote.js';

const DEFAULT_HELD_BYTES = 268_435_456;

export interface NodeSenderOptions {
  readonly random: Jitter;
  readonly compress: Compress;
  /** This node's memory budget for buffering unsent records, in bytes; default 256 MiB. 0 or less disables this buffering. */
  readonly maxHeldBytes?: number;
  /** If true, the effect `refused` asks what becomes of each record that the target server refuses; default false. */
  readonly asksAboutRefusals?: boolean;
}

/** The counters, the backoff and the open requests of one remote on this node. */
export interface RemoteReport extends RemoteCounters {
  /** The current backoff between retries to a failing remote, in seconds, before jitter; 0 while the remote is healthy. */
  readonly remoteGateBackoffSeconds: number;
  readonly remoteInFlight: number;
  /** Each send queue adapts its maximum request size. This is the lowest such limit, in bytes; absent if there are no queues. */
  readonly remoteChunkBytesLimit?: number;
}

/** The counters of one replication link on this node. */
export interface LinkReport extends LinkCounters {
  readonly lastSuccessMs?: number | undefined;
}

export interface NodeReport {
  readonly remoteHeldBytes: number;
  readonly remotes: Readonly<Record<string, RemoteReport>>;
  readonly links: Readonly<Record<string, LinkReport>>;
  readonly partitions: readonly PartitionReport[];
}

export class NodeSender {
  private readonly hub: Hub;
  private readonly remotes = new Map<string, SharedRemote>();
  private readonly links = new Map<string, NodeLink>();
  private readonly senders = new Map<string, PartitionSender>();
  private wakeAtMs: number | undefined;

  constructor({ random, compress, maxHeldBytes = DEFAULT_HELD_BYTES, asksAboutRefusals = false }: NodeSenderOptions) {
    this.hub = new Hub(random, maxHeldBytes, compress, asksAboutRefusals);
  }

  /** Returns the effects of an event. Throws `invalidArgument`, and changes nothing, if a value is not valid. */
  handle(event: SenderEvent): readonly SenderEffect[] {
    if (!Number.isFinite(event.nowMs)) throw refused('nowMs', event.nowMs, 'it must be a finite number');
    this.hub.nowMs = Math.max(this.hub.nowMs, event.nowMs);
    this.take(event);
    this.hub.runAll(() => this.released());
    this.tellHealth();
    for (const [name, sender] of this.senders) if (sender.isGone) this.senders.delete(name);
    this.setTimer(event.type === 'tick');
    return this.hub.takeEffects();
  }

  /** Returns the node's status with wall-clock timestamps. `aheadMs` is the wall-clock time minus the state machine's time. */
  report(aheadMs = 0): NodeReport {
    const remotes = [...this.remotes.values()].map((remote) => [remote.name, this.reportRemote(remote)] as const);
    const links = [...this.links].map(([child, { counters, lastSuccessMs }]) => {
      return [child, { ...counters, lastSuccessMs: lastSuccessMs && lastSuccessMs + aheadMs }] as const;
    });
    return {
      remoteHeldBytes: this.hub.heldBytes,
      remotes: Object.fromEntries(remotes),
      links: Object.fromEntries(links),
      partitions: [...this.senders.values()].map((sender) => sender.report(aheadMs)),
    };
  }

  /** The first record that blocks a partition on this node. */
  blockedRecord(child: string, partition: number): RefusedRecord | undefined {
    const isMeant = (sender: PartitionSender) =>
      sender.link === this.links.get(child) && sender.partition === partition;
    return [...this.senders.values()].find(isMeant)?.refused;
  }

  private take(event: SenderEvent): void {
    const sender = 'sender' in event ? this.senders.get(event.sender) : undefined;
    switch (event.type) {
      case 'tick':
        return;
      case 'remote':
        return this.setRemote(event.remote, event.lookup);
      case 'link':
        return this.setLink(event.child, event.record);
      case 'attach':
        return this.attach(event);
      case 'slab':
        checkSlab(event.slab, sender?.offset ?? 0);
        return sender?.took(event.slab);
      case 'answered':
        return this.hub.answered(event.request, event.outcome);
      case 'decided':
        return sender?.decided(event.offset, event.decision);
      case 'detach':
        return sender?.detach();
      case 'readFailed':
        return sender?.readFailed();
      case 'written':
        return sender?.written();
      case 'writeFailed':
        return sender?.writeFailed();
    }
  }

  private setRemote(name: string, lookup: RemoteLookup): void {
    const remote = this.remotes.get(name) ?? new SharedRemote(name, this.hub);
    this.remotes.set(name, remote);
    remote.update(lookup);
    for (const link of this.links.values()) if (link.remote === remote) link.changed();
  }

  private setLink(child: string, record: StoredLink | undefined): void {
    const link = this.links.get(child);
    if (record === undefined) return this.endLink(child, link);
    checkLink(child, record);
    const remote = this.remotes.get(record.remote);
    if (remote === undefined)
      throw refused('remote', record.remote, 'send its `remote` event before the first link to it');
    if (link !== undefined && link.remote === remote && link.record.attachEpoch === record.attachEpoch) {
      return link.update(record);
    }
    this.endLink(child, link);
    this.links.set(child, new NodeLink(record, remote, this.hub));
  }

  private endLink(child: string, link: NodeLink | undefined): void {
    this.links.delete(child);
    for (const sender of link?.senders ?? []) sender.detach();
  }

  private attach(event: Extract<SenderEvent, { readonly type: 'attach' }>): void {
    const { sender: name, child, partition, offset, sentAhead = [] } = event;
    const link = this.links.get(child);
    if (link === undefined) throw refused('child', child, 'send its `link` event before the first sender');
    if (this.senders.has(name)) throw refused('sender', name, 'it is attached already');
    checkInteger('partition', partition);
    checkInteger('offset', offset);
    const sender = new PartitionSender(name, link, partition, offset, new Set(sentAhead), this.hub);
    this.senders.set(name, sender);
    this.hub.run(sender);
  }

  private *released(): Generator<Runnable> {
    for (const { health, slots } of this.remotes.values()) {
      yield* health.due(this.hub.nowMs);
      yield* slots.granted();
    }
  }

  /** Notifies the partition senders whenever the health of their remote changes. */
  private tellHealth(): void {
    for (const remote of this.remotes.values()) {
      if (remote.health.failure?.state === remote.announcedState) continue;
      remote.announcedState = remote.health.failure?.state;
      for (const sender of this.senders.values()) if (sender.link.remote === remote) sender.tell();
    }
  }

  private setTimer(hasGoneOff: boolean): void {
    if (hasGoneOff) this.wakeAtMs = undefined;
    let atMs = this.hub.agenda.firstMs;
    for (const { health } of this.remotes.values()) atMs = Math.min(atMs, health.dueAtMs ?? atMs);
    if (!Number.isFinite(atMs) || atMs === this.wakeAtMs) return;
    this.wakeAtMs = atMs;
    this.hub.emit({ type: 'wake', atMs });
  }

  private reportRemote(remote: SharedRemote): RemoteReport {
    const queues = [...this.senders.values()]
      .filter(({ link }) => link.remote === remote)
      .flatMap(({ queues }) => queues);
    const { counters, health, slots } = remote;
    return {
      ...counters,
      remoteErrorsTotal: { ...counters.remoteErrorsTotal },
      remoteRequestsTotal: { ...counters.remoteRequestsTotal },
      remoteGateBackoffSeconds: (health.failure?.backoffMs ?? 0) / 1000,
      remoteInFlight: slots.inUse,
      ...(queues.length === 0 ? {} : { remoteChunkBytesLimit: Math.min(...queues.map(({ cap }) => cap.bytes)) }),
    };
  }
}
