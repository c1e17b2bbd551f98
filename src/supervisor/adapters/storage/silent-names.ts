/**
 * Deletes the fingerprints of the producer names that have stored nothing for a week. Their last numbers stay, and
 * so do the fingerprints of their first and last sends.
 *
 * A send stores no time. Instead, a search notes the time and the last number in the newest fingerprint record of each
 * name, and a later search finds that note unchanged. So it also finds the names of release 0.10.0.
 */
import { timeOfDay } from '../../../platform/index.js';
import {
  allFingerprintKeys,
  Fingerprints,
  fingerprintKeyOf,
  fingerprintKeys,
  isShrunk,
  shrunk,
  tailOf,
} from './fingerprints.js';
import type { LastSequences } from './format.js';
import type { Transaction } from './records.js';
import { lastSequences, Sequences } from './sequences.js';
import type { TopicStore } from './topic-store.js';

const DAY_MS = 24 * 60 * 60 * 1_000;
/** Longer than a weekend, so that a service that pauses and then reuses its numbers is still refused. */
const SILENCE_MS = 7 * DAY_MS;
/** A search reads all names that the topic has ever had, so the other calls of a day skip it. */
const SEARCH_INTERVAL_MS = DAY_MS;
const MOST_RECORDS_PER_STEP = 50;

export async function shrinkSilentNames(topic: TopicStore): Promise<void> {
  const { keys, records } = topic;
  const nowMs = timeOfDay(records.clock);
  const values = await records.read([keys.sequences, keys.namesSearchedAtMs]);
  // The first name of a topic is always in the shared record.
  if (values.text(keys.sequences) === undefined) return;
  const searchedAtMs = values.get(keys.namesSearchedAtMs) ?? Number.NEGATIVE_INFINITY;
  // A time far in the future is from a wrong clock, and must not stop the searches.
  if (Math.abs(nowMs - searchedAtMs) < SEARCH_INTERVAL_MS) return;
  for await (const names of lastSequences(records, keys)) await search(topic, names, nowMs);
  await records.update([keys.sequences, keys.namesSearchedAtMs], (transaction) => {
    // Leave no record of a topic that was deleted meanwhile.
    if (transaction.text(keys.sequences) !== undefined) transaction.put(keys.namesSearchedAtMs, nowMs);
  });
}

async function search(topic: TopicStore, names: LastSequences, nowMs: number): Promise<void> {
  const { keys, records } = topic;
  const newest = names.map(([producer, last]) => ({ producer, last, key: fingerprintKeyOf(keys, producer, last) }));
  const values = await records.read(newest.map(({ key }) => key));
  const unnoted: typeof newest = [];
  for (const name of newest) {
    const record = values.get(name.key);
    if (record === undefined || isShrunk(record)) continue;
    const { seen } = record;
    if (seen?.last !== name.last || seen.atMs > nowMs + SEARCH_INTERVAL_MS) unnoted.push(name);
    else if (nowMs - seen.atMs >= SILENCE_MS) await deleteFingerprints(topic, name.producer, name.last);
  }
  for (const some of inSteps(topic, unnoted)) {
    const locked = some.map(({ key }) => key);
    await records.update(locked, (transaction) => {
      for (const { key, last } of some) {
        const record = transaction.get(key);
        transaction.put(key, record && { ...record, seen: { last, atMs: nowMs } });
      }
    });
  }
}

/** Stops if the name stores another send meanwhile. */
async function deleteFingerprints(topic: TopicStore, producer: string, last: number): Promise<void> {
  const { keys, records } = topic;
  const sequences = new Sequences(keys, producer);
  const whileSilent = (locked: readonly string[], work: (transaction: Transaction, generation: number) => void) =>
    records.update([keys.topic, ...sequences.keys, ...locked], (transaction) => {
      const generation = transaction.get(keys.topic)?.generation;
      if (generation !== undefined && sequences.last(transaction, generation) === last) work(transaction, generation);
    });
  await whileSilent(fingerprintKeys(keys, producer, tailOf(last)), (transaction, generation) =>
    new Fingerprints(transaction, keys, producer, generation).keepTail(last),
  );
  const newest = fingerprintKeyOf(keys, producer, last);
  // The record with the note goes last, so that the next search continues after a crash.
  const all = [...allFingerprintKeys(keys, producer, last).filter((key) => key !== newest), newest];
  for (const some of inSteps(topic, all)) {
    await whileSilent(some, (transaction, generation) => {
      for (const key of some) transaction.put(key, shrunk(transaction.get(key), generation));
    });
  }
}

function* inSteps<Item>({ records }: TopicStore, items: readonly Item[]): Generator<Item[]> {
  const size = Math.min(MOST_RECORDS_PER_STEP, records.limits.write.maxEntries);
  for (let from = 0; from < items.length; from += size) yield items.slice(from, from + size);
}
