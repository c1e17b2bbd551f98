/** Runs the move of one topic. The move is opened again whenever its settings or one of its two topics change. */

import { partitionCountOf } from '../../../modules/fit-checks/internal.js';
import type { Condition } from '../../core/health/index.js';
import { detourOf } from '../../core/routing/index.js';
import type { Move, Moves, Selection, TopicSettings } from '../../core/selection/index.js';
import type { CutoverPorts, CutoverStage, Finding, OpenedMove, SupervisedCluster } from '../../ports/index.js';
import type { Context } from './context.js';
import { Direction } from './direction.js';
import { auditOf } from './direction-audit.js';
import type { Leadership } from './leadership.js';
import type { EndOfTurn, MoveStarts } from './move-starts.js';
import { Refused } from './obstacles.js';
import { type Instance, Restarter } from './restarter.js';
import type { RunningTopic } from './topic.js';
import type { DirectionPlace, Obstacle, SupervisedTopicStatus } from './types.js';

/**
 * How long a move waits for missing chunks, by the kind of its destination. A crash of a producer or a fence can cut a message off.
 * The cursor rests before it meanwhile, and a cut-over waits for the cursor. The wait serves only to send the whole message again
 * if a segment is sealed midway, which never happens to a partition.
 */
const CHUNK_EXPIRY_MS = { classic: 15_000, scalable: 60_000 };
/**
 * After its cut-over, a move keeps a producer and the pin on the destination only while it copies a message that has passed the
 * fence. The change of this option restarts the replicator, which releases both at once.
 */
const CUT_OVER = { restMs: 1_000 };

export interface MoveOwner {
  readonly ready: ReadonlyMap<string, SupervisedCluster>;
  readonly starts: MoveStarts;
  leadership(cluster: string): Leadership | undefined;
  /** The settings that apply to the name of the source. A move uses those of the audit. */
  settings(): TopicSettings;
  moves(): Moves;
  selection(): Selection;
  /** The faults that the settings have for this move. */
  conflicts(): readonly Finding[];
  /** The move was stopped, and nothing of it runs any more. */
  onIdle(): void;
}

export class MovedTopic implements RunningTopic {
  private readonly place: DirectionPlace;
  private readonly only: Direction;
  private readonly opener: Restarter<Instance>;
  private opened: OpenedMove | undefined;
  /** Only the first attempt takes a turn, so that a running move that is opened again does not wait for new ones. */
  private turn: 'due' | 'awaited' | 'taken' = 'due';
  private isStopped = false;

  constructor(
    private readonly context: Context,
    private current: Move,
    private readonly owner: MoveOwner,
  ) {
    const { topic, from, to } = current;
    this.place = { topic, from, to };
    this.only = new Direction(context, this.place, {
      directions: () => [[from, to]],
      repaired: async () => undefined,
      onRecreated: () => this.restart(),
      onIdle: () => undefined,
    });
    this.opener = new Restarter(context, {
      step: 'openMove',
      place: this.place,
      start: (signal) => this.open(signal),
      onIdle: owner.onIdle,
    });
  }

  get move(): Move {
    return this.current;
  }

  get directions(): readonly Direction[] {
    return [this.only];
  }

  get isQueued(): boolean {
    return this.turn === 'awaited';
  }

  get cutover(): CutoverPorts | undefined {
    return this.opened?.cutover;
  }

  restart(): void {
    if (!this.context.stopping.aborted) this.opener.restart();
  }

  /** `from` and `to` must stay the same. A change of `rate` or `accept` does not interrupt the move, except for `grown`. */
  change(move: Move): void {
    const textOf = (one: Move) =>
      JSON.stringify([{ ...one, rate: undefined, accept: undefined }, one.accept?.includes('grown') === true]);
    const isSame = textOf(move) === textOf(this.current);
    this.current = move;
    if (isSame) this.reconcile();
    else this.restart();
  }

  stop(): Promise<void> {
    this.isStopped = true;
    this.opener.stop();
    return this.opener.stopped;
  }

  /** A restart is not reported, because it sets the fence again before anything else. */
  private reportLiftedFence(stage: CutoverStage): void {
    if (!this.isStopped) return;
    const { place } = this;
    const message =
      'the stop has lifted the fence. Unless another process runs the move, producers can send to the source again, and nothing copies their messages';
    const command = ['cutover', place.topic, ...(stage === 'done' ? ['--terminate'] : [])];
    this.context.emit({ type: 'notice', place, message, command });
  }

  leadershipChanged({ sharesSegments }: SupervisedCluster): Promise<unknown> {
    this.reconcile();
    return sharesSegments ? Promise.resolve() : this.only.stopped;
  }

  private async open(signal: AbortSignal): Promise<Instance | undefined> {
    const { context, owner, place, current } = this;
    const [source, destination] = [owner.ready.get(place.from), owner.ready.get(place.to)];
    // A cluster that is not ready has a problem of its own, and the move is restarted when that ends.
    if (source?.openMove === undefined || destination === undefined) return undefined;
    const conflicts = owner.conflicts();
    if (conflicts.length > 0) throw new Refused(conflicts);
    await context.admissions.get(place.from)?.(signal);
    let endTurn: EndOfTurn | undefined;
    const opening = source.openMove(current, destination, {
      signal,
      untilTurn: async () => {
        endTurn = await this.firstTurn(signal);
      },
      notify: (message) => context.emit({ type: 'notice', place, message }),
      moves: owner.moves,
      selection: owner.selection,
      readyCluster: (name) => owner.ready.get(name),
      isLeader: () => owner.leadership(place.from)?.holds() === true,
      onStage: () => this.reconcile(),
      onFenceLifted: (stage) => this.reportLiftedFence(stage),
      onChanged: () => {
        if (!signal.aborted) this.restart();
      },
    });
    const opened = await opening.catch((error: unknown) => {
      endTurn?.(false);
      throw error;
    });
    endTurn?.('close' in opened);
    if (!('close' in opened)) throw new Refused(opened);
    // The adapter has checked settings that no longer apply, so no replicator may start with this move.
    if (signal.aborted) return { stop: () => opened.close() };
    this.opened = opened;
    this.reconcile();
    return {
      stop: async () => {
        this.opened = undefined;
        this.reconcile();
        await this.only.stopped;
        await opened.close();
      },
    };
  }

  private async firstTurn(signal: AbortSignal): Promise<EndOfTurn | undefined> {
    if (this.turn === 'taken') return undefined;
    this.turn = 'awaited';
    try {
      return await this.owner.starts.turn(signal);
    } finally {
      this.turn = signal.aborted ? 'due' : 'taken';
    }
  }

  private get runsHere(): boolean {
    const { from } = this.place;
    return this.owner.ready.get(from)?.sharesSegments === true || this.owner.leadership(from) !== undefined;
  }

  private reconcile(): void {
    const { opened, runsHere } = this;
    const { hash, rate = {} } = this.current;
    const layout = opened?.destination.layout;
    const kind = layout === undefined || partitionCountOf(layout) === undefined ? 'scalable' : 'classic';
    const chunkExpiryMs = this.context.options.replicator?.chunkExpiryMs ?? CHUNK_EXPIRY_MS[kind];
    const audit = auditOf(this.owner.settings(), 0, () => this.owner.leadership(this.place.from)?.holds() === true);
    const isCutOver = opened?.stage !== undefined && opened.stage !== 'fencing';
    const options = {
      move: { hash, usesMovedPosition: opened?.usesMovedPosition },
      chunkExpiryMs,
      ...(isCutOver && CUT_OVER),
    };
    const rest = { runsHere, rate, subscriptions: [], audit, options };
    this.only.change(opened && { source: opened.source, destination: opened.destination, ...rest });
  }

  wantedDirections(): ReturnType<RunningTopic['wantedDirections']> {
    const { opened, place } = this;
    return opened === undefined ? [place] : this.runsHere ? [{ ...place, source: opened.source }] : [];
  }

  detour(from: string, to: string): string | undefined {
    const { nearCluster } = this.context.options;
    return nearCluster === undefined ? undefined : detourOf(nearCluster, { from, to }, [[from, to]]);
  }

  direction(from: string, to: string): Direction | undefined {
    return from === this.place.from && to === this.place.to ? this.only : undefined;
  }

  controller(): undefined {
    return undefined;
  }

  conditions(): Iterable<Condition> {
    return this.opened?.conditions?.() ?? [];
  }

  obstacles(): readonly Obstacle[] {
    return [...this.opener.obstacles, ...this.only.obstacles];
  }

  status(): SupervisedTopicStatus {
    const { topic, from, to, as } = this.current;
    const { source, destination, stage, group } = this.opened ?? {};
    const [status, audit] = [this.only.replicator?.status(), this.only.audit.status];
    return {
      topic,
      move: { from, to, as, stage, group, source: source?.layout, destination: destination?.layout },
      clusters: [],
      directions: status === undefined ? [] : [{ from, status }],
      subscriptions: [],
      ...(audit && { audits: [audit] }),
    };
  }
}
