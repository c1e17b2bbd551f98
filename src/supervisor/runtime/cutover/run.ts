/** The state that the steps of one cut-over share. */

import { IsthmusError } from '../../../modules/errors.js';
import { describeDifferences, isInDoubt } from '../../core/comparison/index.js';
import { type InventoryItem, whyStopped } from '../../core/inventory/index.js';
import type { Clock, CursorRecord, CutoverPorts, MovedSubscription, VerifyMarks } from '../../ports/index.js';
import type { MovePositions, TopicPositions } from '../../ports/private/index.js';
import { type Bookmark, checkStepBack, whyOutdated, withWitnesses } from '../audit/bookmark.js';
import { ProgressStore } from '../audit/progress-store.js';
import type { TopicReader } from '../audit/reader.js';
import { type Start, verifyAfter } from '../audit/verify.js';
import { CountedCursors } from './counted-cursors.js';
import { NO_POSITIONS, PREPARATION, type PreparedPositions } from './preparation.js';
import type { CutoverOptions } from './types.js';

/** Another process takes a move over within this time. If it copies nothing for longer, it needs an operator. */
export const MAX_STALL_MS = 120_000;
/** How long consumers may need to reconnect after an unload, if the command has seen them and if it has not. */
const RETURN_MS = { seen: 10_000, unseen: 3_000 };

export type MoveCursors = Pick<MovePositions, 'create'> &
  Record<'source' | 'destination', TopicPositions | CountedCursors>;

export class CutoverRun {
  /** The number of messages that were compared so far. */
  compared = 0;
  readonly overridden: string[] = [];
  leftBehind: readonly InventoryItem[] | undefined;
  positions = NO_POSITIONS;
  /** Since when the stop waits for copies; undefined if it does not. */
  waitsSinceMs: number | undefined;
  /** Undefined without the port `positions`. */
  readonly cursors: MoveCursors | undefined;
  /** The end of the preparation's comparison. */
  private bookmark: Bookmark | undefined;
  private isStorable = true;
  private step = '';
  private readonly retried = new Set<string>();
  /** By subscription: until when its consumers may be reconnecting. Infinite while they are connected. */
  private readonly returnsUntilMs = new Map<string, number>();

  constructor(
    readonly ports: CutoverPorts,
    readonly options: CutoverOptions & {
      readonly toNames?: readonly string[] | undefined;
      readonly clock: Clock;
      readonly signal: AbortSignal;
      /** How long the stop waits for copies, in milliseconds. */
      readonly copiesMs?: number;
    },
  ) {
    const { positions } = ports;
    const on = (topic: MovePositions['source'], side: 'source' | 'destination') =>
      'cursors' in topic ? topic : new CountedCursors(topic, side, options.signal);
    this.cursors = positions && {
      create: positions.create,
      source: on(positions.source, 'source'),
      destination: on(positions.destination, 'destination'),
    };
  }

  readonly report = (step: string): void => {
    if (step !== this.step) this.options.onStep?.(step);
    this.step = step;
  };

  /** Reports each reason for another attempt once. */
  readonly retrying = (reason: string): void => {
    if (!this.retried.has(reason)) this.report(reason);
    this.retried.add(reason);
  };

  async subscriptions(): Promise<readonly MovedSubscription[]> {
    const all = await this.ports.subscriptions();
    const nowMs = this.options.clock.now();
    for (const { name, consumers } of all) {
      const beforeMs = this.returnsUntilMs.get(name) ?? nowMs + RETURN_MS.unseen;
      this.returnsUntilMs.set(
        name,
        consumers > 0 ? Number.POSITIVE_INFINITY : Math.min(beforeMs, nowMs + RETURN_MS.seen),
      );
    }
    return all;
  }

  /** True if `subscriptions` has not shown a subscription without consumers for as long as a reconnection can take. */
  isLatelyLeft(name: string): boolean {
    return this.options.clock.now() < (this.returnsUntilMs.get(name) ?? 0);
  }

  /** Throws, unless the cut-over is forced. */
  object(reason: string): void {
    if (this.options.isForced !== true)
      throw new IsthmusError('invalidOperation', `${reason}. To go on anyway, force the cut-over`);
    if (!this.overridden.includes(reason)) this.overridden.push(reason);
  }

  /** Throws if something is left behind that can lose a message. Only accepting it by its kind overrides that. */
  async checkInventory(): Promise<void> {
    this.leftBehind = await this.ports.leftBehind?.({ carries: this.options.isDryRun !== true });
    const objection = this.ports.objection?.();
    if (objection !== undefined) this.object(objection);
    const reason = whyStopped(this.leftBehind ?? []);
    if (reason !== undefined) throw new IsthmusError('invalidOperation', reason);
  }

  /** The first comparison. It continues a stored one, or else after the marks of an interrupted fence. */
  async prepare(after?: VerifyMarks): Promise<VerifyMarks> {
    const { ports, options } = this;
    const stored = await this.store.load(({ checkpoint: bookmark }) =>
      whyOutdated(ports.compared, bookmark, { ...options, needsCopies: true }),
    );
    if (typeof stored === 'object') this.positions = stored.positions;
    const start = stored === 'outdated' ? undefined : (stored?.checkpoint ?? (after && { marks: after }));
    const keep = async (bookmark: Bookmark) => {
      this.bookmark = bookmark;
      // Bare marks have no witnesses, so a later run could not check them.
      this.isStorable &&= stored !== undefined || after === undefined;
      await this.save();
    };
    const { bookmark } = await this.compare(start, options.isDryRun ? 0 : Number.POSITIVE_INFINITY, keep);
    await keep(bookmark);
    return bookmark.marks;
  }

  /** Compares the messages after the marks with their copies. Waits at most `patienceMs` for a move that makes progress. */
  async verify(after: VerifyMarks | undefined, patienceMs: number): Promise<{ marks: VerifyMarks; compared: number }> {
    const start = after && { marks: after, ...(this.bookmark && { stepBackMs: this.bookmark.stepBackMs }) };
    const { bookmark, compared } = await this.compare(start, patienceMs);
    return { marks: bookmark.marks, compared };
  }

  checkStepBack(cursors: ReadonlyMap<number, CursorRecord>): void {
    checkStepBack(this.bookmark, cursors);
  }

  /** `reader` has read the destination for these positions. */
  setPositions(positions: PreparedPositions, reader: TopicReader): void {
    this.positions = positions;
    this.bookmark &&= { ...this.bookmark, destination: withWitnesses(this.bookmark.destination, reader) };
  }

  /** Throws, unless the cut-over is forced. */
  dropPositions(reason: string): void {
    this.object(reason);
    this.positions = NO_POSITIONS;
  }

  /** Stores nothing after an objection was overridden, because a later run has to raise it again. */
  async save(): Promise<void> {
    const { bookmark, positions } = this;
    if (bookmark === undefined || !this.isStorable || this.options.isDryRun || this.overridden.length > 0) return;
    await this.store.save({ checkpoint: bookmark, positions });
  }

  private get store() {
    return new ProgressStore(this.ports.preparation, PREPARATION, this.report);
  }

  private async compare(
    start: Start | undefined,
    patienceMs: number,
    onBookmark?: (bookmark: Bookmark) => Promise<void>,
  ) {
    const { clock, signal, codecs, isDryRun, sliceEntries } = this.options;
    // Only the preparation knows how much was read before it.
    const onProgress = onBookmark && ((text: string) => this.report(`comparing: ${text}`));
    const options = { clock, signal, codecs, patienceMs, sliceEntries, onProgress, maxStallMs: MAX_STALL_MS };
    const { toNames } = this.options;
    const { result, bookmark } = await verifyAfter(
      toNames === undefined ? this.ports.compared : { ...this.ports.compared, toNames },
      { ...options, ttlMs: 0, senders: [], onEvent: () => undefined },
      start,
      onBookmark && { onBookmark },
    );
    const { compared, doubt, notCompared } = result;
    const pending = notCompared.find(({ reason }) => reason === 'pending');
    if (pending !== undefined && isDryRun !== true) {
      throw new IsthmusError(
        'invalidOperation',
        `the move has not copied ${pending.messages} messages in time; its status says why`,
      );
    }
    const objections = [
      ...describeDifferences(result),
      ...notCompared
        .filter((one) => one !== pending && isInDoubt(one, []))
        .map(({ messages, reason }) => `${messages} messages not compared (${reason})`),
      ...(doubt === undefined ? [] : [doubt]),
    ];
    if (objections.length > 0)
      this.object(`the destination is not known to equal the source: ${objections.join(', ')}`);
    this.compared += compared;
    // Single chunks cannot be compared, but they show that the source is not quiet.
    const chunks = notCompared.find(({ reason }) => reason === 'incomplete')?.messages ?? 0;
    return { bookmark, compared: compared + chunks };
  }
}
