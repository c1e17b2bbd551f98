/**
 * Repairs one partition. The order of the steps keeps any message from being stored twice:
 * 1. Wait until Pulsar's replicator has no send left from before the comparison.
 * 2. Open the producer, which locks other repairs out, and store a barrier.
 * 3. Read what the destination has stored between the comparison and the barrier.
 * 4. Send what is still missing. After a failed send, continue with step 2.
 */
import { CopyReader } from '../../core/comparison/index.js';
import { type Codecs, hasReached, later, positionBefore, type SegmentPlace } from '../../core/entry/index.js';
import { messageOf } from '../../core/errors.js';
import type { Segment } from '../../core/layout/index.js';
import { rangeAt } from '../../core/subscriptions/index.js';
import { getOrCreate, RETRY, retry } from '../../platform/index.js';
import type { SchemaTranslation, SendResult } from '../../ports/index.js';
import type { ReaderOptions, TopicReader } from '../../runtime/audit/index.js';
import { type DifferingEntry, timeOfDay } from '../../runtime/audit/index.js';
import {
  MissingEntries,
  type Original,
  type RepairFacts,
  whyHarmful,
  whyNoRoom,
  whyStillExpected,
} from '../decide/index.js';
import type { ClassicRepairPorts } from '../ports/index.js';
import type { AuditedGaps } from './audited-gaps.js';
import { RepairSender } from './sender.js';

/** Numbers of messages. */
export interface RepairCounts {
  sent: number;
  /** Stored by the replicator or another repair since the comparison. */
  arrived: number;
  /** By reason. */
  readonly refused: Map<string, number>;
  /** By subscription: the sent messages that it has acknowledged on the source. */
  readonly acknowledged: Map<string, number>;
}

export interface RepairContext extends ReaderOptions {
  readonly from: string;
  readonly ports: ClassicRepairPorts;
  readonly audit: AuditedGaps | undefined;
  readonly codecs: Codecs;
  readonly isDryRun: boolean;
  readonly counts: RepairCounts;
}

/** The sends that may be unanswered. */
const WINDOW = { sends: 500, bytes: 4 * 2 ** 20 };
const MAX_ATTEMPTS = 10;

export function addTo(counts: Map<string, number>, key: string, messages: number): void {
  if (messages > 0) counts.set(key, (counts.get(key) ?? 0) + messages);
}

export class PartitionRepair {
  readonly missing = new MissingEntries();
  hasRefused = false;
  isTtlUnknown = false;
  private readonly segment: Segment;
  private readonly readers: Readonly<Record<'source' | 'destination', TopicReader>>;
  private readonly sourceAfter: SegmentPlace;
  /** The destination has no copy of a missing entry up to this place. */
  private checked: SegmentPlace;
  private readonly schemas = new Map<string, Promise<SchemaTranslation>>();

  /** Takes the first missing entry, and where the destination ended before the comparison. */
  constructor(
    private readonly context: RepairContext,
    { segment, stored, compare, destination }: DifferingEntry,
    private readonly start: SegmentPlace,
  ) {
    this.segment = segment;
    this.readers = compare.readers;
    this.sourceAfter = compare.comparison.placeBeforeMessages(segment.segmentId, stored.position);
    this.checked = later(start, destination.ends.get(segment.segmentId));
  }

  /** Counts each missing message once. Never rejects. */
  async run(comparedAtMs: number): Promise<void> {
    const reason = await this.repair(comparedAtMs).catch(messageOf);
    this.refuse(reason ?? 'the source has deleted them meanwhile', this.missing.messages);
  }

  /** Returns why it has stopped early. */
  private async repair(comparedAtMs: number): Promise<string | undefined> {
    const { ports, clock, signal, isDryRun } = this.context;
    const askReplicator = async () => {
      const waitedMs = clock.now() - comparedAtMs;
      return whyStillExpected(await ports.replicator(this.segment), waitedMs);
    };
    const expected = await retry(askReplicator, RETRY.moment, {
      clock,
      signal,
      isFailure: (reason) => reason !== undefined,
    });
    if (expected !== undefined) return expected;
    const facts = await ports.facts(this.segment);
    this.isTtlUnknown = facts.ttlMs === undefined;
    const noRoom = whyNoRoom(facts, this.missing.bytes);
    if (noRoom !== undefined) return noRoom;
    // A partition in which everything is refused gets no barrier either.
    let hasWork = false;
    await this.eachHarmless(facts, (originals) => {
      if (isDryRun) this.countSent(originals, facts);
      else hasWork = true;
      return isDryRun;
    });
    if (!hasWork) return undefined;
    for (let attempt = 1; ; attempt++) {
      const sender = await RepairSender.open(ports, this.segment, this.context);
      try {
        await this.readNewCopies(sender, attempt === 1 ? undefined : facts);
        const failure = await this.sendAll(sender, facts);
        if (failure === undefined) return undefined;
        if (attempt === MAX_ATTEMPTS) return `the repair has stopped after ${attempt} failed sends: ${failure}`;
      } finally {
        await sender.close();
      }
    }
  }

  /** With `ownAttempt`, the copies count as sent, because they come from sends that got no receipt. */
  private async readNewCopies({ barrier }: RepairSender, ownAttempt: RepairFacts | undefined): Promise<void> {
    const { from, audit, counts } = this.context;
    const { destination } = this.readers;
    const { segmentId } = this.segment;
    const segment = (await destination.layout()).segments.get(segmentId) ?? this.segment;
    if (ownAttempt === undefined && (await audit?.isOutdated(segmentId))) this.checked = this.start;
    const copies = new CopyReader(from);
    await destination.read(segment, this.checked, barrier, (stored) => {
      const found = copies.read(segment, stored).map(({ source, entry }) => ({ position: source, entry }));
      if (ownAttempt === undefined) counts.arrived += this.settle(found);
      else this.countSent(found, ownAttempt);
    });
    if (copies.hasLateChunks) throw new Error('another repair was sending during the comparison. Repeat the command');
    if (!hasReached(this.checked, await destination.deletedUpTo(segment)))
      throw new Error(
        'the destination has deleted entries during the repair, which can have been their copies. Repeat the command',
      );
    this.checked = barrier;
    await audit?.begin(segmentId, positionBefore(barrier));
  }

  /** Returns the reason of the first failed send. */
  private async sendAll(sender: RepairSender, facts: RepairFacts): Promise<string | undefined> {
    const sends: Promise<void>[] = [];
    let bytes = 0;
    let failure: string | undefined;
    const onResult = (originals: readonly Original[], failed: SendResult | undefined) => {
      if (failed === undefined) return this.countSent(originals, facts);
      const reason = 'reason' in failed ? failed.reason : failed.type;
      failure ??= reason;
      if (failed.type === 'rejected' || failed.type === 'tooLarge')
        this.refuse(`the destination refuses them: ${reason}`, this.settle(originals));
    };
    const sending = this.eachHarmless(facts, async (originals) => {
      const schema = await this.translate(originals[0]?.entry.metadata.schemaVersion);
      if (schema !== undefined && schema.type !== 'translated') {
        this.refuse(schema.reason, this.settle(originals));
        return true;
      }
      sends.push(sender.send(originals, this.context.from, schema?.version).then((one) => onResult(originals, one)));
      for (const { entry } of originals) bytes += entry.bytes.length;
      if (sends.length >= WINDOW.sends || bytes >= WINDOW.bytes) {
        await Promise.all(sends.splice(0));
        bytes = 0;
      }
      return failure === undefined;
    });
    await sending.finally(() => Promise.all(sends));
    return failure;
  }

  /** Reads the source, and visits what may be sent until `visit` returns false. Refuses the rest. */
  private async eachHarmless(
    facts: RepairFacts,
    visit: (originals: readonly Original[]) => boolean | Promise<boolean>,
  ): Promise<void> {
    const { segment, missing } = this;
    const { clock, codecs } = this.context;
    const { source } = this.readers;
    if (missing.messages === 0) return;
    missing.restart();
    await source.read(segment, this.sourceAfter, await source.end(segment), async (stored) => {
      const originals = missing.next(stored);
      const reason = originals[0] && whyHarmful(originals[0].entry, facts, timeOfDay(clock), codecs);
      if (reason !== undefined) this.refuse(reason, this.settle(originals));
      else if (originals.length > 0 && !(await visit(originals))) return false;
      return missing.needsMore(stored.position);
    });
  }

  private translate(version: Uint8Array | undefined): Promise<SchemaTranslation> | undefined {
    if (version === undefined || version.length === 0) return undefined;
    return getOrCreate(this.schemas, version.join(), () => this.context.ports.schemas.translate(version));
  }

  private countSent(originals: readonly Original[], { acknowledged }: RepairFacts): void {
    const { counts } = this.context;
    for (const original of originals) {
      const messages = this.missing.settle(original);
      counts.sent += messages;
      for (const [name, ranges] of acknowledged)
        if (rangeAt(ranges, original.position) !== undefined) addTo(counts.acknowledged, name, messages);
    }
  }

  private settle(originals: readonly Original[]): number {
    return originals.reduce((sum, original) => sum + this.missing.settle(original), 0);
  }

  private refuse(reason: string, messages: number): void {
    this.hasRefused ||= messages > 0;
    addTo(this.context.counts.refused, reason, messages);
  }
}
