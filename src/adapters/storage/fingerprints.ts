/**
 * Remembers a hash of the last numbered sends of each producer name, to distinguish a retry from other messages under
 * a used number. The hashes are in a ring of small records, so that a send rewrites only one of them.
 */
import { createHash } from 'node:crypto';
import type { MessageFields } from '../../modules/entry/index.js';
import { getOrCreate } from '../../platform/index.js';
import type { FingerprintRecord, Key, LastSequences, TopicKeys } from './format.js';
import type { Records, Transaction } from './records.js';

/** These values and the hash are part of the stored format. The ring has room for the last 10,000 sends. */
const SENDS_PER_RECORD = 100;
const RECORDS = 101;
const FINGERPRINT_LENGTH = 8;
/**
 * The hashes of so many first sends stay for good, because a job that has lost its counter begins there. One would not be
 * enough, because each run may begin with the same header.
 */
const FIRST_SENDS = 10;

/**
 * Depends only on the payloads and the keys, with the flags that say how to read them. A correct retry can have another
 * event time, other properties such as a trace id, and another `sequenceId`.
 */
export function fingerprintOf(messages: readonly MessageFields[]): string {
  const hash = createHash('sha256');
  for (const { payload, orderingKey, partitionKey, partitionKeyB64, nullValue, nullPartitionKey } of messages) {
    const flags = [partitionKeyB64, nullValue, nullPartitionKey].map(Boolean);
    hash.update(JSON.stringify([payload.length, orderingKey?.length, partitionKey, flags])).update(payload);
    if (orderingKey !== undefined) hash.update(orderingKey);
  }
  return hash.digest('base64').slice(0, FINGERPRINT_LENGTH);
}

const blockOf = (sequence: number): number => Math.floor((sequence - 1) / SENDS_PER_RECORD);
const indexOf = (sequence: number): number => (sequence - 1) % SENDS_PER_RECORD;

/** The record that has the fingerprint of a send. */
export function fingerprintKeyOf(topic: TopicKeys, producer: string, sequence: number): Key<FingerprintRecord> {
  return topic.fingerprints(producer, blockOf(sequence) % RECORDS);
}

/** All records that a name can have, given its last sequence number. */
export function allFingerprintKeys(topic: TopicKeys, producer: string, last: number): Key<FingerprintRecord>[] {
  return Array.from({ length: Math.min(RECORDS, blockOf(last) + 1) }, (_, slot) => topic.fingerprints(producer, slot));
}

/** The records that a transaction must lock for these sequence numbers. */
export function fingerprintKeys(topic: TopicKeys, producer: string, sequences: readonly number[]): string[] {
  return Array.from(new Set(sequences.map(blockOf)), (block) => topic.fingerprints(producer, block % RECORDS));
}

/** The record that a silent name keeps in place of this one: only the hashes of its first sends, if the record has them. */
export function shrunk(
  record: FingerprintRecord | undefined,
  generation: number | undefined,
): FingerprintRecord | undefined {
  if (record === undefined || record.generation !== generation) return undefined;
  const sends = firstSendsIn(record);
  return sends && { generation: record.generation, contentBlock: 0, sends };
}

export function isShrunk({ contentBlock, sends, seen }: FingerprintRecord): boolean {
  return contentBlock === 0 && sends.length <= FIRST_SENDS && seen === undefined;
}

function firstSendsIn({ contentBlock, sends, first }: FingerprintRecord): FingerprintRecord['first'] {
  return contentBlock === 0 ? sends.slice(0, FIRST_SENDS) : first;
}

/** The fingerprints of one producer name within one transaction. */
export class Fingerprints {
  private readonly blocks = new Map<number, (string | null)[]>();
  private readonly changed = new Set<number>();

  constructor(
    private readonly transaction: Transaction,
    private readonly topic: TopicKeys,
    private readonly producer: string,
    private readonly generation: number,
  ) {}

  /** False also if an earlier release has stored the send, or if its hash is gone. Those of the first sends never go. */
  differs(sequence: number, fingerprint: string): boolean {
    const stored =
      this.sendsOf(blockOf(sequence))[indexOf(sequence)] ?? this.firstIn(blockOf(sequence))?.[sequence - 1];
    return (stored ?? fingerprint) !== fingerprint;
  }

  add(sequence: number, fingerprint: string): void {
    this.sendsOf(blockOf(sequence))[indexOf(sequence)] = fingerprint;
    this.changed.add(blockOf(sequence));
  }

  save(): void {
    const { transaction, generation } = this;
    for (const block of this.changed) {
      const first = block > 0 ? this.firstIn(block) : undefined;
      const sends = this.sendsOf(block);
      transaction.put(this.keyOf(block), { generation, contentBlock: block, sends, ...(first && { first }) });
    }
  }

  /** The hashes of the first sends, if the record of this block has them. */
  private firstIn(block: number): FingerprintRecord['first'] {
    return shrunk(this.transaction.get(this.keyOf(block)), this.generation)?.sends;
  }

  private sendsOf(block: number): (string | null)[] {
    return getOrCreate(this.blocks, block, () => {
      const stored = this.transaction.get(this.keyOf(block));
      return stored?.generation === this.generation && stored.contentBlock === block ? [...stored.sends] : [];
    });
  }

  private keyOf(block: number): Key<FingerprintRecord> {
    return this.topic.fingerprints(this.producer, block % RECORDS);
  }
}

/** Deletes the fingerprints of the producers of a deleted topic. A new topic of that name keeps its own. */
export async function clearFingerprints(
  records: Records,
  topic: TopicKeys,
  lastSequences: LastSequences,
): Promise<void> {
  const keys = lastSequences.flatMap(([producer, last]) => allFingerprintKeys(topic, producer, last));
  while (keys.length > 0) {
    const some = keys.splice(0, Math.min(50, records.limits.write.maxEntries));
    await records.update([topic.topic, ...some], (transaction) => {
      const generation = transaction.get(topic.topic)?.generation;
      for (const key of some) if (transaction.get(key)?.generation !== generation) transaction.put(key, undefined);
    });
  }
}
