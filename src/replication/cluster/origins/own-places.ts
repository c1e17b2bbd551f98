/** The places of the batches of local producers. Producers write no record, so these places come from the log. */
import { Frontier, type OriginPlace } from '../../../modules/dedup-keys/index.js';
import { parseSourcePosition, type SourcePosition } from '../../../modules/entry/index.js';
import { checkVersion } from '../../../modules/errors.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { ownPosition, textOf } from '../../send-queue/internal.js';
import { readRecord, readSegment, segmentPrefix } from '../records.js';
import type { TopicReads, TopicWrites } from '../store.js';
import { GAP_LIFE, shortLife } from './tag.js';

const VERSION = 1;
const PRUNED_KEY = 'pruned';
const PAGE = { maxBatches: 10_000, maxBytes: 4 * 2 ** 20, ignoresCopyData: true };
/** One transaction reads so many pages, because producers wait for its lock. */
const PAGES_UNDER_LOCK = 8;

interface Scan {
  readonly frontier: Frontier;
  readonly readUpTo: SourcePosition | undefined;
}

interface ScanJson {
  readonly version: number;
  readonly frontier: string;
  readonly readUpTo?: string | undefined;
}

/** The own batches of a sealed segment, before it is pruned. */
export async function ownPlacesOf(topic: TopicReads<unknown>, cluster: string, segment: Segment): Promise<Frontier> {
  let scan = await readScan(topic, scanKey(segment));
  for (;;) {
    const next = await scanPage(topic, cluster, segment, scan);
    if (next.readUpTo === scan.readUpTo) return next.frontier;
    scan = next;
  }
}

/** The own batches that have gone with their segments. */
export async function readPruned(topic: Pick<TopicReads<unknown>, 'get'>): Promise<Frontier> {
  return (await readScan(topic, PRUNED_KEY)).frontier;
}

export async function addPruned(topic: TopicWrites<unknown>, own: Frontier): Promise<void> {
  if (own.places().length === 0) return;
  await putScan(topic, PRUNED_KEY, { frontier: (await readPruned(topic)).join(own), readUpTo: undefined });
}

/** All own batches of a topic. Returns undefined if the logs are not read to their ends yet: the next transaction then goes on. */
export async function readOwn(
  topic: TopicWrites<unknown>,
  cluster: string,
  layout: Layout,
): Promise<Frontier | undefined> {
  let own = await readPruned(topic);
  let pages = 0;
  for (const segment of layout.segments.values()) {
    const stored = await readScan(topic, scanKey(segment));
    let scan = stored;
    let isAtEnd = false;
    while (!isAtEnd && pages < PAGES_UNDER_LOCK) {
      const next = await scanPage(topic, cluster, segment, scan);
      isAtEnd = next.readUpTo === scan.readUpTo;
      if (!isAtEnd) pages++;
      scan = next;
    }
    if (scan.readUpTo !== stored.readUpTo) await putScan(topic, scanKey(segment), scan);
    if (!isAtEnd) return undefined;
    own = own.join(scan.frontier);
  }
  return own;
}

/** At the end of the log, the result has the same `readUpTo`. */
async function scanPage(
  topic: TopicReads<unknown>,
  origin: string,
  { segmentId, range }: Segment,
  scan: Scan,
): Promise<Scan> {
  const { batches, deletedUpTo } = await readSegment(topic, segmentId, scan.readUpTo, PAGE);
  const lastOfLives = new Map<string | undefined, SourcePosition>();
  for (const { isCopy, life, position } of batches) if (!isCopy) lastOfLives.set(life, position);
  const places: OriginPlace[] = Array.from(lastOfLives, ([life, position]) => ({
    origin,
    life: shortLife(life),
    range,
    position,
  }));
  // The life of a deleted batch is not known.
  if (deletedUpTo !== undefined && deletedUpTo !== null)
    places.unshift({ origin, life: GAP_LIFE, range, position: deletedUpTo });
  const last = batches.at(-1);
  return {
    frontier: scan.frontier.join(Frontier.of(places)),
    readUpTo: last === undefined ? scan.readUpTo : ownPosition(last.position),
  };
}

function scanKey({ segmentId }: Segment): string {
  return `${segmentPrefix(segmentId)}own`;
}

async function readScan(topic: Pick<TopicReads<unknown>, 'get'>, key: string): Promise<Scan> {
  const record = (await readRecord(topic, key)) as ScanJson | undefined;
  checkVersion(`the record ${key}`, record?.version, VERSION);
  const readUpTo = record?.readUpTo === undefined ? undefined : parseSourcePosition(record.readUpTo);
  return { frontier: Frontier.parse(record?.frontier ?? ''), readUpTo };
}

function putScan(topic: TopicWrites<unknown>, key: string, { frontier, readUpTo }: Scan): Promise<unknown> {
  const record: ScanJson = { version: VERSION, frontier: frontier.compact().toString(), readUpTo: textOf(readUpTo) };
  return topic.put(key, JSON.stringify(record));
}
