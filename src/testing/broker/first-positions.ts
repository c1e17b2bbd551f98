/** Checks that each new segment begins after the last positions of its parents. A token would take an earlier batch for one that it has had. */
import { comparePositions, formatSourcePosition, type SourcePosition } from '../../modules/dedup-keys/index.js';
import { type Layout, mergeSegments, type Segment, splitSegment } from '../../modules/layout/index.js';
import { overlaps } from '../../modules/ring/index.js';
import type { TopicReads } from '../../replication/index.js';
import { layoutOf, readFacts } from '../../replication/internal.js';
import { BrokenInvariant } from '../histories/broken-invariant.js';
import type { BrokerCluster } from './cluster.js';
import type { BrokerStores } from './setup.js';
import { batchesOf, withStores } from './store-reads.js';
import { type Sample, segmentAt, segmentHashOn, shortTags, writeSample } from './tag-samples.js';
import { RULES } from './words.js';

/** The first and the last position of a segment. */
type Ends = readonly [first: SourcePosition, last: SourcePosition];

interface Round {
  /** Each change splits or merges. After two changes, the parents of a new segment are empty. */
  readonly changes: number;
  /** The half that gets the last batches before the change. */
  readonly ahead: 'lower' | 'upper';
  readonly firstWriter: 'producer' | 'append';
}

const ROUNDS: readonly Round[] = (['append', 'producer'] as const).flatMap((firstWriter) =>
  (['lower', 'upper'] as const).flatMap((ahead) => [1, 2, 1].map((changes) => ({ changes, ahead, firstWriter }))),
);

/** Many batches in one millisecond take a position ahead of the clock. Without `shiftClock`, only that can show a child which begins too early. */
const BURST = 100;
const CLOCK_BEHIND_MS = -60_000;
/** Nearly each range has one of so many keys. */
const CANDIDATE_KEYS = 1_000;

export async function checkFirstPositions(cluster: BrokerCluster): Promise<void> {
  const keys = await keysOfHalves(cluster);
  if (keys === undefined) return;
  const halves = { lower: await writeSample(cluster, keys.lower), upper: await writeSample(cluster, keys.upper) };
  const { lower, upper } = halves;
  const shiftClock = (ms: number) => cluster.setup.shiftClock?.(ms);

  for (const { changes, ahead, firstWriter } of ROUNDS) {
    await withStores(cluster, async (stores) => {
      await append(stores, [halves[ahead]], BURST);
      await shiftClock(CLOCK_BEHIND_MS);
      for (let i = 0; i < changes; i++) await splitOrMerge(stores, lower, upper);
      if (firstWriter === 'append') await append(stores, [lower, upper], 1);
    });
    if (firstWriter === 'producer') await cluster.produce([lower.key, upper.key]);
    await cluster.finishCalls();
    await cluster.spared('shiftClock', () => shiftClock(0));
  }
  await withStores(cluster, ({ first, topic }) => checkLayout(first.topic(topic)));
}

/** A key for each half of the first segment. */
async function keysOfHalves(cluster: BrokerCluster): Promise<{ lower: string; upper: string } | undefined> {
  const layout = await withStores(cluster, async ({ first, topic }) => layoutOf(await readFacts(first.topic(topic))));
  const { active } = splitSegment(layout, segmentAt(layout, 0).segmentId, { nowMs: Date.now() });
  const candidates = Array.from({ length: CANDIDATE_KEYS }, (_, i) => `key${i}`);
  const [lower, upper] = active.slice(0, 2).map(({ range }) =>
    candidates.find((key) => {
      const hash = segmentHashOn(cluster, key);
      return range.start <= hash && hash <= range.end;
    }),
  );
  return lower === undefined || upper === undefined ? undefined : { lower, upper };
}

function append({ first, topic: name }: BrokerStores, samples: readonly Sample[], count: number): Promise<void> {
  const tags = shortTags('west', 0, count);
  return first.transaction(name, async (topic) => {
    const layout = layoutOf(await readFacts(topic));
    for (const { hash, data } of samples) {
      const batches = tags.map(() => data);
      await topic.append(segmentAt(layout, hash).segmentId, batches, 'west', tags);
    }
  });
}

/** It goes past the replication, which would let time pass between the last batch of a parent and the first one of its child. */
function splitOrMerge({ first, topic: name }: BrokerStores, lower: Sample, upper: Sample): Promise<unknown> {
  return first.transaction(name, async (topic) => {
    const layout = layoutOf(await readFacts(topic));
    const left = segmentAt(layout, lower.hash).segmentId;
    const right = segmentAt(layout, upper.hash).segmentId;
    const options = { nowMs: Date.now() };
    return topic.saveLayout?.(
      left === right ? splitSegment(layout, left, options) : mergeSegments(layout, left, right, options),
    );
  });
}

async function checkLayout(topic: TopicReads<unknown>): Promise<void> {
  const layout = layoutOf(await readFacts(topic));
  const ends = new Map<number, Ends>();
  for (const segmentId of layout.segments.keys()) {
    for await (const { position } of batchesOf(topic, segmentId)) {
      ends.set(segmentId, [ends.get(segmentId)?.[0] ?? position, position]);
    }
  }
  for (const segment of layout.segments.values()) {
    const [first] = ends.get(segment.segmentId) ?? [];
    for (const { segmentId } of predecessorsOf(layout, segment)) {
      const [, last] = ends.get(segmentId) ?? [];
      if (first === undefined || last === undefined || comparePositions(first, last) > 0) continue;
      const begins = `segment ${segment.segmentId} begins at ${formatSourcePosition(first)}`;
      const ended = `segment ${segmentId}, which had its keys before, ends at ${formatSourcePosition(last)}`;
      throw new BrokenInvariant(`positions: ${begins}, but ${ended}.\n${RULES.firstPosition}`);
    }
  }
}

/** The segments that had some of these keys earlier, the latest first. */
function predecessorsOf({ segments }: Layout, { range, createdAtEpoch }: Segment): Segment[] {
  return [...segments.values()]
    .filter((other) => other.createdAtEpoch < createdAtEpoch && overlaps(other.range, range))
    .reverse();
}
