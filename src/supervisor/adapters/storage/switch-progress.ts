/**
 * What a switch has acknowledged after the position of a subscription: single entries, and single messages of a batch. Consumers
 * leave those out. Losing this record causes repeats, and no loss.
 */

import { countMessages, type Message } from '../../../modules/entry/index.js';
import { isUnacknowledged, SegmentProgress } from '../../core/subscriptions/index.js';
import type { StoredEntry } from '../../ports/index.js';
import { aheadKey, type Key, type SubscriptionRecord } from './format.js';
import type { Records, RecordValues } from './records.js';

/** A run of wholly acknowledged entries, or one batch with the hexadecimal bitmap of its unacknowledged messages. */
type Acknowledged = readonly [first: number, count: number] | readonly [index: number, words: readonly string[]];

interface AheadRecord {
  readonly generation: number;
  /** By segment id, in ascending order of the entries. */
  readonly segments: Readonly<Record<number, readonly Acknowledged[]>>;
  /** The positions that the last switch has written. If the subscription has others, a consumer has acknowledged since. */
  readonly next: SubscriptionRecord['next'];
}

export const aheadKeyOf = (subscription: string): Key<AheadRecord> => aheadKey(subscription);

/** The acknowledgements of a subscription in all segments. `values` needs its record, and that of `aheadKeyOf`. */
export class SubscriptionProgress {
  private readonly segments = new Map<number, SegmentProgress>();

  constructor(
    private readonly key: Key<SubscriptionRecord>,
    private readonly values: RecordValues,
  ) {}

  static async load(records: Records, key: Key<SubscriptionRecord>): Promise<SubscriptionProgress> {
    return new SubscriptionProgress(key, await records.read([key, aheadKeyOf(key)]));
  }

  /** Parses a segment at its first use. */
  of(segmentId: number): SegmentProgress {
    const known = this.segments.get(segmentId);
    if (known !== undefined) return known;
    const [subscription, ahead] = [this.values.get(this.key), this.values.get(aheadKeyOf(this.key))];
    const stored = ahead?.generation === subscription?.generation ? ahead?.segments[segmentId] : undefined;
    const progress = new SegmentProgress(0, ackSetsOf(stored ?? []));
    progress.moveTo(subscription?.next[segmentId] ?? 0);
    this.segments.set(segmentId, progress);
    return progress;
  }

  /** The number of wholly acknowledged entries after the position. */
  wholeAhead(segmentId: number): number {
    return wholeFrom(this.of(segmentId).ackSets, 0);
  }

  /** Both records for the given segments. */
  format(generation: number, segmentIds: readonly number[]): readonly [SubscriptionRecord, AheadRecord] {
    return formatProgress(
      generation,
      segmentIds.map((segmentId) => [segmentId, this.of(segmentId)]),
    );
  }
}

export function formatProgress(
  generation: number,
  all: readonly (readonly [segmentId: number, SegmentProgress])[],
): readonly [SubscriptionRecord, AheadRecord] {
  const next = Object.fromEntries(all.flatMap(([id, { place }]) => (place > 0 ? [[id, place]] : [])));
  const segments = Object.fromEntries(all.flatMap(([id, one]) => (one.ackSets.size > 0 ? [[id, runsOf(one)]] : [])));
  return [
    { generation, next },
    { generation, segments, next },
  ];
}

const wordOf = (text: string): bigint => BigInt.asIntN(64, BigInt(`0x${text}`));
const isWhole = (ackSet: readonly bigint[]): boolean => ackSet.every((word) => word === 0n);

function wholeFrom(ackSets: ReadonlyMap<number, readonly bigint[]>, next: number): number {
  return [...ackSets].filter(([index, ackSet]) => index >= next && isWhole(ackSet)).length;
}

function ackSetsOf(runs: readonly Acknowledged[]): Map<number, readonly bigint[]> {
  const ackSets = new Map<number, readonly bigint[]>();
  for (const [first, rest] of runs) {
    if (typeof rest === 'number') for (let i = 0; i < rest; i++) ackSets.set(first + i, []);
    else ackSets.set(first, rest.map(wordOf));
  }
  return ackSets;
}

function runsOf({ ackSets }: SegmentProgress): readonly Acknowledged[] {
  const runs: Acknowledged[] = [];
  for (const [index, ackSet] of [...ackSets].sort(([a], [b]) => a - b)) {
    const [first, count] = runs.at(-1) ?? [];
    if (!isWhole(ackSet)) runs.push([index, ackSet.map((word) => BigInt.asUintN(64, word).toString(16))]);
    else if (typeof count === 'number' && first === index - count) runs[runs.length - 1] = [first, count + 1];
    else runs.push([index, 1]);
  }
  return runs;
}

/** What one consumer leaves out. It follows the record, so a consumer that was opened before a switch can be used after it. */
export class SwitchedMessages {
  readonly key: Key<AheadRecord>;
  private text: string | undefined;
  private segments = new Map<number, ReadonlyMap<number, readonly bigint[]>>();

  constructor(subscription: string) {
    this.key = aheadKeyOf(subscription);
  }

  /** If the record has changed, calls `skipTo` with the first entry of each segment that the switch has not acknowledged. */
  follow(values: RecordValues, generation: number, skipTo: (segmentId: number, next: number) => void): void {
    if (values.text(this.key) === this.text) return;
    const record = values.get(this.key);
    // An earlier release leaves this record when it deletes the topic.
    const { segments = {}, next = {} } = record?.generation === generation ? record : {};
    this.text = values.text(this.key);
    this.segments = new Map(Object.entries(segments).map(([id, runs]) => [Number(id), ackSetsOf(runs)]));
    for (const [id, index] of Object.entries(next)) skipTo(Number(id), index);
  }

  /** Returns the messages of an entry that the switch has not acknowledged. */
  remaining(segmentId: number, { position, bytes }: StoredEntry, read: () => readonly Message[]): readonly Message[] {
    const ackSet = this.segments.get(segmentId)?.get(Number(position.entryId));
    if (ackSet === undefined) return read();
    if (isWhole(ackSet)) return [];
    const messages = read();
    // Compacted messages are not among those that were read, so the bitmap would name the wrong ones.
    if (messages.length !== countMessages(bytes)) return messages;
    return messages.filter((_, index) => isUnacknowledged(ackSet, index));
  }

  /** The number of wholly acknowledged entries from the index `next` on. */
  count(segmentId: number, next: number): number {
    return wholeFrom(this.segments.get(segmentId) ?? new Map(), next);
  }
}
