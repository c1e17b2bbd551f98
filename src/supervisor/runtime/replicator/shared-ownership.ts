/** Several processes share the segments of the topic. This one replicates a segment while it has the claim on it. */

import type { Segment } from '../../../modules/layout/index.js';
import { ABORTED, orUndefined } from '../../../platform/index.js';
import { ACCEPTED_ID, hasStartedChild, recordOf, resetSessionOf, TOPIC_ID } from '../../core/replication/index.js';
import type { CursorStore } from '../../ports/index.js';
import { claimedSessionOf, hasLaterClaim } from '../recovery/sessions.js';
import { type ClaimHost, shareSegment } from './claims.js';
import type { Ownership, OwnershipHost } from './ownership.js';

/** The least time between two rounds of requests for the backlogs of drained segments, in milliseconds. */
const FINISHED_CHECK_MS = 5_000;

export class SharedOwnership implements Ownership {
  readonly unclaimed = new Set<number>();
  /** By segment id: cancels this process's attempts to claim the segment. */
  private readonly competing = new Map<number, AbortController>();
  /**
   * The unclaimed segments that are drained and acknowledged. This process does not compete for them, because each claim costs
   * several round trips, and a topic can keep hundreds of them.
   */
  private readonly finished = new Map<number, Segment>();
  /** The segments that this process has drained and released. Their drivers stay, for the status. */
  private readonly released = new Set<number>();
  /** By segment id: the session of a cursor that was drained at the start. It may be from before a restore of the source. */
  private readonly doubts = new Map<number, number>();
  private nextCheckMs = Number.NEGATIVE_INFINITY;
  private startsAtEnd = false;
  /** Only a claim shows a restart of the source. So this is true from the end of a claim, or a time without one, until the next. */
  private mayMissRestart = false;

  constructor(
    private readonly host: OwnershipHost,
    readonly cursors: CursorStore,
    /** The interval at which the progress of other processes is read, in milliseconds. */
    private readonly drainDelayMs: number,
  ) {
    host.signal.addEventListener('abort', () => {
      for (const competing of this.competing.values()) competing.abort(ABORTED);
    });
  }

  async load(startsAtEnd: boolean, signal: AbortSignal): Promise<void> {
    const { host } = this;
    this.startsAtEnd = startsAtEnd;
    await this.reload(signal);
    if (!startsAtEnd || [...host.records.keys()].some((id) => id !== TOPIC_ID && id !== ACCEPTED_ID)) return;
    await host.retry('the start position', signal, async () => host.source.claims?.startAtEnd?.());
  }

  /** A failure shows in the status, because it keeps waiting segments from starting. */
  private async reload(signal: AbortSignal): Promise<void> {
    const records = await this.host.retry('the cursors', signal, () => this.cursors.load());
    const known = this.host.records;
    const reset = resetSessionOf(records);
    if (reset > resetSessionOf(known)) for (const [id, { session }] of known) if (session < reset) known.delete(id);
    for (const [id, record] of records) known.set(id, record);
  }

  takeUp(segment: Segment): void {
    const { segmentId } = segment;
    if (this.unclaimed.has(segmentId)) return;
    this.unclaimed.add(segmentId);
    const record = recordOf(segment, this.host.records);
    if (record?.drained) this.doubts.set(segmentId, record.session);
    if (!this.isDrainedForGood(segment)) return this.compete(segment);
    this.finished.set(segmentId, segment);
    this.host.run(segmentId, this.competeUnlessAcknowledged(segment));
  }

  /** An empty backlog ends no doubt, because a restored remote loses copies whose entries stay acknowledged. */
  isDoubted(segmentId: number): boolean {
    const { records, sourceLayout } = this.host;
    const session = this.doubts.get(segmentId);
    const segment = sourceLayout()?.segments.get(segmentId);
    if (session === undefined || segment === undefined || !this.unclaimed.has(segmentId)) return false;
    // A later owner stores its session only after it has compared the cursor with the source.
    return records.get(segmentId)?.session === session && !hasStartedChild(segment, sourceLayout(), records);
  }

  /** True if the cursor is drained, and no later owner can still replace it with an older one. */
  private isDrainedForGood(segment: Segment | undefined): boolean {
    // An active segment may have been sealed before its source went back in time. Its owner finds that out.
    if (segment === undefined || segment.state === 'active') return false;
    if (this.isDoubted(segment.segmentId)) return false;
    const { records } = this.host;
    return recordOf(segment, records)?.drained === true && !hasLaterClaim(records, segment.segmentId);
  }

  private async isAcknowledged(segmentId: number): Promise<boolean> {
    return (await orUndefined(() => this.host.source.backlog(segmentId))) === 0;
  }

  private async competeUnlessAcknowledged(segment: Segment): Promise<void> {
    if (!(await this.isAcknowledged(segment.segmentId)) && this.finished.delete(segment.segmentId))
      this.compete(segment);
  }

  /** Stops to compete for the segments that another process has finished, and competes again if a cursor has moved back. */
  private reviewFinished(): void {
    const { host } = this;
    for (const [id, segment] of this.finished) {
      if (!this.isDrainedForGood(segment) && this.finished.delete(id)) this.compete(segment);
    }
    const isCandidate = (id: number) =>
      this.unclaimed.has(id) && this.competing.has(id) && this.isDrainedForGood(host.sourceLayout()?.segments.get(id));
    const candidates = [...this.unclaimed].filter(isCandidate);
    if (candidates.length === 0 || host.clock.now() < this.nextCheckMs) return;
    this.nextCheckMs = host.clock.now() + FINISHED_CHECK_MS;
    const review = async (id: number) => {
      const isAcknowledged = await this.isAcknowledged(id);
      const segment = host.sourceLayout()?.segments.get(id);
      if (!isAcknowledged || segment === undefined || !isCandidate(id)) return;
      this.competing.get(id)?.abort(ABORTED);
      this.competing.delete(id);
      this.finished.set(id, segment);
    };
    for (const id of candidates) host.run(id, review(id));
  }

  /**
   * Competes again for the segments that this process has drained, if their cursors were removed or have moved back. So it does after
   * a later claim: if that process ends before it writes the cursor, the pin cannot advance until another one does.
   */
  private reviewReleased(): void {
    const { records } = this.host;
    for (const id of this.released) if (!records.get(id)?.drained || hasLaterClaim(records, id)) this.takeUpAgain(id);
  }

  private takeUpAgain(segmentId: number): void {
    const segment = this.host.sourceLayout()?.segments.get(segmentId);
    if (!this.released.delete(segmentId) || segment === undefined) return;
    this.host.end(segmentId);
    this.takeUp(segment);
  }

  /** A crash or a restore of the source can undo the last acknowledgement of a drained segment. It would then be kept for ever. */
  private checkAcknowledgements(): void {
    const { host } = this;
    this.mayMissRestart = false;
    const hasBacklog = async (id: number) => ((await orUndefined(() => host.source.backlog(id))) ?? 0) > 0;
    const check = async (id: number) => {
      if (!(await hasBacklog(id))) return;
      const segment = this.finished.get(id);
      if (segment !== undefined && this.finished.delete(id)) this.compete(segment);
      else this.takeUpAgain(id);
    };
    for (const id of [...this.finished.keys(), ...this.released])
      if (host.sourceLayout()?.segments.has(id)) host.run(id, check(id));
  }

  private compete(segment: Segment): void {
    const { segmentId } = segment;
    const competing = new AbortController();
    if (this.host.signal.aborted) competing.abort(ABORTED);
    this.competing.set(segmentId, competing);
    const shared = shareSegment(segment, this.claimHost(), competing.signal).then(
      () => {
        if (this.host.drivers.get(segmentId)?.isDrained) this.released.add(segmentId);
      },
      (error: unknown) => {
        if (!competing.signal.aborted) throw error;
      },
    );
    this.host.run(segmentId, shared);
  }

  private claimHost(): ClaimHost {
    const { host, cursors, startsAtEnd } = this;
    return {
      ...host,
      cursors,
      startsAtEnd,
      latest: (segment) => host.sourceLayout()?.segments.get(segment.segmentId) ?? { ...segment, state: 'sealed' },
      begin: (segment, record) => {
        this.unclaimed.delete(segment.segmentId);
        const driver = host.begin(segment, record);
        host.startReady();
        if (this.mayMissRestart) this.checkAcknowledgements();
        return driver;
      },
      end: ({ segmentId }) => {
        host.end(segmentId);
        this.unclaimed.add(segmentId);
        this.mayMissRestart = true;
      },
    };
  }

  /** Polls the cursors for segments that other processes have drained, so that this process can start their child segments. */
  async followOthers(signal: AbortSignal): Promise<void> {
    const { host } = this;
    for (;;) {
      await host.pacing.interval(this.drainDelayMs, signal);
      await this.reload(signal);
      for (const [id, driver] of host.drivers) driver.claimedBy(claimedSessionOf(host.records, id));
      this.mayMissRestart ||= [...host.drivers.values()].every((driver) => driver.isDrained);
      this.reviewFinished();
      this.reviewReleased();
      host.startReady();
    }
  }

  giveUp(selects: (segmentId: number) => boolean): void {
    for (const id of new Set([...this.unclaimed, ...this.competing.keys()])) {
      if (!selects(id)) continue;
      this.competing.get(id)?.abort(ABORTED);
      this.competing.delete(id);
      this.unclaimed.delete(id);
      this.finished.delete(id);
      this.doubts.delete(id);
    }
  }
}
