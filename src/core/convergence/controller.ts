/**
 * The state machine of the layout controller. After each relevant event, `reconcile` computes the target layout and requests the
 * next change towards it. When no change remains, the controller answers the pending requests from peer clusters.
 */

import { backoffMs } from '../backoff.js';
import { IsthmusError, show } from '../errors.js';
import {
  applyShape,
  boundariesOf,
  equalShapes,
  goalShape,
  type Layout,
  planOperations,
  rebucketSegment,
  type Segment,
  shapeOf,
  siblingBoundaries,
  splitSegment,
} from '../layout/index.js';
import { equalBoundaries, FULL_RANGE, overlaps, unionBoundaries } from '../ring/index.js';
import { effectiveCaps, foldLimits } from './caps.js';
import type {
  ControllerEffect,
  ControllerEvent,
  ControllerOptions,
  ControllerReport,
  ControllerState,
  ControllerStep,
  ManualOperation,
  PeerRecord,
} from './controller-state.js';
import type { ExchangeResult } from './exchange.js';
import { both, equalMarks, marksDownTo, standingMarks, without, withoutMarks } from './marks.js';
import {
  DEFAULT_BUCKET_LIMIT,
  demandedBoundaries,
  type NextShape,
  nextShape,
  type ShapeDifference,
  withAdded,
} from './next-shape.js';
import { type ColdMarks, isNewer, NO_MARKS, type PeerState, PROTOCOL_VERSION } from './peer-state.js';
import { alteredGoal, outsideChanges } from './plan-goal.js';
import type { PolicyDecision } from './policy.js';
import {
  heardStates,
  joinedBase,
  localMarks,
  markableShape,
  sameStatement,
  statedMarks,
  statedShape,
  undrainedSegments,
  unheardPeers,
} from './statement.js';
import { excessOf, splitWish, wishOf } from './wish.js';

export interface ControllerStart {
  readonly options: ControllerOptions;
  /** The election term of this controller; absent if the cluster's leader election has no terms. */
  readonly term?: number | undefined;
  readonly layout: Layout;
  /** All clusters between which the topic is replicated, except this one. */
  readonly members: readonly string[];
  readonly nowMs: number;
}

/** Starts a layout controller. It knows no peer layouts yet, and sends the local layout to every peer. */
export function startController({ options, term, layout, members, nowMs }: ControllerStart): ControllerStep {
  const resolved = {
    ...options,
    peerSilenceGraceMs: options.peerSilenceGraceMs ?? 30_000,
    antiEntropyMs: options.antiEntropyMs ?? 60_000,
    retryInitialMs: options.retryInitialMs ?? 200,
    retryMaxMs: options.retryMaxMs ?? 30_000,
    bucketLimit: options.bucketLimit ?? DEFAULT_BUCKET_LIMIT,
  };
  const state: ControllerState = {
    options: resolved,
    ...(term === undefined ? {} : { term }),
    layout,
    ...(options.operations === undefined ? {} : { goal: goalShape(layout) }),
    revision: 0,
    nextPushId: 1,
    peers: new Map(members.map((cluster) => [cluster, newRecord(cluster, nowMs)])),
    manualMarks: NO_MARKS,
    isChanging: false,
    changeAttempts: 0,
    waiting: [],
    antiEntropyAtMs: nowMs + resolved.antiEntropyMs,
  };
  const step = new Step(state, nowMs);
  step.reconcile();
  return step.end();
}

/** Handles one event. If an operator requests an invalid change, throws and changes nothing. */
export function stepController(state: ControllerState, event: ControllerEvent): ControllerStep {
  const step = new Step(state, event.nowMs);
  step.handle(event);
  return step.end();
}

function newRecord(cluster: string, sinceMs: number): PeerRecord {
  return {
    cluster,
    sinceMs,
    unsupported: false,
    dirty: true,
    attempts: 0,
    refused: false,
    leftOut: false,
    wentBack: false,
  };
}

/** New values for some fields of an object. To remove the value of a field, set it to undefined. */
type Change<T> = { readonly [K in keyof T]?: T[K] | undefined };

class Step {
  private readonly effects: ControllerEffect[] = [];
  /** Working copy of the controller state. It is mutated only while the current event is handled. */
  private readonly s: ControllerState;
  private readonly peers: Map<string, PeerRecord>;
  /** True during the periodic resync, which also retries peers that previously did not support the exchange of layouts. */
  private isAntiEntropy = false;

  constructor(
    private readonly before: ControllerState,
    private readonly nowMs: number,
  ) {
    this.peers = new Map(before.peers);
    this.s = { ...before, peers: this.peers };
  }

  handle(event: ControllerEvent): void {
    switch (event.type) {
      case 'tick':
        return this.tick();
      case 'layout':
        return this.seen(event.layout, event.reloaded === true);
      case 'committed':
        return this.committed(event.layout);
      case 'conflict':
        this.adopt(event.layout);
        this.set({ isChanging: false, seenLayout: undefined });
        return this.reconcile();
      case 'changeFailed':
        return this.changeFailed(event.reason, event.layout, event.random);
      case 'pushed':
        return this.pushed(event.requestId, event.from, event.state);
      case 'answered':
        return this.answered(event.peer, event.pushId, event.result, event.random);
      case 'pushFailed':
        return this.pushFailed(event);
      case 'drained':
        this.set({ drained: event.drained });
        return this.noteDivergence();
      case 'policy':
        return this.decided(event.decision);
      case 'manual':
        return this.operate(event.operation);
      case 'members':
        return this.changeMembers(event.members);
    }
  }

  /** Finishes handling an event: sends any change of the local layout or cold marks to all peers, and sets the next timer. */
  end(): ControllerStep {
    if (!sameStatement(this.before, this.s)) {
      for (const { cluster } of this.s.peers.values()) this.setPeer(cluster, { dirty: true });
    }
    for (const { cluster } of this.s.peers.values()) this.push(cluster);
    const wakeAtMs = this.nextWake();
    if (wakeAtMs !== this.s.wakeAtMs) {
      this.set({ wakeAtMs });
      this.effects.push({ type: 'wake', atMs: wakeAtMs });
    }
    return { state: this.s, effects: this.effects };
  }

  /** Requests the next step towards the target layout. If no step remains, answers the pending messages from peers. */
  reconcile(): void {
    if (this.s.isChanging) return;
    const stated = statedShape(this.s);
    this.dropFallenMarks();
    if (this.s.wish !== undefined && withAdded(stated, this.s.wish) === stated) this.set({ wish: undefined });
    const next = this.next();
    this.noteLeftOut(next);
    this.noteDivergence();
    if (this.s.changeRetryAtMs !== undefined) return this.answerFailed();
    if (this.change(next)) {
      this.set({ isChanging: true });
      if (next.removed.length > 0) this.set({ lastMergeAtMs: this.nowMs });
      return;
    }
    this.set({ changeError: undefined });
    this.dropMarksBetweenNoSiblings(next);
    // The next layout depends on the shape that this cluster reports to peers, so recompute it if that shape has changed.
    if (!equalShapes(stated, statedShape(this.s))) return this.reconcile();
    this.answerAll();
  }

  private next(): NextShape {
    const { options, wish } = this.s;
    const peers = heardStates(this.s);
    const local = statedShape(this.s);
    const marks = localMarks(this.s);
    return nextShape({
      local: wish === undefined ? local : withAdded(local, wish),
      // A pending request to add a boundary overrides a cold mark on the same boundary.
      localMarks: wish === undefined ? marks : withoutMarks(marks, wish),
      base: this.s.layout.base,
      peers,
      unheard: unheardPeers(this.s),
      ...foldLimits(this.s),
      equalWidth: options.operations !== undefined,
    });
  }

  private change(next: NextShape): boolean {
    const { layout, options } = this.s;
    if (options.operations === undefined) {
      const changed = applyShape(layout, next.shape, { nowMs: this.nowMs, base: next.base });
      if (changed === layout) return false;
      this.effects.push({ type: 'commit', expectedEpoch: layout.epoch, layout: changed });
      return true;
    }
    const { operations } = planOperations(layout, next.shape, { ...options.operations, base: next.base });
    const [operation] = operations;
    if (operation === undefined) {
      // No operation that the broker supports brings the layout closer to the target shape, so abandon the target.
      this.set({ goal: undefined, wish: undefined, performing: undefined });
      return false;
    }
    this.set({ goal: next.shape, wish: undefined, performing: operation });
    this.effects.push({ type: 'perform', operation });
    return true;
  }

  private noteLeftOut({ leftOut }: NextShape): void {
    for (const { cluster, leftOut: was } of this.s.peers.values()) {
      const is = leftOut.includes(cluster);
      if (is && !was) this.report({ type: 'leftOut', peer: cluster });
      if (is !== was) this.setPeer(cluster, { leftOut: is });
    }
  }

  private noteDivergence(): void {
    const shape = statedShape(this.s);
    for (const { cluster, state, divergedSinceMs } of this.s.peers.values()) {
      if (state === undefined) continue;
      const differs = !equalShapes(shape, state.shape) || undrainedSegments(this.s, cluster).length > 0;
      if (differs && divergedSinceMs === undefined) this.setPeer(cluster, { divergedSinceMs: this.nowMs });
      if (!differs && divergedSinceMs !== undefined) {
        this.setPeer(cluster, { divergedSinceMs: undefined, lastLagMs: this.nowMs - divergedSinceMs });
      }
    }
  }

  /**
   * Drops the cold marks of removed boundaries, so that a boundary that is added again starts unmarked. Also drops the cold marks
   * of segment boundaries that no longer separate siblings.
   */
  private dropFallenMarks(): void {
    const shape = statedShape(this.s);
    const markable = markableShape(this.s);
    const base = joinedBase(this.s);
    this.keepMarks((marks) => ({
      segments: standingMarks(marks, shape, base).segments,
      buckets: standingMarks(marks, markable, base).buckets,
    }));
  }

  /** Drops the cold marks between segments that will not be siblings in the next layout, because only siblings can merge. */
  private dropMarksBetweenNoSiblings({ shape, base }: NextShape): void {
    const staying = without(boundariesOf(shape), siblingBoundaries(shape, base));
    this.keepMarks((marks) => ({ ...marks, segments: without(marks.segments, staying) }));
  }

  private keepMarks(standing: (marks: ColdMarks) => ColdMarks): void {
    const { policyMarks, manualMarks } = this.s;
    if (policyMarks !== undefined) this.set({ policyMarks: standing(policyMarks) });
    if (manualMarks === NO_MARKS) return;
    const kept = standing(manualMarks);
    // Notify operators if a cold mark that they set was dropped before the requested merge happened.
    const fallen = both(without(manualMarks.segments, kept.segments), boundariesOf(statedShape(this.s)));
    if (fallen.length > 0) this.report({ type: 'markDropped', boundaries: fallen });
    this.setManualMarks(kept);
  }

  private setManualMarks(marks: ColdMarks): void {
    this.set({ manualMarks: marks.segments.length + marks.buckets.length === 0 ? NO_MARKS : marks });
  }

  // --- handling of layout changes

  private seen(layout: Layout, reloaded: boolean): void {
    const isOther = reloaded ? layout.epoch !== this.s.layout.epoch : layout.epoch > this.s.layout.epoch;
    if (reloaded) {
      this.isAntiEntropy = true;
      for (const { cluster } of this.s.peers.values()) this.setPeer(cluster, { dirty: true });
    }
    if (!isOther) return;
    if (this.s.isChanging) return this.set({ seenLayout: layout });
    this.adopt(layout);
    this.reconcile();
  }

  /** Handles a successful layout change. If the epoch rose by more than one, the layout was also changed externally. */
  private committed(layout: Layout): void {
    const { seenLayout } = this.s;
    if (layout.epoch === this.s.layout.epoch + 1) this.set({ layout });
    else this.adopt(layout);
    this.set({ isChanging: false, changeAttempts: 0, changeRetryAtMs: undefined, seenLayout: undefined });
    this.set({ changeError: undefined });
    // If a newer layout was stored externally while this controller's change was in flight, adopt the newer layout.
    if (seenLayout !== undefined && seenLayout.epoch > layout.epoch) this.adopt(seenLayout);
    this.reconcile();
  }

  /**
   * Adopts a layout that was changed externally, for example with Pulsar's admin tools. If an external merge has removed a
   * boundary that a peer needs, a controller on stock Pulsar restores it with a cold mark, deferring the merge until all agree.
   */
  private adopt(layout: Layout): void {
    const { layout: before, options, performing } = this.s;
    if (options.operations === undefined) return this.set({ layout });
    // A lower epoch means that the topic was created again or restored.
    if (layout.epoch < before.epoch) return this.set({ layout, goal: goalShape(layout) });
    const changes = outsideChanges(before, layout, performing);
    const segments = this.neededByPeers(changes.merged);
    const goal = withAdded(alteredGoal(statedShape(this.s), layout, changes), { segments, buckets: [] });
    const { manualMarks } = this.s;
    const marks = { ...manualMarks, segments: unionBoundaries(manualMarks.segments, segments) };
    this.setManualMarks(
      changes.rebucketed.reduce((all, { range, entryBucketSplits }) => {
        return marksDownTo(all, goal, range, entryBucketSplits);
      }, marks),
    );
    this.set({ layout, goal });
  }

  /** Returns the given boundaries that some peer still needs. A peer that has not reported its layout is assumed to need all. */
  private neededByPeers(boundaries: readonly number[]): readonly number[] {
    if (unheardPeers(this.s).length > 0) return boundaries;
    return both(boundaries, heardStates(this.s).map(demandedBoundaries).reduce(unionBoundaries, []));
  }

  private changeFailed(reason: string, layout: Layout, random: number): void {
    const isOther = layout.epoch !== this.s.layout.epoch;
    if (isOther) this.adopt(layout);
    this.set({ isChanging: false, seenLayout: undefined, changeError: reason });
    if (isOther) return this.reconcile();
    const { changeAttempts } = this.s;
    this.set({ changeAttempts: changeAttempts + 1, changeRetryAtMs: this.retryTime(changeAttempts, random) });
    this.answerFailed();
  }

  // --- state exchange with peers

  private pushed(requestId: number, from: string, state: PeerState): void {
    const { term } = this.s;
    const record = this.s.peers.get(from);
    if (record === undefined || state.cluster !== from) {
      return this.refuseStranger(requestId, from);
    }
    if (term !== undefined && state.receiverTerm !== term) {
      // Reject a request addressed to another election term of this controller. The request may be stale, and applying it could
      // restore a boundary that has since been removed.
      const message = `the push names term ${show(state.receiverTerm)}; the leader's is ${term}`;
      this.answer(requestId, from, { code: 'wrongTerm', message });
      return;
    }
    this.setPeer(from, { unsupported: false });
    // This incoming request shows that the peer is reachable, so reset the backoff for sends to it.
    if (!record.refused) this.setPeer(from, { attempts: 0, retryAtMs: undefined });
    this.learn(record, state);
    // Defer the response until the peer's boundaries are stored in the local layout, because the response confirms that.
    this.set({ waiting: [...this.s.waiting, { requestId, peer: from }] });
    this.reconcile();
  }

  private refuseStranger(requestId: number, cluster: string): void {
    const message = `${show(cluster)} is not in the replication set of this topic`;
    this.effects.push({ type: 'answer', requestId, result: { error: { code: 'notMember', message } } });
  }

  /** Records the layout state received from a peer, unless it is stale or a duplicate. Returns true if it was recorded. */
  private learn(record: PeerRecord, state: PeerState): boolean {
    const { cluster, state: known } = record;
    if (known !== undefined && !isNewer(state, known)) {
      // `revision` increases with every message from the peer. If a later message has a lower layout epoch, the peer's layout was
      // rolled back.
      const isLater = state.term === known.term && state.revision > known.revision;
      const wentBack = record.wentBack || (isLater && state.epoch < known.epoch);
      if (wentBack && !record.wentBack) this.report({ type: 'wentBack', peer: cluster, epoch: state.epoch });
      this.setPeer(cluster, { heardAtMs: this.nowMs, wentBack });
      return false;
    }
    this.setPeer(cluster, {
      state: withWhatStays(this.withinLimit(state), record.state),
      heardAtMs: this.nowMs,
      unsupported: false,
      wentBack: false,
    });
    // The peer's topic was recreated or restored, so it may have lost this cluster's boundaries. Resend the local state.
    if (state.epoch < (record.state?.epoch ?? 0)) this.setPeer(cluster, { ackedEpoch: undefined, dirty: true });
    return true;
  }

  /** Ignores the initial segment boundaries that a peer reports for the topic, if adding them would exceed the segment limit. */
  private withinLimit(state: PeerState): PeerState {
    const { base = [], ...others } = state;
    const known = joinedBase(this.s);
    const joined = unionBoundaries(known, base);
    if (joined.length === known.length || joined.length < foldLimits(this.s).foldLimit) return state;
    this.report({ type: 'leftOut', peer: state.cluster });
    return others;
  }

  private answered(peer: string, pushId: number, result: Omit<ExchangeResult, 'topic'>, random: number): void {
    const record = this.s.peers.get(peer);
    if (record?.inFlight?.pushId !== pushId) return;
    const { inFlight } = record;
    this.setPeer(peer, { inFlight: undefined, unsupported: false, refused: result.error !== undefined });
    const learnt = result.state !== undefined && result.state.cluster === peer && this.learn(record, result.state);
    if (result.error === undefined) {
      this.setPeer(peer, { ackedEpoch: inFlight.epoch, attempts: 0, retryAtMs: undefined, lastError: undefined });
    } else {
      this.setPeer(peer, { dirty: true, lastError: `${result.error.code}: ${result.error.message}` });
      // `wrongTerm` means that the peer has elected a new controller, whose term is in the response. The first retry is
      // immediate; further retries use backoff.
      if (result.error.code === 'wrongTerm' && record.attempts === 0) this.setPeer(peer, { attempts: 1 });
      else this.retryLater(record, random);
    }
    if (learnt || record.unsupported) this.reconcile();
  }

  private pushFailed(event: Extract<ControllerEvent, { type: 'pushFailed' }>): void {
    const { peer, pushId, reason, unsupported, random } = event;
    const record = this.s.peers.get(peer);
    if (record?.inFlight?.pushId !== pushId) return;
    this.setPeer(peer, { inFlight: undefined, dirty: true, refused: false, lastError: reason });
    if (!unsupported && !record.unsupported) return this.retryLater(record, random);
    // This peer does not support the exchange of layouts, so retry only at the next periodic resync. Until then, merges do not
    // need the peer's agreement, and its segment and bucket limits are ignored.
    this.setPeer(peer, { unsupported: true, dirty: false, attempts: 0, retryAtMs: undefined });
    if (!record.unsupported) this.reconcile();
  }

  private retryLater({ cluster, attempts }: PeerRecord, random: number): void {
    this.setPeer(cluster, { attempts: attempts + 1, retryAtMs: this.retryTime(attempts, random) });
  }

  /** The time of the next retry, with exponential backoff and full jitter. */
  private retryTime(attempts: number, random: number): number {
    const { retryInitialMs, retryMaxMs } = this.s.options;
    return this.nowMs + Math.ceil(random * backoffMs({ initialMs: retryInitialMs, maxMs: retryMaxMs }, attempts));
  }

  /** Sends a pending layout update to a peer, unless an earlier update is in flight or a retry backoff is running. */
  private push(cluster: string): void {
    const record = this.s.peers.get(cluster);
    if (record === undefined || !record.dirty || record.inFlight !== undefined) return;
    if (record.unsupported && !this.isAntiEntropy) return;
    if (record.retryAtMs !== undefined && record.retryAtMs > this.nowMs) return;
    const pushId = this.s.nextPushId;
    const state = this.ownState(cluster);
    this.set({ nextPushId: pushId + 1 });
    this.setPeer(cluster, { dirty: false, retryAtMs: undefined, inFlight: { pushId, epoch: state.epoch } });
    this.effects.push({ type: 'push', peer: cluster, pushId, state });
  }

  private ownState(receiver: string): PeerState {
    this.set({ revision: Math.max(this.s.revision + 1, this.nowMs) });
    const { options, term, layout, revision } = this.s;
    const base = joinedBase(this.s);
    const coldMarks = statedMarks(this.s);
    const receiverTerm = this.s.peers.get(receiver)?.state?.term;
    return {
      cluster: options.cluster,
      ...(term === undefined ? {} : { term }),
      epoch: layout.epoch,
      revision,
      shape: statedShape(this.s),
      ...(base.length === 0 ? {} : { base }),
      ...(coldMarks === undefined ? {} : { coldMarks }),
      caps: options.caps,
      ...(options.operations === undefined ? {} : { equalWidth: true }),
      protocolVersion: PROTOCOL_VERSION,
      sentAtMs: this.nowMs,
      ...(receiverTerm === undefined ? {} : { receiverTerm }),
    };
  }

  private answer(requestId: number, peer: string, error?: ExchangeResult['error']): void {
    const state = this.ownState(peer);
    this.effects.push({ type: 'answer', requestId, result: error === undefined ? { state } : { state, error } });
  }

  private answerFailed(): void {
    this.answerAll({ code: 'failed', message: `the layout could not be changed: ${this.s.changeError}` });
  }

  private answerAll(error?: ExchangeResult['error']): void {
    const { waiting } = this.s;
    this.set({ waiting: [] });
    const { foldLimit, bucketLimit } = foldLimits(this.s);
    const message = `this cluster accepts at most ${foldLimit} segments of ${bucketLimit} buckets from its peers`;
    const limit = { code: 'foldLimit' as const, message };
    for (const { requestId, peer } of waiting) {
      const leftOut = this.s.peers.get(peer)?.leftOut === true;
      this.answer(requestId, peer, error ?? (leftOut ? limit : undefined));
    }
  }

  private changeMembers(members: readonly string[]): void {
    const { peers } = this;
    for (const cluster of [...peers.keys()]) if (!members.includes(cluster)) peers.delete(cluster);
    for (const cluster of members) if (!peers.has(cluster)) peers.set(cluster, newRecord(cluster, this.nowMs));
    const { waiting } = this.s;
    for (const { requestId, peer } of waiting) if (!members.includes(peer)) this.refuseStranger(requestId, peer);
    this.set({ waiting: waiting.filter(({ peer }) => members.includes(peer)) });
    this.reconcile();
  }

  // --- policy decisions and operator commands

  private decided({ action, coldMarks }: PolicyDecision): void {
    this.set({ policyMarks: coldMarks });
    if (action !== undefined) this.act(action);
    this.reconcile();
  }

  /** Starts a split or bucket change that the auto-scaling policy has requested, if it is currently allowed. */
  private act(action: NonNullable<PolicyDecision['action']>): void {
    const { layout, options, peers, isChanging, goal, wish: asked } = this.s;
    // Skip the split or bucket change, because another layout change is in progress. The policy decides again after that change.
    if (isChanging || goal !== undefined || asked !== undefined) return;
    const silent = unheardPeers(this.s).filter(
      (cluster) => this.nowMs < (peers.get(cluster)?.sinceMs ?? 0) + options.peerSilenceGraceMs,
    );
    if (silent.length > 0) return this.report({ type: 'deferred', action: action.type, unheard: silent });
    const before = shapeOf(layout);
    const wish = wishOf(layout, action);
    const after = withAdded(before, wish);
    if (after === before) return;
    const { caps } = effectiveCaps(options.caps, heardStates(this.s));
    if (excessOf(before, after, caps) !== undefined) return this.report({ type: 'capped', action: action.type });
    this.set(action.type === 'split' ? { lastSplitAtMs: this.nowMs } : { lastRebucketAtMs: this.nowMs });
    this.set({ wish });
  }

  private operate(operation: ManualOperation): void {
    const { layout, manualMarks } = this.s;
    const shape = statedShape(this.s);
    switch (operation.type) {
      case 'split': {
        const { segmentId, at } = operation;
        // Validate the split and discard the result. Throws if the segment is not active, or a split point is outside its range.
        splitSegment(layout, segmentId, { nowMs: this.nowMs, ...(at === undefined ? {} : { at }) });
        this.set({ lastSplitAtMs: this.nowMs });
        return this.ask(splitWish(layout.segments.get(segmentId) as Segment, at));
      }
      case 'merge': {
        const { boundary } = operation;
        if (!siblingBoundaries(shape, joinedBase(this.s)).includes(boundary)) {
          throw new IsthmusError(
            'invalidOperation',
            `boundary is ${show(boundary)}: must lie between two segments that result from the same split`,
          );
        }
        const segments = unionBoundaries(manualMarks.segments, [boundary]);
        this.set({ manualMarks: { ...manualMarks, segments } });
        return this.reconcile();
      }
      case 'rebucket':
        return this.rebucket(operation.segmentId, operation.splits);
      case 'withdraw': {
        this.setManualMarks(
          'boundary' in operation
            ? { ...manualMarks, segments: without(manualMarks.segments, [operation.boundary]) }
            : { ...manualMarks, buckets: manualMarks.buckets.filter(({ range }) => !overlaps(range, operation.range)) },
        );
        return this.reconcile();
      }
    }
  }

  /** Sets a segment's bucket boundaries to `splits`. New boundaries are added at once; obsolete ones get a cold mark. */
  private rebucket(segmentId: number, splits: readonly number[]): void {
    const { layout, manualMarks } = this.s;
    const shape = statedShape(this.s);
    const segment = layout.segments.get(segmentId);
    const range = segment?.range ?? FULL_RANGE;
    const wish = { segments: [], buckets: [{ range, boundaries: splits }] };
    const isListed = segment?.state === 'active' && equalBoundaries(segment.entryBucketSplits, splits);
    const markable = markableShape(this.s);
    const marks = isListed ? marksDownTo(manualMarks, markable, range, splits) : undefined;
    if (marks === undefined || (equalMarks(marks, manualMarks) && withAdded(shape, wish) === shape)) {
      // Validate the bucket change and discard the result. Throws for an inactive segment, or invalid or unchanged boundaries.
      rebucketSegment(layout, segmentId, splits, { nowMs: this.nowMs });
    }
    this.setManualMarks(marks ?? marksDownTo(manualMarks, markable, range, splits));
    this.set({ lastRebucketAtMs: this.nowMs });
    this.ask(wish);
  }

  /**
   * Queues boundaries that an operator wants to add. They stay queued across failed layout changes. Throws if they would exceed
   * this cluster's segment or bucket limit.
   */
  private ask(wish: ShapeDifference): void {
    const { segments, buckets } = this.s.wish ?? { segments: [], buckets: [] };
    const before = withAdded(statedShape(this.s), { segments, buckets });
    const excess = excessOf(before, withAdded(before, wish), this.s.options.caps);
    if (excess !== undefined) throw new IsthmusError('invalidOperation', excess);
    const joined = { segments: unionBoundaries(segments, wish.segments), buckets: [...buckets, ...wish.buckets] };
    this.set({ wish: joined, changeRetryAtMs: undefined });
    this.reconcile();
  }

  // --- timer handling

  private tick(): void {
    const { antiEntropyAtMs, options, changeRetryAtMs } = this.s;
    // Forget the timer that has just fired. If it fired early, it must be set again for the same deadline.
    this.set({ wakeAtMs: undefined });
    if (antiEntropyAtMs <= this.nowMs) {
      this.set({ antiEntropyAtMs: this.nowMs + options.antiEntropyMs });
      // Reload the layout before the periodic resync with peers, in case a change notification was missed.
      this.effects.push({ type: 'reload' });
    }
    if (changeRetryAtMs !== undefined && changeRetryAtMs <= this.nowMs) {
      this.set({ changeRetryAtMs: undefined });
      this.reconcile();
    }
  }

  private nextWake(): number {
    const { antiEntropyAtMs, changeRetryAtMs, peers } = this.s;
    let next = Math.min(antiEntropyAtMs, changeRetryAtMs ?? antiEntropyAtMs);
    for (const { retryAtMs } of peers.values()) next = Math.min(next, retryAtMs ?? next);
    return next;
  }

  // --- helpers that update the controller state

  private set(change: Change<Omit<ControllerState, 'peers'>>): void {
    Object.assign(this.s, change);
  }

  private setPeer(cluster: string, change: Change<PeerRecord>): void {
    const record = this.peers.get(cluster);
    if (record !== undefined) this.peers.set(cluster, { ...record, ...change } as PeerRecord);
  }

  private report(report: ControllerReport): void {
    this.effects.push({ type: 'report', report });
  }
}

/** If a peer's layout update omits the cold marks or the topic's initial boundaries, fills them in from its previous update. */
function withWhatStays(state: PeerState, before: PeerState | undefined): PeerState {
  if (before === undefined) return state;
  // Keep all initial segment boundaries that this peer has ever reported. If clusters disagreed on whether a boundary is initial
  // (and so permanent), one could keep removing it while the other keeps restoring it.
  const base = unionBoundaries(before.base ?? [], state.base ?? []);
  const withBase = base.length === 0 ? state : { ...state, base };
  // A peer's newly elected controller omits cold marks until its first auto-scaling run. Keep the peer's previous marks.
  if (state.coldMarks !== undefined || before.coldMarks === undefined) return withBase;
  return { ...withBase, coldMarks: standingMarks(before.coldMarks, state.shape, base) };
}
