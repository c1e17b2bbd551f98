/** Acceptance suite for `AuditedTopic`. */
import {
  type EntryBuffers,
  hasReached,
  parseEntry,
  positionBefore,
  type SourcePosition,
  writeEntry,
} from '../modules/entry/index.js';
import type { Segment } from '../modules/layout/index.js';
import type { AuditedTopic, StoredEntry } from '../supervisor/ports/index.js';
import {
  check,
  checkEqual,
  needed,
  type RegisterTest,
  type SuiteSetup,
  testsOf,
  type WithOptionalSplit,
} from './suite/index.js';

/** A fresh topic without entries, which deletes no entry by itself. Give it two active segments if your host can. */
export interface AuditedTopicSetup extends SuiteSetup {
  readonly topic: AuditedTopic;
  /** Stores entries at the end of a segment, in this order. */
  append(segment: Segment, entries: readonly EntryBuffers[]): Promise<void> | void;
  /** Splits an active segment into two new ones, which seals the old one. */
  split(segmentId: number): Promise<void> | void;
  /** Deletes the entries of a segment up to and including a position, if no subscription needs them. */
  readonly trim?: (segmentId: number, upTo: SourcePosition) => Promise<void> | void;
}

type Range = Parameters<AuditedTopic['read']>[1];

/** More entries than a page of most adapters has. */
const MANY = 1_200;

/**
 * Registers the tests of `AuditedTopic`. `setup` creates a fresh topic for each of them.
 *
 * @example
 * ```ts
 * testAuditedTopic(() => {
 *   const topic = newTopic();
 *   return {
 *     topic: topic.audited(),
 *     append: ({ segmentId }, entries) => entries.forEach((entry) => topic.append(segmentId, entry)),
 *   };
 * }, it);
 * ```
 */
export function testAuditedTopic(
  setup: () => Promise<WithOptionalSplit<AuditedTopicSetup>> | WithOptionalSplit<AuditedTopicSetup>,
  test: RegisterTest,
): void {
  const it = testsOf('AuditedTopic', setup, test);

  it('a read yields all entries of its segment once and in order, and a second read yields the same', async (made) => {
    const [segment, other] = await activeSegments(made.topic);
    await made.append(segment, entriesOf(0, MANY));
    if (other !== undefined) await made.append(other, entriesOf(MANY, 1));
    const entries = await readToEnd(made.topic, segment);
    const wrong = range(0, MANY + 1).find((i) => (entries[i] && numberOf(entries[i])) !== (i < MANY ? i : undefined));
    checkEqual(wrong, undefined, `a read of ${MANY} entries differs from the stored ones at this index`);
    const isAscending = entries.every(({ position }, i) => !hasReached(entries[i - 1]?.position, position));
    check(isAscending, 'the positions of a segment do not ascend');
    checkEqual((await readToEnd(made.topic, segment)).length, MANY, 'a second read yields another number of entries');
  });

  it('a read begins after the position `after`, and ends with the position `through`', async ({ topic, append }) => {
    const [segment] = await activeSegments(topic);
    await append(segment, entriesOf(0, 5));
    const all = await readToEnd(topic, segment);
    const [after, through] = [all[1]?.position, all[3]?.position];
    check(through !== undefined, 'a read leaves out entries');
    const part = await read(topic, segment, { after, through });
    checkEqual(part.map(numberOf), [2, 3], 'a read does not yield the entries after `after` and up to `through`');
  });

  it('a read after a position that is no entry, also in an earlier ledger, begins with the next entry', async (made) => {
    const [first, second] = await activeSegments(made.topic);
    const segment = second ?? first;
    await made.append(segment, entriesOf(0, 3));
    const all = await readToEnd(made.topic, segment);
    const through = all.at(-1)?.position;
    check(through !== undefined, 'a read leaves out entries');
    for (const [i, { position }] of all.entries()) {
      for (const start of i === 0 ? [{ ...position, entryId: 0n }, position] : [position]) {
        const rest = await read(made.topic, segment, { after: positionBefore(start), through });
        checkEqual(rest.map(numberOf), range(i, 3 - i), 'a read after a position that is no entry leaves out entries');
      }
    }
  });

  it('the end of a segment is after all its entries, and before each later one', async ({ topic, append }) => {
    const [segment] = await activeSegments(topic);
    let after = await topic.end(segment);
    for (const first of [0, 2]) {
      await append(segment, entriesOf(first, 2));
      const through = await topic.end(segment);
      check(through !== undefined, 'a segment with entries has no end');
      const added = await read(topic, segment, { after, through });
      checkEqual(added.map(numberOf), [first, first + 1], 'the entries between two ends are not those that were added');
      after = through;
    }
  });

  it('the layout shows a split at once, and a sealed segment is read to its last entry', async (made) => {
    const { topic } = made;
    const [segment] = await activeSegments(topic);
    await made.append(segment, entriesOf(0, 3));
    await needed(made.split, 'split')(segment.segmentId);
    const sealed = (await topic.layout()).segments.get(segment.segmentId);
    check(sealed?.state === 'sealed', 'the layout is from before a split');
    const entries = await read(topic, sealed, { after: undefined, through: 'end' });
    checkEqual(entries.map(numberOf), [0, 1, 2], 'a read through `end` does not yield all entries of a sealed segment');
  });

  it('a read keeps no entry from being deleted, and `deletedUpTo` covers the deleted ones', async (made) => {
    const { topic } = made;
    const [segment] = await activeSegments(topic);
    await made.append(segment, entriesOf(0, 4));
    const deleted = (await readToEnd(topic, segment))[1]?.position;
    check(deleted !== undefined, 'a read leaves out entries');
    await needed(made.trim, 'trim')(segment.segmentId, deleted);
    const left = await readToEnd(topic, segment);
    checkEqual(left.map(numberOf), [2, 3], 'after a trim, a read does not yield exactly the entries that are left');
    const upTo = await topic.deletedUpTo(segment);
    check(hasReached(upTo, deleted), '`deletedUpTo` is before a deleted entry, so its messages would count as missing');
  });
}

async function activeSegments(topic: AuditedTopic): Promise<readonly [Segment, Segment | undefined]> {
  const [segment, other] = (await topic.layout()).active;
  check(segment !== undefined, 'the setup of this suite must have an active segment');
  return [segment, other];
}

async function read(topic: AuditedTopic, segment: Segment, part: Range): Promise<readonly StoredEntry[]> {
  const entries: StoredEntry[] = [];
  for await (const page of topic.read(segment, part, new AbortController().signal)) entries.push(...page);
  return entries.filter(({ bytes }) => parseEntry(bytes).metadata.markerType === undefined);
}

async function readToEnd(topic: AuditedTopic, segment: Segment): Promise<readonly StoredEntry[]> {
  const through = await topic.end(segment);
  return through === undefined ? [] : read(topic, segment, { after: undefined, through });
}

const range = (first: number, count: number) => Array.from({ length: count }, (_, i) => first + i);

/** Each entry has its number as its publish time. */
function entriesOf(first: number, count: number): readonly EntryBuffers[] {
  const message = { payload: new Uint8Array(4) };
  return range(first, count).map((number) => writeEntry([message], { producerName: 'suite', publishTimeMs: number }));
}

const numberOf = ({ bytes }: StoredEntry): number => parseEntry(bytes).metadata.publishTimeMs;
