/** The layout controller's exchange with its peers: what it sends and answers, and what it keeps of their messages. */
import { show } from '../../modules/errors.js';
import { isNewer, type PeerState, PROTOCOL_VERSION, standingMarks } from '../../modules/merge-rule/internal.js';
import { unionBoundaries } from '../../modules/ring/index.js';
import { foldLimits } from './caps.js';
import type { ControllerDraft } from './controller-draft.js';
import type { ControllerEvent, PeerRecord } from './controller-state.js';
import type { ExchangeResult } from './exchange.js';
import { joinedBase, statedMarks, statedShape } from './statement.js';

/**
 * A restore takes the terms and epochs of a cluster back. So a state also replaces one that is older by this time, in milliseconds.
 * A controller that still runs sends its state more often.
 */
const OUTDATED_MS = 300_000;

export function newRecord(cluster: string, sinceMs: number): PeerRecord {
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

export function takePush(draft: ControllerDraft, requestId: number, from: string, state: PeerState): void {
  const { term } = draft.state;
  const record = draft.state.peers.get(from);
  if (record === undefined || state.cluster !== from) {
    return refuseStranger(draft, requestId, from);
  }
  if (term !== undefined && state.receiverTerm !== term) {
    // Reject a request addressed to another election term of this controller. The request may be stale, and applying it could
    // restore a boundary that has since been removed.
    const message = `the push names term ${show(state.receiverTerm)}; the leader's is ${term}`;
    answer(draft, requestId, from, { code: 'wrongTerm', message });
    return;
  }
  draft.setPeer(from, { unsupported: false });
  // This incoming request shows that the peer is reachable, so reset the backoff for sends to it.
  if (!record.refused) draft.setPeer(from, { attempts: 0, retryAtMs: undefined });
  learn(draft, record, state);
  // Defer the response until the peer's boundaries are stored in the local layout, because the response confirms that.
  draft.set({ waiting: [...draft.state.waiting, { requestId, peer: from }] });
  draft.reconcile();
}

function refuseStranger(draft: ControllerDraft, requestId: number, cluster: string): void {
  const message = `${show(cluster)} is not in the replication set of this topic`;
  draft.effects.push({ type: 'answer', requestId, result: { error: { code: 'notMember', message } } });
}

/** Records the layout state received from a peer, unless it is stale or a duplicate. Returns true if it was recorded. */
function learn(draft: ControllerDraft, record: PeerRecord, state: PeerState): boolean {
  const { cluster, state: known } = record;
  if (known !== undefined && !isNewer(state, known) && state.revision - known.revision < OUTDATED_MS) {
    // `revision` increases with every message from the peer. If a later message has a lower layout epoch, the peer's layout was
    // rolled back.
    const isLater = state.term === known.term && state.revision > known.revision;
    const wentBack = record.wentBack || (isLater && state.epoch < known.epoch);
    if (wentBack && !record.wentBack) draft.report({ type: 'wentBack', peer: cluster, epoch: state.epoch });
    draft.setPeer(cluster, { heardAtMs: draft.nowMs, wentBack });
    return false;
  }
  draft.setPeer(cluster, {
    state: withWhatStays(withinLimit(draft, state), record.state),
    heardAtMs: draft.nowMs,
    unsupported: false,
    wentBack: false,
  });
  // The peer's topic was recreated or restored, so it may have lost this cluster's boundaries. Resend the local state.
  if (state.epoch < (record.state?.epoch ?? 0)) draft.setPeer(cluster, { ackedEpoch: undefined, dirty: true });
  return true;
}

/** Ignores the initial segment boundaries that a peer reports for the topic, if adding them would exceed the segment limit. */
function withinLimit(draft: ControllerDraft, state: PeerState): PeerState {
  const { base = [], ...others } = state;
  const known = joinedBase(draft.state);
  const joined = unionBoundaries(known, base);
  if (joined.length === known.length || joined.length < foldLimits(draft.state).foldLimit) return state;
  draft.report({ type: 'leftOut', peer: state.cluster });
  return others;
}

export function takeAnswer(
  draft: ControllerDraft,
  peer: string,
  pushId: number,
  result: Omit<ExchangeResult, 'topic'>,
  random: number,
): void {
  const record = draft.state.peers.get(peer);
  if (record?.inFlight?.pushId !== pushId) return;
  const { inFlight } = record;
  draft.setPeer(peer, { inFlight: undefined, unsupported: false, refused: result.error !== undefined });
  const learnt = result.state !== undefined && result.state.cluster === peer && learn(draft, record, result.state);
  if (result.error === undefined) {
    draft.setPeer(peer, { ackedEpoch: inFlight.epoch, attempts: 0, retryAtMs: undefined, lastError: undefined });
  } else {
    draft.setPeer(peer, { dirty: true, lastError: `${result.error.code}: ${result.error.message}` });
    // `wrongTerm` means that the peer has elected a new controller, whose term is in the response. The first retry is
    // immediate; further retries use backoff.
    if (result.error.code === 'wrongTerm' && record.attempts === 0) draft.setPeer(peer, { attempts: 1 });
    else retryLater(draft, record, random);
  }
  if (learnt || record.unsupported) draft.reconcile();
}

export function takeFailedPush(draft: ControllerDraft, event: Extract<ControllerEvent, { type: 'pushFailed' }>): void {
  const { peer, pushId, reason, unsupported, random } = event;
  const record = draft.state.peers.get(peer);
  if (record?.inFlight?.pushId !== pushId) return;
  draft.setPeer(peer, { inFlight: undefined, dirty: true, refused: false, lastError: reason });
  // A peer that was heard does support the exchange. The refusal comes from a proxy or a wrong route, and must not end its veto.
  if (record.state !== undefined || (!unsupported && !record.unsupported)) return retryLater(draft, record, random);
  // This peer does not support the exchange of layouts, so retry only at the next periodic resync. Until then, merges do not
  // need the peer's agreement, and its segment and bucket limits are ignored.
  draft.setPeer(peer, { unsupported: true, dirty: false, attempts: 0, retryAtMs: undefined });
  if (!record.unsupported) draft.reconcile();
}

function retryLater(draft: ControllerDraft, { cluster, attempts }: PeerRecord, random: number): void {
  draft.setPeer(cluster, { attempts: attempts + 1, retryAtMs: draft.retryTime(attempts, random) });
}

/** Sends a pending layout update to a peer, unless an earlier update is in flight or a retry backoff is running. */
export function push(draft: ControllerDraft, cluster: string): void {
  const record = draft.state.peers.get(cluster);
  if (record === undefined || !record.dirty || record.inFlight !== undefined) return;
  if (record.unsupported && !draft.isAntiEntropy) return;
  if (record.retryAtMs !== undefined && record.retryAtMs > draft.nowMs) return;
  const pushId = draft.state.nextPushId;
  const state = ownState(draft, cluster);
  draft.set({ nextPushId: pushId + 1 });
  draft.setPeer(cluster, { dirty: false, retryAtMs: undefined, inFlight: { pushId, epoch: state.epoch } });
  draft.effects.push({ type: 'push', peer: cluster, pushId, state });
}

function ownState(draft: ControllerDraft, receiver: string): PeerState {
  draft.set({ revision: Math.max(draft.state.revision + 1, draft.nowMs) });
  const { options, term, layout, revision } = draft.state;
  const base = joinedBase(draft.state);
  const coldMarks = statedMarks(draft.state);
  const receiverTerm = draft.state.peers.get(receiver)?.state?.term;
  return {
    cluster: options.cluster,
    ...(term === undefined ? {} : { term }),
    epoch: layout.epoch,
    revision,
    shape: statedShape(draft.state),
    ...(base.length === 0 ? {} : { base }),
    ...(coldMarks === undefined ? {} : { coldMarks }),
    caps: options.caps,
    ...(options.operations === undefined ? {} : { equalWidth: true }),
    protocolVersion: PROTOCOL_VERSION,
    sentAtMs: draft.nowMs,
    ...(receiverTerm === undefined ? {} : { receiverTerm }),
  };
}

function answer(draft: ControllerDraft, requestId: number, peer: string, error?: ExchangeResult['error']): void {
  const state = ownState(draft, peer);
  draft.effects.push({ type: 'answer', requestId, result: error === undefined ? { state } : { state, error } });
}

export function answerFailed(draft: ControllerDraft): void {
  answerAll(draft, { code: 'failed', message: `the layout could not be changed: ${draft.state.changeError}` });
}

export function answerAll(draft: ControllerDraft, error?: ExchangeResult['error']): void {
  const { waiting } = draft.state;
  draft.set({ waiting: [] });
  const { foldLimit, bucketLimit } = foldLimits(draft.state);
  const message = `this cluster accepts at most ${foldLimit} segments of ${bucketLimit} buckets from its peers`;
  const limit = { code: 'foldLimit' as const, message };
  for (const { requestId, peer } of waiting) {
    const leftOut = draft.state.peers.get(peer)?.leftOut === true;
    answer(draft, requestId, peer, error ?? (leftOut ? limit : undefined));
  }
}

export function changeMembers(draft: ControllerDraft, members: readonly string[]): void {
  const { peers } = draft;
  for (const cluster of [...peers.keys()]) if (!members.includes(cluster)) peers.delete(cluster);
  for (const cluster of members) if (!peers.has(cluster)) peers.set(cluster, newRecord(cluster, draft.nowMs));
  const { waiting } = draft.state;
  for (const { requestId, peer } of waiting) if (!members.includes(peer)) refuseStranger(draft, requestId, peer);
  draft.set({ waiting: waiting.filter(({ peer }) => members.includes(peer)) });
  draft.reconcile();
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
