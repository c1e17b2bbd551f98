/** Reads a topic for a consumer, with a token that is valid on each cluster. */
import type { OriginPlace } from '../../../modules/dedup-keys/index.js';
import { formatSourcePosition, LAST_ID, type SourcePosition } from '../../../modules/entry/index.js';
import { checkInteger, refuseArgument } from '../../../modules/errors.js';
import type { Layout } from '../../../modules/layout/index.js';
import type { HashRange } from '../../../modules/ring/index.js';
import type { MessageHashes } from '../../send-queue/index.js';
import { readPruned } from '../origins/index.js';
import { layoutOf, readFacts } from '../records.js';
import { checkSpelling, isData, type KnownFields, REQUIRED } from '../spelling.js';
import type { ClusterStore, TopicFacts } from '../store.js';
import { PAGE, PageBuilder, type PageRules } from './page.js';
import { keepToken, type RecentToken, recallToken } from './recent-tokens.js';
import { withReturnedCopies } from './returned.js';
import { hasSoleSegment, onSoleSegment } from './sole-segment.js';
import { type ReaderOptions, sourceOf } from './source.js';
import { checkOwner, finishedIn, finishedOf, type Source, tokenHere } from './start.js';
import { StockCheck } from './stock-check.js';
import { firstToken, formatToken, type Token } from './token.js';
import { SegmentWalk, type Visitor } from './walk.js';

/** The options of `readTopic`. */
export interface ReadTopicOptions<Data, Message> extends ReaderOptions<Data, Message> {
  /** The token of the last page that you have handled, from any cluster. Without a token, the topic is read from its beginning. */
  readonly token?: string | null | undefined;
  /** Default 1,000. A page also ends after about 4 MiB. With 0, the call only passes the batches that the token has had. */
  readonly maxBatches?: number | undefined;
  /** With true, the copies without a tag count as handled. Give it only if your consumer has had them all on another cluster. Default false. */
  readonly skipUntagged?: boolean | undefined;
}

/** Messages that the consumer has not had, and that this cluster does not have. */
export interface Gap {
  /** The cluster whose producers have written them. */
  readonly origin: string;
  /** The segment hashes of their keys. */
  readonly range: HashRange;
  /** The position of the last of them at their origin. It begins with the time of that write. */
  readonly upTo: string;
}

/** The result of `readTopic`. */
export interface TopicPage<Data> {
  /** The next batches, each key of each origin in its order. A batch that the consumer has had in part has only its new messages. */
  readonly batches: readonly Data[];
  /** Store it together with the effects of these batches, also if there are none. */
  readonly token: string;
  /** True if this cluster had no further batch. */
  readonly isAtEnd: boolean;
  /** The consumer may have missed these messages. The token has passed them, so each gap is named once. */
  readonly gaps: readonly Gap[];
  /** True if the consumer may have had some of these batches, because copies without a tag cannot be compared. */
  readonly mayRepeat: boolean;
  /** By segment id, the position up to which this token needs no batch of this cluster. */
  readonly positions: ReadonlyMap<number, SourcePosition>;
}

const OPTION_FIELDS = {
  cluster: REQUIRED,
  format: REQUIRED,
  token: isData,
  maxBatches: isData,
  skipUntagged: isData,
} satisfies KnownFields<ReadTopicOptions<unknown, unknown>>;

/** After each position. */
export const END: SourcePosition = { ledgerId: LAST_ID, entryId: LAST_ID };

/**
 * Returns the next batches of a topic for one consumer, and a token for the next call. The token is valid on each cluster, whatever its layout
 * and its lag. The call keeps no state and writes nothing, so it runs in any process. A missing topic has no batches.
 *
 * Rejects with `invalidArgument` for a store without `keepsTags`, and for a token that is damaged, or of another topic or generation. Rejects
 * with `invalidState` if the store belongs to another cluster than `options.cluster`.
 *
 * @example
 * ```ts
 * async function countAll(broker: MemoryBroker): Promise<number> {
 *   let token: string | undefined;
 *   for (let count = 0; ; ) {
 *     const page = await readTopic(broker.store, 'orders', { cluster: 'east', format: MemoryBroker.format, token });
 *     count += page.batches.length;
 *     token = page.token;
 *     if (page.isAtEnd) return count;
 *   }
 * }
 * ```
 */
export async function readTopic<Data, Message extends MessageHashes>(
  store: ClusterStore<Data>,
  topic: string,
  options: ReadTopicOptions<Data, Message>,
): Promise<TopicPage<Data>> {
  const source = sourceOf(store, topic, options);
  checkSpelling('options', options, OPTION_FIELDS);
  const { cluster, format, token: text, maxBatches = PAGE.maxBatches, skipUntagged = false } = options;
  if (typeof skipUntagged !== 'boolean') refuseArgument('options.skipUntagged', skipUntagged, 'true or false');
  const rules = {
    cluster,
    format,
    maxBatches: checkInteger('options.maxBatches', maxBatches),
    skipsUntagged: skipUntagged,
  };
  const given = text === undefined || text === null ? undefined : recallToken('options.token', text);
  const token = given?.token ?? firstToken(topic, cluster);
  const guessed = await onSoleSegment(source, token, (watched, layout) =>
    readPage(watched, rules, token, layout, given),
  );
  if (guessed !== undefined) return guessed;
  for (let facts = await readFacts(source.reads); ;) {
    checkOwner(source, token, facts);
    if (!facts.exists) {
      return {
        batches: [],
        token: formatToken(token),
        isAtEnd: true,
        gaps: [],
        mayRepeat: false,
        positions: new Map(),
      };
    }
    const layout = layoutOf(facts);
    const page = await readPage(source, rules, await tokenHere(source, token, facts), layout, given);
    // A pruning or a failover between the reads can have replaced segments.
    const later = await readFacts(source.reads);
    if (hasSameSegments(facts, later)) return page;
    facts = later;
  }
}

function hasSameSegments(before: TopicFacts, after: TopicFacts): boolean {
  if (before.life !== after.life || before.generation !== after.generation) return false;
  const { segments } = layoutOf(after);
  return layoutOf(before)
    .segments.keys()
    .every((segmentId) => segments.has(segmentId));
}

async function readPage<Data>(
  source: Source<Data>,
  rules: PageRules<Data>,
  start: Token,
  layout: Layout,
  given: RecentToken | undefined,
): Promise<TopicPage<Data>> {
  const builder = new PageBuilder(rules, start);
  const walk = walkFrom(source, start, layout);
  const stocks = new StockCheck(source.reads, layout, {
    movedTo: start.hasMoved ? source.cluster : undefined,
    known: builder.isFollower ? undefined : given?.passedStocks,
  });
  const isAtEnd = await readToEnd(source, layout, { walk, builder, stocks });
  const { batches } = builder;
  const mayRepeat = start.hasMoved && builder.hasUntagged && batches.length > 0;
  // At the end, the consumer has had all that can repeat.
  const hasUntagged = builder.hasUntagged && !(start.hasMoved && isAtEnd && !builder.isFollower);
  const token = { ...tokenAfter(start, layout, walk), frontier: builder.frontier, hasUntagged };
  const ends = [...walk.ended].filter((segmentId) => layout.segments.get(segmentId)?.state === 'sealed');
  return {
    batches,
    token: keepToken(given, token, stocks.passed),
    isAtEnd,
    gaps: builder.gaps.map(gapOf),
    mayRepeat,
    positions: new Map([...token.cursors, ...ends.map((segmentId) => [segmentId, END] as const)]),
  };
}

export function walkFrom<Data>({ reads }: Source<Data>, token: Token, layout: Layout): SegmentWalk<Data> {
  return new SegmentWalk(reads, layout, new Map(token.cursors), finishedIn(layout, token.finished));
}

/** The token with the cursors of a walk. */
export function tokenAfter(start: Token, layout: Layout, { cursors, ended }: SegmentWalk<unknown>): Token {
  const finished = finishedOf(layout, ended);
  const needless = new Set(finishedIn(layout, finished));
  const needed = [...cursors].filter(([segmentId]) => layout.segments.has(segmentId) && !needless.has(segmentId));
  return { ...start, cursors: new Map(needed), finished, hasSoleSegment: hasSoleSegment(layout) };
}

interface Reading<Data> {
  readonly walk: SegmentWalk<Data>;
  readonly builder: PageBuilder<Data>;
  readonly stocks: StockCheck;
}

/** Returns true at the end of the topic. Deleted batches that no later tag names show only in the records, so it reads those too. */
export async function readToEnd<Data>(
  source: Source<Data>,
  layout: Layout,
  { walk, builder, stocks }: Reading<Data>,
  plainVisitor: Visitor<Data> = builder,
): Promise<boolean> {
  const { reads } = source;
  const visitor = withReturnedCopies(source, builder, plainVisitor);
  const mayFollowPruned = layout.segments
    .values()
    .some(
      ({ segmentId, createdAtEpoch }) =>
        createdAtEpoch > 0 && !walk.cursors.has(segmentId) && !walk.ended.has(segmentId),
    );
  if (mayFollowPruned && !builder.pass((await readPruned(reads)).places())) return false;
  if (!(await walk.run(visitor))) return false;
  if (builder.isFollower) return true;
  return stocks.run(async (stored) => {
    if (stored.every((place) => builder.frontier.hasPassed(place))) return true;
    // Those copies can have arrived after the walk.
    return (await walk.run(visitor)) && builder.pass(stored);
  });
}

function gapOf({ origin, range, position }: OriginPlace): Gap {
  return { origin, range, upTo: formatSourcePosition(position) };
}
