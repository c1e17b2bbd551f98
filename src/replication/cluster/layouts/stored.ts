/** What a controller keeps in the store: the layout with its windows, and one record with its term and the requested merges. */
import { checkFunctions, checkInteger, checkVersion, IsthmusError, show } from '../../../modules/errors.js';
import { hasShape, type Layout } from '../../../modules/layout/index.js';
import { type ColdMarks, checkMarks, equalMarks, NO_MARKS } from '../../../modules/merge-rule/internal.js';
import { type DedupSnapshot, inheritedWindows, type StoredWindow } from '../../send-queue/index.js';
import { inheritStocks } from '../origins/index.js';
import { readFacts, readKeys, readRecord, windowKey, windowPrefix } from '../records.js';
import type { TopicReads, TopicWrites } from '../store.js';
import { isSameLayout } from './decisions.js';

const KEY = 'convergence';
const VERSION = 1;

export interface Stored {
  readonly generation: number;
  readonly layout: Layout;
  /** The term of the last controller, or 0. */
  readonly term: number;
  readonly coldMarks: ColdMarks;
}

/** Returns undefined for a topic that does not exist, has no stored layout, or has fixed partitions. */
export async function readStored(topic: TopicReads<unknown>): Promise<Stored | undefined> {
  const { generation, layout } = await readFacts(topic);
  if (layout === undefined || !hasShape(layout)) return undefined;
  const record: Partial<Stored & { version: number }> | undefined = await readRecord(topic, KEY);
  if (record === undefined) return { generation, layout, term: 0, coldMarks: NO_MARKS };
  const what = `the record ${show(KEY)}`;
  checkVersion(what, record.version, VERSION);
  const term = checkInteger(`${what}: term`, record.term, 0, undefined, 'invalidState');
  // A host may have left the record of a deleted topic.
  const coldMarks = record.generation === generation ? (record.coldMarks as ColdMarks) : NO_MARKS;
  checkMarks(coldMarks, `${what}: `);
  return { generation, layout, term, coldMarks };
}

/** Like `readStored`, but says why the layout cannot change. */
export async function readChangeable(topic: TopicWrites<unknown>): Promise<Stored | 'missing' | 'fixed'> {
  const stored = await readStored(topic);
  if (stored === undefined) return (await readFacts(topic)).exists ? 'fixed' : 'missing';
  return topic.saveLayout === undefined ? 'fixed' : stored;
}

export function putRecord(topic: TopicWrites<unknown>, { generation, term, coldMarks }: Stored): Promise<unknown> {
  checkFunctions('the topic of the store', topic, 'put');
  return topic.put(KEY, JSON.stringify({ version: VERSION, generation, term, coldMarks }));
}

/** Thrown if the store no longer has the layout on which a decision rests. Nothing has been written. */
export class Conflict extends IsthmusError {
  constructor() {
    super('invalidOperation', 'the layout has changed meanwhile: read it, and ask again');
  }
}

/** Stores new layouts and cold marks in the transaction of `topic`. */
export async function saveChange(
  topic: TopicWrites<unknown>,
  known: Omit<Stored, 'term'>,
  layouts: readonly Layout[],
  coldMarks: ColdMarks,
  keepsTags: boolean,
): Promise<void> {
  const stored = await readStored(topic);
  if (stored?.generation !== known.generation || !isSameLayout(stored.layout, known.layout)) throw new Conflict();
  let before = stored.layout;
  for (const after of layouts) {
    await saveLayout(topic, after);
    await inheritWindows(topic, before, after);
    if (keepsTags) await inheritStocks(topic, before, after);
    before = after;
  }
  if (!equalMarks(coldMarks, known.coldMarks)) await putRecord(topic, { ...stored, coldMarks });
}

export function saveLayout(topic: TopicWrites<unknown>, layout: Layout): Promise<unknown> {
  if (topic.saveLayout !== undefined) return topic.saveLayout(layout);
  throw new IsthmusError('invalidOperation', 'the store has no saveLayout, so it cannot change a layout');
}

/** A new segment must recognise the copies that its parents have stored. */
async function inheritWindows(topic: TopicWrites<unknown>, before: Layout, after: Layout): Promise<void> {
  const windows: StoredWindow[] = [];
  for (const { segmentId } of before.active) {
    if (after.segments.get(segmentId)?.state !== 'sealed') continue;
    const prefix = windowPrefix(segmentId);
    for (const key of await readKeys(topic, prefix)) {
      const snapshot = (await readRecord(topic, key)) as DedupSnapshot;
      windows.push({ segmentId, producer: key.slice(prefix.length), snapshot });
    }
  }
  for (const { segmentId, producer, snapshot } of inheritedWindows(before, after, windows)) {
    await topic.put(windowKey(segmentId, producer), JSON.stringify(snapshot));
  }
}
