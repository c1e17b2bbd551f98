/** Finds out for one source segment what the remote segments have stored, and where they end. */

import { type SegmentIdentity, segmentIdentity } from '../../../modules/dedup-keys/internal.js';
import { earliest, hasReached, later, type SourcePosition } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import type {
  DiscardRule,
  FollowedSegment,
  FoundCopy,
  Recovery,
  SegmentEffect,
  SegmentEvent,
  SegmentOptions,
  SegmentReplicator,
} from '../../core/replication/index.js';
import type {
  CursorRecord,
  CursorStore,
  OpenResult,
  RemotePin,
  RemoteProducer,
  RemoteTopic,
  RemoteTopicLayout,
  StoredEntry,
  WatermarkResult,
} from '../../ports/index.js';
import type { StepBackChecker } from '../restores/checker.js';
import { type KnownWindow, knownOf, upToRenaming } from '../restores/producer-names.js';
import type { Source } from '../source.js';
import type { PartReader } from './copy-free-parts.js';
import { EarlySearches } from './early-searches.js';
import type { FirstSearch } from './first-search.js';
import { FreshCall } from './fresh-call.js';
import type { PossibleRepeats } from './possible-repeats.js';
import { type ReadBackRequest, type ReadBackResult, readBackSegment } from './search.js';

export interface SearchContext {
  readonly source: Source;
  readonly remote: RemoteTopic;
  readonly cursors: CursorStore;
  readonly options: SegmentOptions;
  /** Returns the highest session above `session` that has taken over a segment; undefined if there is none. */
  laterSession(segmentId: number, session: number, hasJustWritten?: boolean): Promise<number | undefined>;
  /** The last known layout of the remote. */
  remoteLayout(): RemoteTopicLayout | undefined;
}

/** The view that the searches have of the replication of their source segment. */
export interface SearchOwner {
  readonly identity: SegmentIdentity;
  /** The cursor with which this session began. */
  readonly record: CursorRecord;
  readonly machine: Pick<SegmentReplicator, 'report'> & {
    readonly sharing: { readonly entries: number };
    followed(): readonly FollowedSegment[];
  };
  /** True if lanes close while no entry needs them. */
  readonly mayRest: boolean;
  /** Aborts when replication of the segment has ended. */
  readonly ending: AbortSignal;
  readonly checker: StepBackChecker;
  readonly first: FirstSearch;
  readonly possibleRepeats: PossibleRepeats;
  dispatch(event: SegmentEvent): void;
  /** Is called before a search returns that a later session has the segment. */
  onFenced(session: number): void;
}

type Known = Partial<Pick<KnownWindow, 'watermark' | 'floors'>>;

export class SegmentSearches {
  /** The remote segment that is being read back, and the number of entries read so far. */
  progress: { readonly segmentId: number; readonly entries: number } | undefined;
  private readonly early = new EarlySearches();
  /** The remote segments in which a lane of this session has got a checkpoint. */
  private readonly reached = new Set<number>();
  /** A check can ask every sealed remote segment. With one check for each of their questions, the cost would grow with the square. */
  private readonly sealedCheck = new FreshCall(() => this.owner.checker.checkBoth());
  private readonly sourceEnd = new FreshCall(() => this.context.source.lastPosition(this.owner.identity.segmentId));

  constructor(
    private readonly context: SearchContext,
    private readonly owner: SearchOwner,
  ) {}

  /** Returns what a lane must wait for before it opens its producer, see `FirstSearch.survey`. */
  survey(): Promise<void> | undefined {
    return this.owner.first.survey(this.reader)?.finally(this.endProgress);
  }

  private readonly endProgress = (): void => {
    this.progress = undefined;
  };

  private get reader(): PartReader {
    const onProgress = (segmentId: number, entries: number) => {
      this.progress = { segmentId, entries };
    };
    return { signal: this.owner.ending, onProgress };
  }

  /** True if no process has sent an entry of the source segment to a remote segment since the cursors began. */
  private isFirstIn(segmentId: number, checkpoint: SourcePosition | undefined): boolean {
    return this.owner.first.isFirst && checkpoint === undefined && !this.reached.has(segmentId);
  }

  /**
   * Advances this source segment's checkpoints past entries that other producers wrote to the remote. Otherwise an idle source
   * segment would hold back the pin, and the remote could not delete those entries. `endOf` must remember its answers.
   */
  async followEnds(record: CursorRecord | undefined, endOf: RemotePin['end']): Promise<void> {
    // The checkpoints follow the segment's own copies then, and a full write comes within a minute.
    if (this.owner.machine.sharing.entries > 0 && this.sendsToAll(record)) return;
    // Ends that arrive together share a write of the cursor. Each write has all checkpoints, and every process reads it.
    const all = this.owner.ending.aborted ? [] : this.owner.machine.followed();
    await Promise.allSettled(all.map(({ segmentId }) => endOf(segmentId)));
    for (const followed of all) {
      const { segmentId, mustSearch } = followed;
      const at = this.owner.ending.aborted ? undefined : await endOf(segmentId);
      if (at === undefined || hasReached(record?.checkpoints.get(segmentId), at)) continue;
      if (mustSearch) await this.searchEarly(followed, at);
      else if (this.owner.mayRest) this.owner.dispatch({ type: 'end', segmentId, at });
      else
        this.owner.dispatch({
          type: 'end',
          segmentId,
          at,
          until: await this.context.source.lastPosition(this.owner.identity.segmentId),
        });
    }
  }

  /** True if the checkpoint of each followed segment is after the stored one. */
  private sendsToAll(record: CursorRecord | undefined): boolean {
    return this.owner.machine
      .followed()
      .every(
        ({ segmentId, checkpoint, mustSearch }) =>
          !mustSearch && !hasReached(record?.checkpoints.get(segmentId), checkpoint),
      );
  }

  /** Searches a remote segment up to its current end, without a producer. */
  private async searchEarly({ segmentId, checkpoint }: FollowedSegment, end: SourcePosition): Promise<void> {
    if (hasReached(checkpoint, end)) return this.owner.dispatch({ type: 'end', segmentId, at: end, isSearched: true });
    let search = this.early.of(segmentId, checkpoint, this.owner.machine.report().settled);
    if (search === undefined || !hasReached(search.through, end)) {
      const copies = [...(search?.copies ?? [])];
      const result = await this.search(segmentId, {
        checkpoint: search?.through ?? checkpoint,
        knowsCopies: false,
        producer: { barrier: async () => end },
        onPiece: (found) => copies.push(...found),
      }).finally(this.endProgress);
      if (result === undefined) return;
      if ('failure' in result) {
        const { type, reason } = result.failure;
        return type === 'pinLost' ? this.owner.dispatch({ type: 'searchLost', segmentId, reason }) : undefined;
      }
      search = this.early.set(segmentId, end, copies);
    }
    this.owner.dispatch({ type: 'end', segmentId, at: search.through, until: search.until, isSearched: true });
  }

  /** Asks an active remote segment what it has, after its producer has opened. Rejects if a cluster is unreachable. */
  async opened(
    effect: Extract<SegmentEffect, { type: 'open' }>,
    { producer, watermark }: Extract<OpenResult, { type: 'opened' }>,
  ): Promise<Extract<SegmentEvent, { type: 'opened' | 'openFailed' }>> {
    const { laneId, segmentId } = effect;
    const { source, remote } = this.context;
    if (remote.supports.dedup === 'window') {
      const lastPosition = await source.lastPosition(this.owner.identity.segmentId);
      const own = await this.afterOpen(segmentId, watermark, lastPosition);
      const older = await this.underFirstName(segmentId);
      const floors = [...(own.floors ?? []), ...(older.floors ?? [])];
      await this.owner.checker.checkBoth();
      return { type: 'opened', laneId, watermark: later(own.watermark, older.watermark), floors, lastPosition };
    }
    const { identity, checker } = this.owner;
    // The end of the source only bounds a search.
    const asking = effect.knowsCopies ? undefined : source.lastPosition(identity.segmentId);
    const [position] = await Promise.all([asking, checker.checkBoth()]);
    const found = await this.readBack(effect, { producer, sourceEnd: { position } });
    if (found === undefined) throw new Error(`segment ${segmentId} is not in the layout`);
    if ('failure' in found) return { type: 'openFailed', laneId, failure: found.failure };
    this.reached.add(segmentId);
    return { type: 'opened', laneId, ...found };
  }

  /**
   * Returns the entries that a new lane may skip. The remote can be restored just after `open` has returned the
   * watermark `openedAt`, so the lane skips only what has become evidence. `openedAt` itself cannot be evidence: it
   * counts the chunks of an incomplete message, which a check does not see.
   */
  private async afterOpen(
    segmentId: number,
    openedAt: SourcePosition | undefined,
    lastPosition: SourcePosition | undefined,
  ): Promise<Known> {
    const isFirst = this.context.remoteLayout()?.segments.get(segmentId)?.createdAtEpoch === 0;
    const isEvidence = hasReached(this.owner.checker.evidence.confirmedIn(segmentId), openedAt);
    // One of the first segments has no floors to ask for.
    if (isFirst && isEvidence) return { ...(openedAt && { watermark: openedAt }) };
    const result = await this.underPresentName(segmentId);
    const known = knownOf(result, segmentId);
    this.owner.checker.evidence.openedHeir(segmentId, openedAt, known);
    // The lane must see a watermark after the end of the source, because replication has to stop then.
    const keepsOpenedAt = result.type === 'unsupported' || !hasReached(lastPosition, openedAt);
    const watermark = keepsOpenedAt ? openedAt : earliest(openedAt, known.watermark);
    return { ...(watermark && { watermark }), floors: known.floors ?? [] };
  }

  /** The response becomes evidence, so that each later check notices if the remote loses what a lane has skipped. */
  private async underPresentName(segmentId: number): Promise<WatermarkResult> {
    const { identity, record, checker } = this.owner;
    const asking = this.context.remote.watermark(identity, segmentId);
    // After a renaming, the segment can have entries under the first name.
    if (record.renamed === undefined) checker.evidence.emptyWindows.asked(segmentId, asking);
    const result = await asking;
    if (result.type !== 'known') return result;
    checker.evidence.sawWindow(segmentId, result);
    if (result.watermark !== undefined) checker.evidence.confirmed(segmentId, result.watermark);
    return result;
  }

  /**
   * Returns up to where a remote segment has the entries from before a step back of the source, if they are being sent again. Its
   * dedup window knows them under another producer name, and would store them twice.
   */
  private async underFirstName(segmentId: number): Promise<Known> {
    const { identity, record, checker } = this.owner;
    const { settled, renamed, createdAtMs = 0 } = record;
    const after = renamed?.after;
    if (after === undefined || hasReached(settled, after)) return {};
    const result = await this.context.remote.watermark(segmentIdentity(identity.segmentId, createdAtMs), segmentId);
    const older = upToRenaming(knownOf(result, segmentId), after);
    checker.evidence.sawWindow(segmentId, older);
    return older;
  }

  /** Searches a remote segment, and reports the copies piece by piece. Returns undefined if the segment does not exist. */
  private async readBack(
    effect: Extract<SegmentEffect, { type: 'open' | 'recover' }>,
    opened: (Pick<ReadBackRequest, 'sourceEnd'> & { readonly producer: RemoteProducer }) | undefined,
    chunks?: FoundCopy[],
  ): Promise<ReadBackResult | undefined> {
    const { segmentId, checkpoint, knowsCopies = false } = effect;
    const laneId = effect.type === 'open' ? effect.laneId : undefined;
    // After copies of later entries, a barrier with an older time would make a time to live expire them too early.
    const timeMs = knowsCopies || checkpoint === undefined ? this.owner.machine.report().unsettledSinceMs : undefined;
    const producer = opened && { barrier: () => opened.producer.barrier(timeMs) };
    const onPiece = (found: readonly FoundCopy[], lastPosition: SourcePosition, entries: number) => {
      this.progress = { segmentId, entries };
      for (const copy of found) if (copy.chunk !== undefined) chunks?.push(copy);
      const copies = chunks === undefined ? found : found.filter(({ chunk }) => chunk === undefined);
      if (copies.length > 0) this.owner.dispatch({ type: 'found', segmentId, laneId, copies, lastPosition });
    };
    const early = knowsCopies ? undefined : this.early.of(segmentId, checkpoint, this.owner.machine.report().settled);
    if (early?.until !== undefined) onPiece(early.copies, early.until, 0);
    const request = { checkpoint: early?.through ?? checkpoint, knowsCopies, producer, sourceEnd: opened?.sourceEnd };
    return this.search(segmentId, { ...request, onPiece }).finally(this.endProgress);
  }

  private async search(
    segmentId: number,
    request: Omit<ReadBackRequest, 'segment' | 'settled' | 'signal'>,
  ): Promise<ReadBackResult | undefined> {
    const { remote, cursors, source } = this.context;
    const segment = this.context.remoteLayout()?.segments.get(segmentId);
    if (segment === undefined) return undefined;
    const { session } = this.owner.record;
    const sourceSegmentId = this.owner.identity.segmentId;
    const laterSession = () => this.context.laterSession(sourceSegmentId, session);
    const { settled } = this.owner.machine.report();
    const onRead = (entry: StoredEntry) => this.owner.checker.evidence.readBack(segmentId, entry);
    const onMissed = (rules: readonly DiscardRule[]) =>
      this.owner.possibleRepeats.missed(rules, this.owner.machine.report().unsettledSinceMs);
    const isFirst = this.isFirstIn(segmentId, request.checkpoint);
    const copiesBegin = (through: SourcePosition | 'end') => this.owner.first.copiesIn(segment, through, this.reader);
    const result = await readBackSegment(
      { source, remote, cursors, decoding: this.context.options, sourceSegmentId, session, laterSession },
      { ...request, segment, settled, signal: this.owner.ending, onRead, onMissed, ...(isFirst && { copiesBegin }) },
    );
    if ('failure' in result && result.session !== undefined) this.owner.onFenced(result.session);
    return result;
  }

  /** True if a first search would find no copy of an unsettled entry in a sealed remote segment. */
  private async hasNoFirstCopies({
    segmentId,
    checkpoint,
  }: Extract<SegmentEffect, { type: 'recover' }>): Promise<boolean> {
    const { first, machine } = this.owner;
    const segment = this.context.remoteLayout()?.segments.get(segmentId);
    if (segment === undefined || !this.isFirstIn(segmentId, checkpoint)) return false;
    if (first.isKnownCopyFree(segment)) return true;
    const lastPosition = await this.sourceEnd.next();
    if (hasReached(machine.report().settled, lastPosition)) return true;
    return (await first.copiesIn(segment, 'end', this.reader).finally(this.endProgress)) === 'nowhere';
  }

  /** Asks a sealed remote segment what it has. */
  async recover(effect: Extract<SegmentEffect, { type: 'recover' }>): Promise<Recovery> {
    const { remote } = this.context;
    const { segmentId } = effect;
    try {
      if (remote.supports.dedup === 'window') {
        const known = await this.underPresentName(segmentId);
        const older = await this.underFirstName(segmentId);
        await this.sealedCheck.next();
        if (known.type === 'known') return { type: 'watermark', watermark: later(known.watermark, older.watermark) };
        return known.type === 'pruned' ? known : { type: 'failed', reason: `${known.type}: ${known.reason}` };
      }
      // The segment was sealed before its lane could open. It has no copies, and the keeper of the pin finds its end.
      const isUntouched = effect.knowsCopies && effect.checkpoint === undefined && !this.reached.has(segmentId);
      if (this.owner.mayRest && (isUntouched || (await this.hasNoFirstCopies(effect))))
        return { type: 'copies', copies: [], end: undefined, lastPosition: undefined };
      await this.sealedCheck.next();
      const chunks: FoundCopy[] = [];
      const found = await this.readBack(effect, undefined, chunks);
      if (found === undefined) return { type: 'pruned' };
      return 'failure' in found ? found.failure : { type: 'copies', copies: chunks, ...found };
    } catch (error) {
      return { type: 'failed', reason: messageOf(error) };
    }
  }
}
