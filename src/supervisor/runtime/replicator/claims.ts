/**
 * Several processes can share the segments of a topic. Each segment is then replicated only by the process that has claimed it.
 * After each claim, the process reads the stored cursor again, because another process may have moved it.
 */

import { hasReached } from '../../../modules/entry/index.js';
import { isLegacy, type Layout, type Segment } from '../../../modules/layout/index.js';
import {
  ABORTED,
  after,
  Backoff,
  orAborted,
  orUndefined,
  RETRY,
  timeOfDay,
  withSignals,
} from '../../../platform/index.js';
import {
  decided,
  deletedAt,
  hasStartedChild,
  predecessorFact,
  readFromOf,
  recordAfter,
  recordOf,
  resetSessionOf,
  stepBack,
  withStepBack,
} from '../../core/replication/index.js';
import type { Clock, CursorRecord, CursorStore, Random, SegmentClaim } from '../../ports/index.js';
import { loadAsWritten, storeClaim } from '../recovery/sessions.js';
import { lossIn } from '../restores/gaps.js';
import type { SegmentDriver } from '../segment/driver.js';
import type { Source } from '../source.js';

export interface ClaimHost {
  readonly source: Source;
  readonly cursors: CursorStore;
  readonly clock: Clock;
  readonly random: Random;
  /** Aborts when the replicator stops for good, and not when it only starts again. */
  readonly stopping: AbortSignal;
  /** True with `startAt: 'latest'`. */
  readonly startsAtEnd: boolean;
  sourceLayout(): Layout | undefined;
  isPaused(segmentId: number): boolean;
  /** Returns the segment as the current layout describes it. It may have been sealed while this process waited for its claim. */
  latest(segment: Segment): Segment;
  /** Adds to a record what the replicator has to read back, see `resumedRecord`. */
  resume(
    segment: Segment,
    record: CursorRecord,
    records: ReadonlyMap<number, CursorRecord>,
    isTrusted: boolean,
  ): CursorRecord;
  /** Starts replicating a segment that this process has just claimed. */
  begin(segment: Segment, record: CursorRecord): SegmentDriver;
  /** Is called after this process has released the segment. */
  end(segment: Segment): void;
  /** Repeats a task until it succeeds or the signal aborts, and reports why it fails until then, or until it calls `recovered`. */
  retry<T>(what: string, signal: AbortSignal, work: (recovered: () => void) => Promise<T>): Promise<T>;
}

const CLAIM_PAUSE_MS = 1_000;
const RECOVERY_MS = { least: 10_000, most: 160_000 };

/** Claims a segment and replicates it, claiming again if the claim ends. Stops on abort, or when the segment drains or fails. */
export async function shareSegment(segment: Segment, host: ClaimHost, signal: AbortSignal): Promise<void> {
  const { clock } = host;
  for (;;) {
    const claim = await awaitClaim(segment, host, signal);
    if (claim === undefined) return;
    try {
      if (await replicateClaimed(segment, claim, host, signal)) return;
    } finally {
      // Retry until the claim is released, because it keeps other processes from replicating the segment.
      const release = (until: AbortSignal) => host.retry('the claims', until, () => claim.release());
      await release(signal).catch(() => {
        if (!host.stopping.aborted) void orUndefined(() => release(host.stopping));
      });
    }
    host.end(segment);
    await clock.sleep(CLAIM_PAUSE_MS, signal);
  }
}

/**
 * A claim waits for as long as another process has the segment. So a failure is over when the next call has waited for some time.
 * That time doubles whenever a failure follows nevertheless, so that a call which always ends in a timeout stays reported.
 */
function awaitClaim({ segmentId }: Segment, host: ClaimHost, signal: AbortSignal): Promise<SegmentClaim | undefined> {
  let recoveryMs = RECOVERY_MS.least;
  let hasFailed = false;
  return host.retry('the claims', signal, async (recovered) => {
    const onWaited = () => {
      recoveryMs = Math.min(2 * recoveryMs, RECOVERY_MS.most);
      recovered();
    };
    const cancel = hasFailed ? after(host.clock, recoveryMs, onWaited) : undefined;
    try {
      return await host.source.claims?.claim(segmentId, signal);
    } catch (error) {
      hasFailed = true;
      throw error;
    } finally {
      cancel?.();
    }
  });
}

/** Replicates a segment while this process has the claim on it. Returns true if the segment is finished or has failed. */
async function replicateClaimed(
  segment: Segment,
  claim: SegmentClaim,
  host: ClaimHost,
  signal: AbortSignal,
): Promise<boolean> {
  const ending = new AbortController();
  void claim.ending.then(() => ending.abort(ABORTED));
  const whileClaimed = [signal, ending.signal];
  void orUndefined(() => readAhead(segment, host));
  // If the claim is lost while the cursor loads, give up and claim again: the source refuses calls for unclaimed segments.
  const fresh = await withSignals(whileClaimed, (either) => freshRecord(segment, host, either)).catch(() => undefined);
  // Do not start replicating if the replicator was stopped while the cursor loaded: the host may now delete the topic.
  signal.throwIfAborted();
  if (fresh === undefined) return false;
  const { record, isUnproven } = fresh;
  const driver = host.begin(segment, record);
  const how = await Promise.race([claim.ending, driver.ended]);
  if (how === 'lost') driver.abandon();
  if (how === 'asked') driver.dispatch({ type: 'stop' });
  const end = await driver.ended;
  if (end === 'failed') return true;
  if (end === 'drained') {
    await withSignals(whileClaimed, async (either) => {
      const store = () => host.cursors.write(new Map([[segment.segmentId, record]]));
      if (isUnproven) await orUndefined(() => host.retry('the cursors', either, store));
      await untilAcknowledged(driver, host, either);
    });
    signal.throwIfAborted();
    if (driver.backlog.isAcknowledged) return true;
  }
  // If the segment waits for an operator, keep the claim, so that this process's status keeps showing the problem. Exception: a
  // process that was fenced releases the claim.
  const { waitingFor } = driver.status();
  const needsOperator = waitingFor.for === 'operator' && waitingFor.reason !== 'fenced';
  if (needsOperator && how !== 'lost') await orAborted(claim.ending, signal).catch(() => undefined);
  return false;
}

/** Lets the source open its reader while the session is stored. The start of a legacy segment reads at another position first. */
async function readAhead(segment: Segment, { source, cursors, isPaused }: ClaimHost): Promise<void> {
  if (source.claims?.readAhead === undefined || isLegacy(segment) || isPaused(segment.segmentId)) return;
  const record = recordOf(segment, await loadAsWritten(cursors));
  source.claims.readAhead(segment.segmentId, record && readFromOf(record));
}

/**
 * Retries the final acknowledgement of a drained segment until its backlog is 0, because a lost acknowledgement would keep the
 * source from deleting the segment. Stops when the signal aborts, because the topic may be recreated after that.
 */
async function untilAcknowledged(
  driver: SegmentDriver,
  { clock, random }: ClaimHost,
  signal: AbortSignal,
): Promise<void> {
  const backoff = new Backoff(clock, RETRY.lock, random);
  while (!signal.aborted) {
    await driver.backlog.refresh();
    if (driver.backlog.isAcknowledged) return;
    await backoff.wait(signal);
  }
}

interface FreshRecord {
  readonly record: CursorRecord;
  /**
   * True if the cursor is drained, and may be from before a restore of the source. It is stored only after the driver has checked
   * that, because other processes take the new session number for proof.
   */
  readonly isUnproven: boolean;
}

/** Reads the stored cursor of a segment, and gives it a new session number, which is higher than all stored ones. */
function freshRecord(segment: Segment, host: ClaimHost, signal: AbortSignal): Promise<FreshRecord> {
  return host.retry('the cursors', signal, async () => {
    const { cursors, random } = host;
    const { session, isTrusted } = await storeClaim(segment, cursors, random);
    const records = await loadAsWritten(cursors);
    const stored = recordOf(host.latest(segment), records);
    const loaded = stored ?? withRestore(await firstRecord(segment, records, host, signal), segment, records, host);
    const record = host.resume(host.latest(segment), { ...loaded, session }, records, isTrusted);
    const hasChild = hasStartedChild(host.latest(segment), host.sourceLayout(), records);
    const isUnproven = record.drained && !hasChild;
    // Persist our session number now to fence older processes, because a drained segment gets no later cursor write.
    if (record.drained && !isUnproven) await cursors.write(new Map([[segment.segmentId, record]]));
    return { record, isUnproven };
  });
}

/** Reports a restore if the cursor that `first` replaces shows one. The forgotten range is unknown. */
function withRestore(
  first: CursorRecord,
  segment: Segment,
  records: ReadonlyMap<number, CursorRecord>,
  host: ClaimHost,
): CursorRecord {
  const layout = host.sourceLayout() ?? { segments: new Map() };
  const fact = predecessorFact(layout, host.latest(segment), records.get(segment.segmentId));
  if (decided('segment', { segment: fact }).answer !== 'wentBack') return first;
  return withStepBack(first, stepBack('source', Math.floor(timeOfDay(host.clock)), undefined, undefined));
}

/**
 * Creates a segment's initial cursor at the position that the source subscription has acknowledged. Such a position exists if
 * replication was started at the end of the topic, or if the broker kept the subscription of a deleted segment with the same id.
 * A segment that has replaced others since the cursors began starts at its first entry, so that a moved subscription is a loss.
 */
async function firstRecord(
  segment: Segment,
  records: ReadonlyMap<number, CursorRecord>,
  host: ClaimHost,
  signal: AbortSignal,
): Promise<CursorRecord> {
  const { segmentId, createdAtEpoch } = segment;
  const whole = recordAfter(segment, undefined);
  const { firstNewSegmentId = Number.POSITIVE_INFINITY } = host.resume(segment, whole, records, false);
  if (createdAtEpoch > 0 && segmentId >= firstNewSegmentId) return whole;
  const { source } = host;
  const isStart = host.startsAtEnd || resetSessionOf(records) > 0;
  const acknowledged = await source.acknowledged(segmentId, { isStart });
  // Without a reset, the cursor store may have gone back to before the first cursor, together with the copies.
  const mayHaveGoneBack = acknowledged !== undefined && !isStart;
  const rest = recordAfter(segment, acknowledged);
  if (!mayHaveGoneBack) return rest;
  if (!hasReached(await source.retention.deletedUpTo(segmentId), acknowledged)) return whole;
  // No read passes the deleted entries, so they are judged here.
  const place = { segmentId, record: rest, from: undefined, signal };
  const loss = await lossIn(host, place, { upTo: acknowledged, held: 'unknown' }, false);
  return { ...rest, lastRead: deletedAt(acknowledged), ...(typeof loss === 'object' && { losses: [loss] }) };
}
