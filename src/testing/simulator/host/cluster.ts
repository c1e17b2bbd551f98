/** One cluster of `testHost`: the topic of the host, and the process with its replicator and its layout controller. */

import { type Codecs, joinBuffers } from '../../../modules/entry/index.js';
import { IsthmusError, messageOf } from '../../../modules/errors.js';
import { canPrune, type Layout, pruneSegment } from '../../../modules/layout/index.js';
import { orAborted, sharedAbortController } from '../../../platform/index.js';
import { laterSession } from '../../../supervisor/core/replication/index.js';
import { writeEntries } from '../../../supervisor/core/routing/index.js';
import type {
  CursorStore,
  ExchangeReply,
  LayoutHost,
  LayoutStore,
  PeerChannel,
} from '../../../supervisor/ports/index.js';
import {
  createExchangeHandler,
  createLayoutController,
  createReplicator,
  currentLayout,
  directRemote,
  type LayoutController,
  type Replicator,
  type ReplicatorEvent,
} from '../../../supervisor/runtime/index.js';
import { BrokenInvariant } from '../broken-invariant.js';
import { Process, type ProcessHost } from '../process.js';
import type { Timeline } from '../timeline.js';
import { type ClusterName, otherOf } from './history.js';
import type { HostJudge } from './judge.js';
import { servedCopies, servedCursors, servedLayoutHost, servedSource } from './ports.js';
import { type Caller, type HostServer, overNetwork } from './server.js';

/** Cursors are stored late, so that most crashes lose progress, and copies are sent again. */
const REPLICATOR = {
  maxReadEntries: 3,
  cursorDelayMs: 300,
  retryInitialMs: 10,
  retryMaxMs: 1_000,
  maxReplicaLagMs: 2_000,
};
const CONTROLLER = { retryInitialMs: 20, retryMaxMs: 200, retryDelayMs: 50 };
const CAPS = { maxSegments: 64, maxEntryBucketsPerSegment: 64 };

export interface Surroundings extends ProcessHost {
  readonly timeline: Timeline;
  readonly judge: HostJudge;
  readonly codecs: Codecs;
  readonly hasRestored: boolean;
  readonly clusters: Readonly<Record<ClusterName, HostCluster>>;
}

interface Worker extends Caller {
  readonly replicator: Replicator;
  readonly controller: LayoutController | undefined;
}

export class HostCluster {
  worker: Worker | undefined;
  private term = 0;
  /** Producers keep their layout until a segment refuses an entry. */
  private producersLayout: Layout | undefined;
  private lastCursorWrite: Parameters<CursorStore['write']>[0] | undefined;
  private oldCursorWrite: Parameters<CursorStore['write']>[0] | undefined;

  constructor(
    readonly server: HostServer,
    private readonly world: Surroundings,
  ) {
    server.onCrash = () => {
      this.worker?.process.die();
      this.worker = undefined;
      this.oldCursorWrite = this.lastCursorWrite;
    };
  }

  get name(): ClusterName {
    return this.server.name;
  }

  private get peer(): HostCluster {
    return this.world.clusters[otherOf(this.name)];
  }

  /** Undefined if the host has no `LayoutHost`. */
  get layoutHost(): LayoutHost | undefined {
    return this.server.host.layoutHost?.(() => true);
  }

  start(): void {
    if (this.worker !== undefined) return;
    const { server, peer, world, layoutHost } = this;
    const process = new Process(world, ++this.term);
    const life = sharedAbortController();
    process.onDeath.push(() => life.abort(new Error(`${this.name} has crashed`)));
    const caller = { process, life: life.signal };
    const timing = { clock: process.clock, random: { next: world.random } };
    const cursors = servedCursors(server, caller, server.host.cursors(peer.name));
    const write: CursorStore['write'] = (records) => {
      if (process.isAlive) this.lastCursorWrite = records;
      return cursors.write(records);
    };
    const replicator = createReplicator(
      {
        source: servedSource(server, caller, server.host.source(peer.name)),
        cursors: { ...cursors, write },
        remote: directRemote(peer.name, servedCopies(peer.server, caller))(this.name),
        ...timing,
      },
      { ...REPLICATOR, codecs: world.codecs },
    );
    const controller =
      layoutHost &&
      createLayoutController(
        { host: servedLayoutHost(server, caller, layoutHost), channel: this.channel(process), ...timing },
        { ...CONTROLLER, topic: 'test', cluster: this.name, members: [peer.name], caps: CAPS, term: this.term },
      );
    this.worker = { ...caller, replicator, controller };
    void this.watch(process, replicator);
    replicator.start();
    controller?.start().catch((error: Error) => world.timeline.fail(error));
  }

  layout(): Promise<Layout> {
    const first = new AbortController().signal;
    return this.server.ask('layouts', ({ copies }) => currentLayout((signal) => copies.layouts(signal), first));
  }

  /** Writes one message for each key. Those that a layout change refuses are given up. */
  async write(keys: readonly string[], readers: readonly ClusterName[] = [this.name, this.peer.name]): Promise<void> {
    const { server, world } = this;
    const { segmentHash } = server.host.source(this.peer.name);
    const options = { producerName: 'test', publishTimeMs: world.nowMs(), segmentHash };
    let waiting = keys.map((key) => world.judge.newMessage(this.name, key));
    for (let attempt = 0; attempt < 2 && waiting.length > 0; attempt++) {
      const layout = (attempt === 0 && this.producersLayout) || (await this.layout());
      this.producersLayout = layout;
      for (const { segmentId, buffers } of writeEntries(layout, waiting, options)) {
        const entry = joinBuffers(buffers);
        if ((await server.ask('append', (host) => host.append(segmentId, entry))) === 'sealed') continue;
        world.judge.expect(entry, readers);
        waiting = waiting.filter((one) => writeEntries(layout, [one], options)[0]?.segmentId !== segmentId);
      }
    }
    server.awaitReads();
  }

  async consume(): Promise<void> {
    for (;;) {
      const entries = await this.server.ask('consume', (host) => host.consume());
      if (entries.length === 0) return;
      for (const entry of entries) this.world.judge.consumed(this.name, entry);
    }
  }

  /** Returns false if no controller runs, or if it refuses the operation. */
  operate(operation: Parameters<LayoutController['operate']>[0]): boolean {
    const controller = this.worker?.controller;
    try {
      controller?.operate(operation);
      return controller !== undefined;
    } catch (error) {
      if (error instanceof IsthmusError) return false;
      throw error;
    }
  }

  /** Prunes the segments that are consumed and drained. Returns the id of a sealed segment that is left. */
  async prune(): Promise<number | undefined> {
    const host = this.layoutHost;
    if (host === undefined || !('commit' in host.store) || !('list' in host.segments)) return undefined;
    const { store, segments } = host;
    for (;;) {
      const layout = await this.server.ask('load', () => store.load());
      const sealed = [...layout.segments.values()].filter(({ state }) => state === 'sealed');
      const drained = sealed.find((one) => canPrune(one, [this.worker?.replicator.hasDrained(one.segmentId)]));
      if (drained === undefined) return sealed[0]?.segmentId;
      await this.consume();
      const { segmentId } = drained;
      const { type } = await this.commit(store, layout.epoch, pruneSegment(layout, segmentId));
      if (type !== 'committed') throw new BrokenInvariant(`layouts: ${this.name} answers a pruning with ${type}`);
      if ((await this.server.ask('list', () => segments.list())).some((one) => one.segmentId === segmentId))
        throw new BrokenInvariant(`layouts: ${this.name} keeps segment ${segmentId} after a commit has removed it`);
    }
  }

  /** Delivers what a replaced process has sent before its death. The host must refuse it. */
  async deliverLateWrites(): Promise<void> {
    const { server, name, oldCursorWrite: records, producersLayout } = this;
    const cursors = server.host.cursors(this.peer.name);
    if (records !== undefined && laterSession(await server.ask('load', () => cursors.load()), records) !== undefined) {
      const { type } = await server.ask('write', () => cursors.write(records));
      if (type !== 'fenced') throw new BrokenInvariant(`fencing: ${name} stores the cursors of a replaced process`);
    }
    const store = this.layoutHost?.store;
    if (store === undefined || !('commit' in store) || producersLayout === undefined) return;
    if (producersLayout.epoch === 0) return;
    const { type } = await this.commit(store, producersLayout.epoch - 1, producersLayout);
    if (type !== 'conflict')
      throw new BrokenInvariant(`fencing: ${name} answers a commit on an old epoch with ${type}`);
  }

  /** Describes a segment with entries that the replicator has not acknowledged. */
  async backlog(): Promise<string | undefined> {
    const source = this.server.host.source(this.peer.name);
    for (const segmentId of (await this.layout()).segments.keys()) {
      const entries = await this.server.ask('backlog', () => source.backlog(segmentId));
      if (entries > 0) return `progress: segment ${segmentId} of ${this.name} keeps a backlog of ${entries}`;
    }
    return undefined;
  }

  private commit(store: LayoutStore, epoch: number, layout: Layout) {
    return this.server.ask('commit', () => store.commit(epoch, layout));
  }

  private channel(process: Process): PeerChannel {
    return {
      exchange: (_, requests, signal) => {
        const answer = async (): Promise<ExchangeReply> => {
          const { worker } = this.peer;
          const failed = { type: 'failed', reason: `${this.peer.name} is down` } as const;
          if (worker === undefined) return failed;
          const results = createExchangeHandler(() => worker.controller).exchange(this.name, requests);
          return orAborted(results, worker.life).then(
            (answered) => ({ type: 'answered', results: answered }),
            () => failed,
          );
        };
        return orAborted(overNetwork(process, answer), signal);
      },
    };
  }

  private async watch(process: Process, replicator: Replicator): Promise<void> {
    for await (const event of replicator) {
      if (!process.isAlive) return;
      if (!isAlarm(event, this.world.hasRestored)) continue;
      const alarm = `the replicator of ${this.name} reports \`${event.type}\` in segment ${event.segmentId}${detailOf(event)}`;
      this.world.timeline.fail(new BrokenInvariant(`reports: ${alarm}`));
    }
  }
}

/** True for the events that a replicator never reports on a host that keeps its duties. */
function isAlarm(event: ReplicatorEvent, hasRestored: boolean): boolean {
  if (event.type === 'failed') return !event.willRetry;
  // After a restore, the report of a loss can include deleted entries that the destination has. The judge finds a real loss.
  if (['wentBack', 'lostAtSource', 'possiblyLostAtSource'].includes(event.type)) return !hasRestored;
  return event.type === 'stoppedBy' || event.type === 'held' || event.type === 'keyOutsideRange';
}

function detailOf(event: ReplicatorEvent): string {
  if (event.type === 'wentBack')
    return `: its ${event.side === 'remote' ? 'destination' : 'source'} has forgotten entries, windows or cursors without a restore`;
  if ('error' in event) return `: ${messageOf(event.error)}`;
  return 'message' in event ? `: ${event.message}` : '';
}
