/** All that a cluster has had of one origin in a topic, from its stocks and its dedup windows. */
import { DedupWindow, Frontier, type OriginPlace, producerKey } from '../../../modules/dedup-keys/index.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { FULL_RANGE, intersection, overlaps } from '../../../modules/ring/index.js';
import type { DedupSnapshot } from '../../send-queue/index.js';
import { lifeIn, proofsOf } from '../../send-queue/internal.js';
import { readKeys, readRecord, windowPrefix } from '../records.js';
import type { TopicWrites } from '../store.js';
import { type Audience, newerAudience } from './audience.js';
import { readStock, type Stock } from './stock.js';
import { shortLife } from './tag.js';

/** What follows the name of the cluster in a producer key. The name itself can have dots. */
const SOURCE = /^\d+(@\d+)?(~[\w-]*)?$/;

export interface Holdings {
  readonly frontier: Frontier;
  readonly audience: Audience | undefined;
  /** Of each active segment. */
  readonly stocks: ReadonlyMap<number, Stock>;
}

export async function readHoldings(topic: TopicWrites<unknown>, layout: Layout, origin: string): Promise<Holdings> {
  const stocks = new Map<number, Stock>();
  let frontier = Frontier.of();
  let audience: Audience | undefined;
  for (const segment of layout.active) {
    const stock = await readStock(topic, segment.segmentId);
    stocks.set(segment.segmentId, stock);
    audience = newerAudience(audience, stock.audiences.get(origin));
    const ofStock = [...stock.stored.places(), ...stock.refilled.places()].filter((place) => place.origin === origin);
    frontier = frontier.join(Frontier.of([...(await placesInWindows(topic, segment, origin)), ...ofStock]));
  }
  return { frontier, audience, stocks };
}

/** The windows also know the copies without a tag. */
async function placesInWindows(topic: TopicWrites<unknown>, segment: Segment, origin: string): Promise<OriginPlace[]> {
  const ofSegment = windowPrefix(segment.segmentId);
  const prefix = `${ofSegment}${producerKey(origin, 0).slice(0, -1)}`;
  const places: OriginPlace[] = [];
  for (const key of await readKeys(topic, prefix)) {
    if (!SOURCE.test(key.slice(prefix.length))) continue;
    const producer = key.slice(ofSegment.length);
    const snapshot = (await readRecord(topic, key)) as DedupSnapshot;
    const sourceRange = snapshot.sourceRanges?.[producer] ?? FULL_RANGE;
    if (!overlaps(sourceRange, segment.range)) continue;
    const proofs = proofsOf(DedupWindow.restore(snapshot), producer, intersection(sourceRange, segment.range));
    for (const { range, upTo } of proofs)
      places.push({ origin, life: shortLife(lifeIn(producer)), range, position: upTo });
  }
  return places;
}

/** The places up to which `ahead` has come, and `behind` has not. Lives do not count. */
export function lackedBy(behind: Frontier, ahead: Frontier, origin: string): OriginPlace[] {
  const places = ahead.lastSteps(origin, FULL_RANGE).map((step) => ({ origin, ...step }));
  return places.filter((place) => !behind.hasPassed(place));
}
