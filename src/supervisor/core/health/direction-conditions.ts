/** Finds what is wrong with one direction of a topic. */
import { messageOf } from '../../../modules/errors.js';
import type { DirectionFacts, SegmentFacts } from './facts.js';
import { BEHIND_MS } from './lag.js';
import { lossConditions } from './loss-conditions.js';
import { remedyForStop } from './remedies.js';
import type { Condition } from './types.js';
import { waitText } from './words.js';

const LAGGING_MS = 60_000;
const STALLED_MS = 90_000;
/** The process that has an idle segment needs up to five minutes to notice a backlog of markers, and to pass it. */
const STALLED_ELSEWHERE_MS = 360_000;
/** With thousands of segments on a slow link, a turn can take many minutes. */
const STALLED_IN_TURN_MS = 30 * 60_000;
/** A failure explains a backlog only if nothing was replicated for this time, because a queue keeps its last failure. */
const FAILING_MS = 5_000;

const ORDINARY_WAITS = new Set<SegmentFacts['waitingFor']['for']>([
  'entries',
  'results',
  'rateLimit',
  'budget',
  'parents',
  'remoteSegment',
  'cursor',
]);

/** An idle topic retries a failed update of its pin, or a check for a restore, only after a minute. */
const RETRIED_MS = 180_000;

/** True if a direction is behind, and none of its late segments is blocked. */
export function isOnlySlow({ lag, isPaused, failure, segments }: DirectionFacts): boolean {
  if (lag?.state !== 'behind' || isPaused || failure !== undefined) return false;
  const late = segments.filter(({ lagMs = 0 }) => lagMs > BEHIND_MS);
  const isSlow = (one: SegmentFacts) =>
    ORDINARY_WAITS.has(one.waitingFor.for) &&
    (one.error ?? one.readingBack) === undefined &&
    !isRefused(one) &&
    !isStalled(one, true);
  return late.length > 0 && late.every(isSlow);
}

/** `isMoving` is true if the direction is part of a catch-up that makes progress. */
export function* directionConditions(direction: DirectionFacts, nowMs: number, isMoving = false): Iterable<Condition> {
  const { topic, from, to, isPaused, failure, refusal, pinFailure, checkFailure, detour, segments } = direction;
  const place = { topic, from, to };
  yield* lossConditions(direction, nowMs);
  if (isPaused) yield { code: 'paused', place, cause: 'an operator has paused it', ...remedyForStop('paused', place) };
  if (failure !== undefined) yield { code: 'directionBlocked', place, cause: failure };
  if (refusal !== undefined) yield { code: 'sourceUnreadable', place, cause: refusal };
  if (detour !== undefined && segments.some(({ state }) => state === 'running')) {
    yield { code: 'farFromSource', place, cause: detour };
  }
  for (const segment of segments) {
    const { segmentId, waitingFor, error } = segment;
    const own = { ...place, segmentId };
    // Without a backlog, the error of a read or of an acknowledgement can be old, because no later call has had a result.
    const hasWork = segment.backlog !== 0;
    if (hasWork && segment.failure !== undefined) yield { code: 'progressNotStored', place, cause: segment.failure };
    if (segment.state === 'drained' && segment.backlog && segment.backlogFailure !== undefined) {
      yield { code: 'progressNotStored', place, cause: `segment ${segmentId}: ${segment.backlogFailure}` };
    }
    if (error !== undefined) yield { code: 'segmentFailed', place: own, cause: messageOf(error) };
    else if (waitingFor.for === 'operator') {
      const { reason, message } = waitingFor;
      const remedy = remedyForStop(reason, own, segment.held?.reason);
      const code = reason === 'held' ? 'entryHeld' : 'segmentStopped';
      if (reason !== 'paused') yield { code, place: own, cause: `${reason}: ${message}`, ...remedy };
      else if (!isPaused) yield { code: 'paused', place: own, cause: 'an operator has paused it', ...remedy };
    } else if (hasWork && waitingFor.for === 'source')
      yield { code: 'sourceUnreadable', place, cause: causeOf(segment) };
    else if (isRefused(segment)) yield { code: 'destinationUnwritable', place, cause: causeOf(segment) };
  }
  if (pinFailure !== undefined) {
    const cause = `${to} keeps replicated entries, because the subscription of isthmus there cannot be advanced: ${pinFailure}`;
    yield {
      code: 'progressNotStored',
      place,
      cause,
      remedy: `repair ${to}; the call is repeated`,
      afterMs: RETRIED_MS,
    };
  }
  yield* lateness(direction, isMoving);
  if (checkFailure !== undefined && !isPaused) {
    const cause = `a restore of ${from} or ${to} would go unnoticed, because the check for it fails: ${checkFailure}`;
    yield { code: 'lagUnknown', place, cause, remedy: 'remove the cause; the check is repeated', afterMs: RETRIED_MS };
  }
}

/** These conditions rest on the figures of the source alone. So they also cover causes that no other condition knows. */
function* lateness({ topic, from, to, lag, segments }: DirectionFacts, isMoving: boolean): Iterable<Condition> {
  const place = { topic, from, to };
  const stalled = segments.find((segment) => isStalled(segment, isMoving));
  if (stalled !== undefined) yield { code: 'stalled', place, cause: `nothing is replicated: ${causeOf(stalled)}` };
  // A loss sets the state, and has a problem of its own. Only the backlog then shows whether the lag is known.
  const isUnknown = lag?.loss === undefined ? lag?.state === 'unknown' : lag.backlog === undefined;
  if ((isUnknown && !lacksOnlyNew(segments)) || segments.some(mayBeAbandoned)) {
    const { backlogFailure } = segments.find((segment) => segment.backlogFailure !== undefined) ?? {};
    const general = segments.length === 0 ? 'replication has not started' : `${from} has not reported its backlog`;
    yield { code: 'lagUnknown', place, cause: backlogFailure ?? general };
  }
  if ((lag?.lagMs ?? 0) <= LAGGING_MS) return;
  const late = segments.filter(({ lagMs = 0 }) => lagMs > LAGGING_MS);
  const worst = late.find(({ waitingFor }) => waitingFor.for !== 'parents') ?? late[0];
  const why = worst === undefined ? 'replication has not started' : causeOf(worst);
  yield { code: 'lagging', place, cause: `messages have waited for more than a minute: ${why}` };
}

/** The lag leaves out the segments of other processes. Only the backlog of such a segment shows whether any process replicates it. */
function mayBeAbandoned({ waitingFor, backlogFailure, lagMs }: SegmentFacts): boolean {
  return waitingFor.for === 'claim' && backlogFailure !== undefined && lagMs === undefined;
}

/**
 * True if only new segments lack a measurement. With frequent layout changes there is always one, although each is replicated or
 * measured within seconds.
 */
function lacksOnlyNew(segments: readonly SegmentFacts[]): boolean {
  const isAccountedFor = ({ isNew, state, waitingFor, backlog, completeBeforeMs }: SegmentFacts) =>
    isNew ||
    state === 'drained' ||
    waitingFor.for === 'claim' ||
    (backlog !== undefined && completeBeforeMs !== undefined);
  return (
    segments.some(({ isNew }) => isNew) &&
    segments.every((one) => one.backlogFailure === undefined && isAccountedFor(one))
  );
}

function isStalled({ stillMs = 0, waitingFor, limitedBy }: SegmentFacts, isMoving: boolean): boolean {
  if (waitingFor.for === 'parents' || waitingFor.for === 'operator') return false;
  const waitsInTurn = limitedBy !== undefined || waitingFor.for === 'rateLimit' || waitingFor.for === 'budget';
  if (isMoving && waitsInTurn) return stillMs >= STALLED_IN_TURN_MS;
  return stillMs >= (waitingFor.for === 'claim' ? STALLED_ELSEWHERE_MS : STALLED_MS);
}

function isRefused({ waitingFor, lanes, stillMs = 0, limitedBy }: SegmentFacts): boolean {
  if (limitedBy !== undefined && lanes.every(({ state }) => state === 'open')) return false;
  const isWaiting = waitingFor.for === 'remoteSegment' || stillMs >= FAILING_MS;
  return isWaiting && lanes.some(({ failure }) => failure !== undefined);
}

/** Names what delays a segment that has a backlog. */
function causeOf(segment: SegmentFacts): string {
  const { segmentId, waitingFor, lanes, readingBack, failure } = segment;
  const lane = lanes.find((one) => one.failure !== undefined);
  if (readingBack !== undefined) {
    return `segment ${segmentId} searches remote segment ${readingBack.segmentId} for earlier copies; an open transaction there blocks that`;
  }
  if (lane !== undefined && waitingFor.for !== 'source' && isRefused(segment)) {
    return `segment ${segmentId} cannot write to remote segment ${lane.segmentId}: ${lane.failure}`;
  }
  const isQuiet = waitingFor.for === 'entries' || waitingFor.for === 'cursor';
  if (failure !== undefined && isQuiet) return `segment ${segmentId}: ${failure}`;
  if (waitingFor.for === 'claim') return `no process makes progress on segment ${segmentId}`;
  if (segment.limitedBy !== undefined && (isQuiet || waitingFor.for === 'results'))
    return `segment ${segmentId} waits for its share of the ${segment.limitedBy}`;
  if (waitingFor.for === 'entries') {
    return `the source delivers segment ${segmentId} slowly or not at all, as under a dispatch rate or an open transaction`;
  }
  return `segment ${segmentId} waits for ${waitText(waitingFor)}`;
}
