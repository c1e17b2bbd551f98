/**
 * The state machine of the layout controller. After each relevant event, `reconcile` computes the target layout and requests the
 * next change towards it. When no change remains, the controller answers the pending requests from peer clusters.
 */

import { equalShapes, shapeOf } from '../../modules/join-lattice/index.js';
import type { Layout } from '../../modules/layout/index.js';
import { NO_MARKS } from '../../modules/merge-rule/index.js';
import {
  both,
  DEFAULT_BUCKET_LIMIT,
  demandedBoundaries,
  marksDownTo,
  type NextShape,
  nextShape,
  withAdded,
  withoutMarks,
} from '../../modules/merge-rule/internal.js';
import { unionBoundaries } from '../../modules/ring/index.js';
import { applyShape, goalShape, planOperations } from '../layout-changes/index.js';
import { foldLimits } from './caps.js';
import { ControllerDraft } from './controller-draft.js';
import { dropFallenMarks, dropMarksBetweenNoSiblings, setManualMarks } from './controller-marks.js';
import {
  answerAll,
  answerFailed,
  changeMembers,
  newRecord,
  push,
  takeAnswer,
  takeFailedPush,
  takePush,
} from './controller-peers.js';
import { act, operate } from './controller-requests.js';
import type { ControllerEvent, ControllerOptions, ControllerState, ControllerStep } from './controller-state.js';
import { alteredGoal, outsideChanges } from './plan-goal.js';
import type { PolicyDecision } from './policy.js';
import { heardStates, localMarks, sameStatement, statedShape, undrainedSegments, unheardPeers } from './statement.js';

/** The argument of `startController`. */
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

/** True if the topic was restored or created again. It can then also have another layout with the same epoch. */
function isRestored(layout: Layout, known: Layout): boolean {
  if (layout.epoch !== known.epoch) return layout.epoch < known.epoch;
  return layout.nextSegmentId !== known.nextSegmentId || !equalShapes(shapeOf(layout), shapeOf(known));
}

class Step extends ControllerDraft {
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
        return takePush(this, event.requestId, event.from, event.state);
      case 'answered':
        return takeAnswer(this, event.peer, event.pushId, event.result, event.random);
      case 'pushFailed':
        return takeFailedPush(this, event);
      case 'drained':
        this.set({ drained: event.drained });
        return this.noteDivergence();
      case 'policy':
        return this.decided(event.decision);
      case 'manual':
        return operate(this, event.operation);
      case 'members':
        return changeMembers(this, event.members);
    }
  }

  /** Finishes handling an event: sends any change of the local layout or cold marks to all peers, and sets the next timer. */
  end(): ControllerStep {
    if (!sameStatement(this.before, this.state)) {
      for (const { cluster } of this.state.peers.values()) this.setPeer(cluster, { dirty: true });
    }
    for (const { cluster } of this.state.peers.values()) push(this, cluster);
    const wakeAtMs = this.nextWake();
    if (wakeAtMs !== this.state.wakeAtMs) {
      this.set({ wakeAtMs });
      this.effects.push({ type: 'wake', atMs: wakeAtMs });
    }
    return { state: this.state, effects: this.effects };
  }

  reconcile(): void {
    if (this.state.isChanging) return;
    const stated = statedShape(this.state);
    dropFallenMarks(this);
    if (this.state.wish !== undefined && withAdded(stated, this.state.wish) === stated) this.set({ wish: undefined });
    const next = this.next();
    this.noteLeftOut(next);
    this.noteDivergence();
    if (this.state.changeRetryAtMs !== undefined) return answerFailed(this);
    if (this.change(next)) {
      this.set({ isChanging: true });
      if (next.removed.length > 0) this.set({ lastMergeAtMs: this.nowMs });
      return;
    }
    this.set({ changeError: undefined });
    dropMarksBetweenNoSiblings(this, next);
    // The next layout depends on the shape that this cluster reports to peers, so recompute it if that shape has changed.
    if (!equalShapes(stated, statedShape(this.state))) return this.reconcile();
    answerAll(this);
  }

  private next(): NextShape {
    const { options, wish } = this.state;
    const peers = heardStates(this.state);
    const local = statedShape(this.state);
    const marks = localMarks(this.state);
    return nextShape({
      local: wish === undefined ? local : withAdded(local, wish),
      // A pending request to add a boundary overrides a cold mark on the same boundary.
      localMarks: wish === undefined ? marks : withoutMarks(marks, wish),
      base: this.state.layout.base,
      peers,
      unheard: unheardPeers(this.state),
      ...foldLimits(this.state),
      equalWidth: options.operations !== undefined,
    });
  }

  private change(next: NextShape): boolean {
    const { layout, options } = this.state;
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
    for (const { cluster, leftOut: was } of this.state.peers.values()) {
      const is = leftOut.includes(cluster);
      if (is && !was) this.report({ type: 'leftOut', peer: cluster });
      if (is !== was) this.setPeer(cluster, { leftOut: is });
    }
  }

  private noteDivergence(): void {
    const shape = statedShape(this.state);
    for (const { cluster, state, divergedSinceMs } of this.state.peers.values()) {
      if (state === undefined) continue;
      const differs = !equalShapes(shape, state.shape) || undrainedSegments(this.state, cluster).length > 0;
      if (differs && divergedSinceMs === undefined) this.setPeer(cluster, { divergedSinceMs: this.nowMs });
      if (!differs && divergedSinceMs !== undefined) {
        this.setPeer(cluster, { divergedSinceMs: undefined, lastLagMs: this.nowMs - divergedSinceMs });
      }
    }
  }

  private seen(layout: Layout, reloaded: boolean): void {
    const known = this.state.layout;
    const isOther = layout.epoch > known.epoch || (reloaded && isRestored(layout, known));
    if (reloaded) {
      this.isAntiEntropy = true;
      for (const { cluster } of this.state.peers.values()) this.setPeer(cluster, { dirty: true });
    }
    if (!isOther) return;
    if (this.state.isChanging) return this.set({ seenLayout: layout });
    this.adopt(layout);
    this.reconcile();
  }

  /** Handles a successful layout change. If the epoch rose by more than one, the layout was also changed externally. */
  private committed(layout: Layout): void {
    const { seenLayout } = this.state;
    if (layout.epoch === this.state.layout.epoch + 1) this.set({ layout });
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
    const { layout: before, options, performing } = this.state;
    if (options.operations === undefined) return this.set({ layout });
    if (isRestored(layout, before)) return this.set({ layout, goal: goalShape(layout) });
    const changes = outsideChanges(before, layout, performing);
    const segments = this.neededByPeers(changes.merged);
    const goal = withAdded(alteredGoal(statedShape(this.state), layout, changes), { segments, buckets: [] });
    const { manualMarks } = this.state;
    const marks = { ...manualMarks, segments: unionBoundaries(manualMarks.segments, segments) };
    setManualMarks(
      this,
      changes.rebucketed.reduce((all, { range, entryBucketSplits }) => {
        return marksDownTo(all, goal, range, entryBucketSplits);
      }, marks),
    );
    this.set({ layout, goal });
  }

  /** Returns the given boundaries that some peer still needs. A peer that has not reported its layout is assumed to need all. */
  private neededByPeers(boundaries: readonly number[]): readonly number[] {
    if (unheardPeers(this.state).length > 0) return boundaries;
    return both(boundaries, heardStates(this.state).map(demandedBoundaries).reduce(unionBoundaries, []));
  }

  private changeFailed(reason: string, layout: Layout, random: number): void {
    const isOther = layout.epoch !== this.state.layout.epoch;
    if (isOther) this.adopt(layout);
    this.set({ isChanging: false, seenLayout: undefined, changeError: reason });
    if (isOther) return this.reconcile();
    const { changeAttempts } = this.state;
    this.set({ changeAttempts: changeAttempts + 1, changeRetryAtMs: this.retryTime(changeAttempts, random) });
    answerFailed(this);
  }

  private decided({ action, coldMarks }: PolicyDecision): void {
    this.set({ policyMarks: coldMarks });
    if (action !== undefined) act(this, action);
    this.reconcile();
  }

  private tick(): void {
    const { antiEntropyAtMs, options, changeRetryAtMs } = this.state;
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
    const { antiEntropyAtMs, changeRetryAtMs, peers } = this.state;
    let next = Math.min(antiEntropyAtMs, changeRetryAtMs ?? antiEntropyAtMs);
    for (const { retryAtMs } of peers.values()) next = Math.min(next, retryAtMs ?? next);
    return next;
  }
}
