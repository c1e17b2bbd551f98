/** Waits until the peers have one write. */
import { formatSourcePosition, isAfter, isSameEntry, type SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError, show } from '../../../modules/errors.js';
import type { MessageHashes } from '../../send-queue/index.js';
import {
  copyToExplain,
  isAfterCopies,
  mayBeDropped,
  reasonNotCopied,
  type SegmentRecord,
} from '../../send-queue/internal.js';
import type { WaitOptions } from '../replication.js';
import type { TopicId, TopicReads } from '../store.js';
import type { Catalog } from './catalog.js';
import type { Context } from './context.js';
import { departureOf, UNLISTED } from './departure.js';
import type { Errand } from './errand.js';
import type { Span } from './lag.js';
import { hasBatch } from './looks.js';
import type { Pair } from './pair.js';
import { findLost, type Receipt, receiptOf, untilSearched } from './receipts.js';
import { loadProgress } from './stored-progress.js';
import type { Topic } from './topic.js';

const DELETED = 'its topic has been deleted';
const GONE = 'the store does not have it';
const NO_SEGMENT = 'the layout does not have its segment';
const FREED =
  'its position has been used before, by this store before a restore or by a second store with this name, so the peer can lack it';

export interface CheckedWrite {
  readonly topic: TopicId;
  readonly segmentId: number;
  readonly position: SourcePosition;
  readonly life: string | undefined;
}

export class WriteWait<Data, Message extends MessageHashes> {
  constructor(
    private readonly context: Context<Data, Message>,
    private readonly catalog: Catalog<Data, Message>,
    private readonly errand: Errand,
    private readonly write: CheckedWrite,
  ) {}

  /** It also resolves if a pair has been closed, so its caller must compare the peers and their topics afterwards. */
  async run(options: WaitOptions): Promise<void> {
    const { errand } = this;
    const topic = await this.#findTopic();
    if (topic === undefined || topic.isGone) return this.#afterDeparture(options);
    const goals = topic.pairsFor(options.peer).map((pair) => ({ pair, span: this.#spanFor(pair) }));
    const records: SegmentRecord[] = [];
    const receipts: Receipt<Data, Message>[] = [];
    for (const { pair, span } of goals) {
      await this.#untilPassed(pair, span);
      if (topic.isGone) return this.#afterDeparture(options);
      if (pair.isClosed) return;
      // A new loop begins at the stored cursor, which can be before a write that the last loop has confirmed.
      if (this.#isAhead(pair) && (await this.#hasBatch(this.write.position, this.write.life))) return this.run(options);
      const record = this.#confirmingRecordOf(pair);
      records.push(record);
      // A loop takes a drained segment from its stored progress, so that confirmation too can be from before the call.
      if (span === undefined || record.state === 'drained') receipts.push(receiptOf(pair));
      if (this.catalog.isOfOtherNode(topic.id.name)) await this.#checkNotExcludedByOwner(pair, record);
    }
    // These reads come before the checks, which can outlast the retention.
    const reason = await this.#findDoubt(records);
    if (reason !== undefined) {
      // The reads can be the first sign of a new life, which a new loop must compare.
      await this.#refresh();
      if (topic.isGone || records.some(({ storeLife }) => storeLife !== topic.life)) return this.run(options);
      throw this.#error(reason);
    }
    for (const receipt of receipts) {
      const lost = await findLost(errand, [receipt]);
      if (lost.length > 0 || topic.isGone) return this.run(options);
      // Before that check, a loop can have given the write up as lost, and sent later batches.
      const record = receipt.pair.recordOf(this.write.segmentId);
      if (record !== undefined) this.#checkNotExcluded(receipt.pair, record);
    }
  }

  /** Wakes the pair unless it has passed the write. The span is confirmed without the write only if the store lacks that write. */
  #spanFor(pair: Pair<Data, Message>): Span | undefined {
    return this.#hasPassed(pair) ? undefined : pair.wake(this.write.segmentId);
  }

  #hasPassed(pair: Pair<Data, Message>): boolean {
    return !isAfter(this.write.position, pair.trustedRecordOf(this.write.segmentId)?.confirmed);
  }

  #isAhead(pair: Pair<Data, Message>): boolean {
    const record = pair.recordOf(this.write.segmentId);
    return record !== undefined && isAfter(this.write.position, record.progress.cursor);
  }

  async #untilPassed(pair: Pair<Data, Message>, span: Span | undefined): Promise<void> {
    const hasFoundNothing = () => span?.isConfirmed === true && pair.lag === undefined && pair.doubt === undefined;
    const hasEnded = () => pair.isClosed || this.#hasPassed(pair) || hasFoundNothing();
    // During the searches, a healing can move the cursor back.
    do {
      await this.errand.watch(pair, hasEnded);
      await untilSearched(this.errand, pair, this.write.segmentId);
    } while (!hasEnded());
  }

  /** Throws if the record shows that the peer lacks the write, or can lack it. */
  #confirmingRecordOf(pair: Pair<Data, Message>): SegmentRecord {
    const { segmentId, position } = this.write;
    const record = pair.recordOf(segmentId);
    if (record === undefined) throw this.#error(NO_SEGMENT);
    this.#checkNotExcluded(pair, record);
    if (isAfter(position, record.progress.cursor)) throw this.#error(GONE);
    if (mayBeDropped(record, position)) throw this.#error(FREED);
    return record;
  }

  #checkNotExcluded({ sender }: Pair<Data, Message>, { progress }: Pick<SegmentRecord, 'progress'>): void {
    const reason = reasonNotCopied(progress, this.write.position);
    if (reason !== undefined) throw this.#error(`for ${show(sender.name)}, ${reason}`);
  }

  /** The later batches of the owner move this cursor past a skipped write too. The owner stores the skip before it sends them. */
  async #checkNotExcludedByOwner(pair: Pair<Data, Message>, { segment }: SegmentRecord): Promise<void> {
    const progress = await this.#read('get', (reads) => loadProgress(reads, pair.progressOwner, segment));
    if (progress !== undefined) this.#checkNotExcluded(pair, { progress });
  }

  /**
   * The cursor also passes a batch that a failover has removed, or whose loss was not stored. Later, both look like a batch that was deleted
   * after its copy. And after a restore that no loop has noticed, the cursor is beyond new batches.
   */
  async #findDoubt(records: readonly SegmentRecord[]): Promise<string | undefined> {
    const { position, life } = this.write;
    const unproven = records.filter((record) => !this.#isLastCopyIn(record));
    if (unproven.length > 0 && !(await this.#hasBatch(position, life))) return GONE;
    for (const record of unproven) {
      if (isAfterCopies(record, position)) return FREED;
      const lastCopy = copyToExplain(record);
      if (lastCopy !== undefined && !(await this.#hasBatch(lastCopy))) return FREED;
    }
    return undefined;
  }

  #isLastCopyIn({ progress }: SegmentRecord): boolean {
    const { position, life = progress.life } = this.write;
    return life === progress.life && progress.evidence.some(({ upTo }) => isSameEntry(upTo, position));
  }

  #hasBatch(position: SourcePosition, life?: string): Promise<boolean> {
    return this.#read('read', (reads) => hasBatch(reads, this.write.segmentId, position, life));
  }

  #refresh(): Promise<Topic<Data, Message> | undefined> {
    return this.#read('facts', (reads) => this.catalog.refresh(this.write.topic.name, reads));
  }

  #read<Value>(what: string, work: (reads: TopicReads<Data>) => Promise<Value>): Promise<Value> {
    const { name } = this.write.topic;
    return this.errand.insist(what, () => this.context.access.read(name, 'urgent', work), { topic: name });
  }

  async #findTopic(): Promise<Topic<Data, Message> | undefined> {
    const { catalog, errand, write } = this;
    const { name, generation } = write.topic;
    const known = catalog.get(name);
    const hasSegment = ({ fullLayout }: Topic<Data, Message>) => fullLayout.segments.has(write.segmentId);
    // The write can be the first sign of a new life, in which the confirmed positions mean nothing.
    if (known?.id.generation === generation && known.life === write.life && hasSegment(known)) return known;
    if (!catalog.names.has(name)) await errand.follow(catalog.listNow());
    const topic = await this.#refresh();
    if (topic === undefined) return undefined;
    if (topic.id.generation !== generation) throw this.#error(DELETED);
    if (!hasSegment(topic)) throw this.#error(NO_SEGMENT);
    return topic;
  }

  async #afterDeparture(options: WaitOptions): Promise<void> {
    const departure = await departureOf(this.errand, this.context, this.catalog, this.write.topic.name);
    if (departure !== 'listed') throw this.#error(departure === 'unlisted' ? UNLISTED : DELETED);
    return this.run(options);
  }

  #error(reason: string): IsthmusError {
    const { topic, segmentId, position } = this.write;
    const batch = `the batch ${formatSourcePosition(position)} in segment ${segmentId} of the topic ${show(topic.name)}`;
    return new IsthmusError('invalidOperation', `${batch} is not known to be copied: ${reason}`);
  }
}
