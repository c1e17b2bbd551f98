/** The status of a layout controller and its peers. */
import { equalCells, joinShapes, type Shape } from '../../modules/join-lattice/internal.js';
import type { Segment } from '../../modules/layout/index.js';
import type { Caps, ColdMarks } from '../../modules/merge-rule/internal.js';
import { type HashRange, overlaps } from '../../modules/ring/index.js';
import { type CapMismatch, effectiveCaps } from './caps.js';
import type { ControllerState } from './controller-state.js';
import { heardStates, localMarks, statedShape, undrainedSegments, unheardPeers } from './statement.js';

/** What a layout controller knows of one peer, and where their boundaries differ. */
export interface PeerStatus {
  readonly cluster: string;
  readonly condition: 'heard' | 'unheard' | 'unsupported';
  /**
   * Hash ranges in which the peer is in sync: its segments and buckets match, and sealed segments are fully replicated to it. All
   * other ranges are in `diverged`. Both lists are empty until the peer has sent its state.
   */
  readonly converged: readonly HashRange[];
  readonly diverged: readonly HashRange[];
  /** Ranges in which the peer has boundaries that this cluster lacks. */
  readonly missing: readonly HashRange[];
  /** The last epoch of this cluster's layout that the peer has acknowledged. */
  readonly ackedEpoch?: number;
  /** The time since the last message from the peer, in milliseconds. */
  readonly ageMs?: number;
  /** For how long the controller has waited for the first message from the peer. Present while it is `unheard`. */
  readonly unheardMs?: number;
  /** Duration of the peer's current or most recent divergence from this cluster. Absent if it has never diverged. */
  readonly lagMs?: number;
  readonly mismatches: readonly CapMismatch[];
  /** True if this cluster does not adopt the peer's boundaries, because the result would have too many segments or buckets. */
  readonly leftOut: boolean;
  /**
   * True if the peer's layout epoch has decreased, for example after a restore from backup. Updates from the peer are ignored
   * until its epoch is back at the previous value, its election term increases, or five minutes have passed.
   */
  readonly wentBack: boolean;
  readonly lastError?: string;
}

/** The layout that a controller wants, and how far each peer agrees with it. */
export interface ControllerStatus {
  readonly cluster: string;
  readonly epoch: number;
  readonly shape: Shape;
  readonly coldMarks: ColdMarks;
  readonly effectiveCaps: Caps;
  /** True while a layout change is in progress, or waits for its next attempt. */
  readonly changing: boolean;
  /** Why the last layout change failed; absent after a change has succeeded. */
  readonly changeError?: string;
  /** Peers that have not reported their layouts yet. No segments are merged until they do. */
  readonly unheard: readonly string[];
  readonly peers: readonly PeerStatus[];
}

/** Returns the status of a layout controller. `nowMs` is the current time in milliseconds since the epoch. */
export function controllerStatus(state: ControllerState, nowMs: number): ControllerStatus {
  const own = statedShape(state);
  const { caps, mismatches } = effectiveCaps(state.options.caps, heardStates(state));
  const peers = [...state.peers.values()].map((record): PeerStatus => {
    const { cluster, unsupported, ackedEpoch, heardAtMs, divergedSinceMs, lastLagMs, lastError } = record;
    const lagMs = divergedSinceMs === undefined ? lastLagMs : nowMs - divergedSinceMs;
    const peer = record.state;
    return {
      cluster,
      condition: unsupported ? 'unsupported' : peer === undefined ? 'unheard' : 'heard',
      ...(peer === undefined
        ? { converged: [], diverged: [] }
        : compareRanges(own, peer.shape, undrainedSegments(state, cluster))),
      missing: peer === undefined ? [] : compareRanges(own, joinShapes(own, peer.shape)).diverged,
      ...(ackedEpoch === undefined ? {} : { ackedEpoch }),
      ...(heardAtMs === undefined ? {} : { ageMs: nowMs - heardAtMs }),
      ...(unsupported || peer !== undefined ? {} : { unheardMs: nowMs - record.sinceMs }),
      ...(lagMs === undefined ? {} : { lagMs }),
      mismatches: mismatches.filter((mismatch) => mismatch.cluster === cluster),
      leftOut: record.leftOut,
      wentBack: record.wentBack,
      ...(lastError === undefined ? {} : { lastError }),
    };
  });
  return {
    cluster: state.options.cluster,
    epoch: state.layout.epoch,
    shape: own,
    coldMarks: localMarks(state),
    effectiveCaps: caps,
    changing: state.isChanging || state.changeRetryAtMs !== undefined,
    ...(state.changeError === undefined ? {} : { changeError: state.changeError }),
    unheard: unheardPeers(state),
    peers,
  };
}

/**
 * Compares two shapes by hash range. A range is `converged` if both shapes have the same segments and buckets in it, and its
 * sealed segments are drained. All other ranges are `diverged`. Adjacent ranges are joined.
 */
export function compareRanges(
  a: Shape,
  b: Shape,
  undrained: readonly Segment[] = [],
): { readonly converged: readonly HashRange[]; readonly diverged: readonly HashRange[] } {
  const converged: HashRange[] = [];
  const diverged: HashRange[] = [];
  const others = new Map(b.cells.map((cell) => [cell.range.start, cell]));
  for (const cell of a.cells) {
    const isDrained = !undrained.some(({ range }) => overlaps(range, cell.range));
    const ranges = isDrained && equalCells(cell, others.get(cell.range.start)) ? converged : diverged;
    const last = ranges.at(-1);
    if (last !== undefined && last.end + 1 === cell.range.start) {
      ranges[ranges.length - 1] = { start: last.start, end: cell.range.end };
    } else {
      ranges.push(cell.range);
    }
  }
  return { converged, diverged };
}
