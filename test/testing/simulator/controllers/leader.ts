/** A process that leads the layout of a topic. It runs the production layout controller on simulated ports. */

import { messageOf } from '../../../../src/modules/errors.js';
import { equalShapes, type Shape, shapeOf } from '../../../../src/modules/join-lattice/index.js';
import type { Layout } from '../../../../src/modules/layout/index.js';
import type { PeerState } from '../../../../src/modules/merge-rule/internal.js';
import type {
  ControllerEvent,
  ControllerOptions,
  ControllerState,
  LocalPolicy,
} from '../../../../src/replication/convergence/index.js';
import type { ExchangeHandler, LayoutHost, PeerChannel } from '../../../../src/supervisor/ports/index.js';
import {
  batchExchanges,
  createExchangeHandler,
  createLayoutController,
  type LayoutController,
} from '../../../../src/supervisor/runtime/index.js';
import { Process, type ProcessHost } from '../../../../src/testing/simulator/process.js';
import { checkPlan, checkRemoval, checkSize, checkStatement } from '../checks/layout-invariants.js';
import { excessiveState } from './excessive-state.js';

export const TOPIC = 'topic';

export interface LeaderSettings {
  readonly cluster: string;
  readonly term: number;
  readonly members: readonly string[];
  readonly options: Omit<ControllerOptions, 'cluster' | 'operations'>;
  readonly policy: LocalPolicy;
  readonly hostOf: (leader: Leader) => LayoutHost;
  readonly channelOf: (process: Process) => PeerChannel;
  readonly broken: (rule: string) => void;
  readonly count: (what: string) => void;
  /**
   * Fault injection hook, called before the leader sends its layout state to a peer. Returns undefined to send the real state, or
   * a random number to send an oversized one.
   */
  readonly excess: () => number | undefined;
  /** Invariant: a controller never advertises more than this number of segments or boundaries, even if a faulty peer does. */
  readonly limit: number;
  /** Called when the shape that the leader advertises to other clusters changes. */
  readonly onStatement: () => void;
}

interface Inside {
  readonly state?: ControllerState;
  dispatch(event: ControllerEvent): void;
}

export class Leader extends Process {
  readonly controller: LayoutController;
  readonly handler: ExchangeHandler;
  isStopping = false;
  private revision = 0;
  /** The shape that this leader last advertised to other clusters. */
  private shape: Shape | undefined;
  private last: { readonly event: ControllerEvent; readonly before: ControllerState } | undefined;
  /** Snapshots of the controller's state since its last layout write. The simulator validates the next write against them. */
  private decisions: ControllerState[] = [];

  constructor(
    host: ProcessHost,
    id: number,
    private readonly settings: LeaderSettings,
  ) {
    super(host, id);
    const { cluster, term, members, options, policy } = settings;
    this.controller = createLayoutController(
      {
        host: settings.hostOf(this),
        channel: batchExchanges(this.checkedChannel(settings.channelOf(this))),
        policy: {
          policy,
          loads: { read: () => this.call('loads', () => ({ loads: new Map(), consumers: 0 })) },
        },
        clock: this.clock,
        random: { next: () => host.random() },
      },
      { ...options, cluster, topic: TOPIC, members, term, retryDelayMs: 100 },
    );
    this.handler = this.checkedHandler(
      createExchangeHandler((topic) => (topic === TOPIC ? this.controller : undefined)),
    );
    this.observe();
    void this.watchEvents();
    void this.controller.start().catch((error: unknown) => {
      if (this.isAlive && !this.isStopping) settings.broken(`the controller does not start: ${messageOf(error)}`);
    });
  }

  /** The state of the layout controller; undefined until the controller has loaded the layout. */
  get state(): ControllerState | undefined {
    return this.inside.state;
  }

  private get inside(): Inside {
    return this.controller as unknown as Inside;
  }

  /** Wraps the peer channel to check that the revision numbers of the states that the leader sends strictly increase. */
  private checkedChannel(channel: PeerChannel): PeerChannel {
    return {
      exchange: (peer, requests, signal) => {
        for (const { state } of requests) {
          this.told(state);
          if (state.revision <= this.revision) this.settings.broken(`revision ${state.revision} was told already`);
          this.revision = state.revision;
        }
        const excess = this.settings.excess();
        if (excess === undefined) return channel.exchange(peer, requests, signal);
        this.settings.count('askedTooMuch');
        const excessive = requests.map(({ topic, state }) => ({ topic, state: excessiveState(state, excess) }));
        return channel.exchange(peer, excessive, signal);
      },
    };
  }

  private checkedHandler(handler: ExchangeHandler): ExchangeHandler {
    return {
      exchange: async (from, requests) => {
        const results = await handler.exchange(from, requests);
        for (const { state } of results) if (state !== undefined) this.told(state);
        return results;
      },
    };
  }

  private told(state: PeerState): void {
    const complaint = checkStatement(state) ?? checkSize(state, this.settings.limit);
    if (complaint !== undefined) this.settings.broken(complaint);
    if (this.shape === undefined || !equalShapes(this.shape, state.shape)) this.settings.onStatement();
    this.shape = state.shape;
  }

  reading(): void {
    if (this.state !== undefined) this.decisions.push(this.state);
  }

  /**
   * Called before the controller stores a layout. Call the returned function after the write: it checks that the new layout
   * removes no boundary that some cluster still needs.
   */
  committing(): (before: Layout, after: Layout) => void {
    const { decisions } = this;
    this.decisions = [];
    return (before, after) => {
      const complaints = decisions.map((state) => checkRemoval(state, shapeOf(before), shapeOf(after)));
      if (complaints.length > 0 && !complaints.includes(undefined)) this.settings.broken(complaints[0] ?? '');
    };
  }

  /**
   * Called before the controller asks the host for a split, merge or bucket change. Checks that the layout that the controller is
   * working towards keeps every boundary that some cluster needs.
   */
  performing(): void {
    const { last, state: after } = this;
    if (last === undefined || after === undefined) return;
    const { event, before } = last;
    const isOwn = event.type !== 'committed' || after.layout.epoch === before.layout.epoch + 1;
    if (!isOwn || event.type === 'layout' || event.type === 'changeFailed') return;
    const complaint = checkPlan(before, after, event.type);
    if (complaint !== undefined) this.settings.broken(complaint);
  }

  private observe(): void {
    const { inside } = this;
    const dispatch = inside.dispatch.bind(this.controller);
    inside.dispatch = (event) => {
      const before = inside.state;
      if (before !== undefined) this.last = { event, before };
      dispatch(event);
    };
  }

  private async watchEvents(): Promise<void> {
    for await (const event of this.controller) {
      if (!this.isAlive) return;
      if (event.type === 'report') this.settings.count(`report ${event.report.type}`);
      else if (event.type === 'failed' && !isOutage(event.error)) {
        this.settings.broken(`the controller reports a defect: ${messageOf(event.error)}`);
      }
    }
  }
}

function isOutage(error: unknown): boolean {
  return (
    error instanceof Error && (error.name === 'Outage' || error.message.startsWith('the layout could not be healed'))
  );
}
