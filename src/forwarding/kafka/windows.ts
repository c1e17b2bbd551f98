/** Reads and raises windows of a destination beside the loop, with offers that have no records. */
import type { SpanAnswer, SpanOffer, TopicDestination } from '../core/index.js';
import { targetsOf } from '../core/internal.js';
import type { Positions } from './decide/identity.js';
import type { KafkaRecord } from './types.js';

const OFFERS_PER_CALL = 1_000;

export interface Windows {
  /** False if a raised window ends with the process. */
  readonly keepsMarks: boolean;
  /** The highest position of each source among the segments. A source without a window is left out. */
  read(sources: readonly string[]): Promise<Positions>;
  raise(positions: Positions): Promise<unknown>;
}

type Offer = Pick<SpanOffer<KafkaRecord>, 'source' | 'upTo' | 'isFirst' | 'isQuestion'>;

/** The window of a source in one segment. `position` is undefined if the segment has no such window. */
interface Found {
  readonly source: string;
  readonly position: bigint | undefined;
}

export interface DestinationWindows extends Windows {
  /** True if each segment has each of these positions. */
  haveAll(positions: Positions): Promise<boolean>;
}

export function windowsOf(destination: TopicDestination<KafkaRecord>, closed: AbortSignal): DestinationWindows {
  /** Returns undefined if a segment is sealed. */
  async function offerOnce(offers: readonly Offer[]): Promise<Found[] | undefined> {
    closed.throwIfAborted();
    const { segments, partitions } = targetsOf(await destination.layout());
    const found: Found[] = [];
    for (let start = 0; start < offers.length; start += OFFERS_PER_CALL) {
      closed.throwIfAborted();
      const part = offers.slice(start, start + OFFERS_PER_CALL);
      const sources = part.map(({ source }) => source);
      const calls = segments.map(async (segment) => {
        const spans = part.map((offer) => ({ ...offer, ...segment, partitions, after: '-1', records: [] }));
        return destination.storeSpans(segment.segmentId, spans, sources);
      });
      for (const answers of await Promise.all(calls)) {
        if (answers === 'sealed') return undefined;
        for (const [index, source] of sources.entries()) found.push({ source, position: positionIn(answers?.[index]) });
      }
    }
    return found;
  }

  async function offerToAll(offers: readonly Offer[]): Promise<Found[]> {
    if (offers.length === 0) return [];
    const found = (await offerOnce(offers)) ?? (await offerOnce(offers));
    if (found === undefined) throw new Error('a segment is sealed, and no layout replaces it');
    return found;
  }

  const ask = (sources: readonly string[]): Promise<Found[]> =>
    offerToAll(sources.map((source) => ({ source, upTo: '-1', isFirst: false, isQuestion: true })));

  return {
    keepsMarks: true,
    read: async (sources) => highestOf(await ask(sources)),
    raise: (positions) =>
      offerToAll(Array.from(positions, ([source, position]) => ({ source, upTo: `${position}`, isFirst: true }))),
    async haveAll(positions) {
      const found = await ask([...positions.keys()]);
      return found.every(({ source, position }) => position !== undefined && position >= (positions.get(source) ?? 0n));
    },
  };
}

function positionIn(answer: SpanAnswer | undefined): bigint | undefined {
  if (answer === 'unknownSource') return undefined;
  if (answer?.has === undefined) throw new Error('storeSpans must return `sealed`, or the `answers` of admitSpans');
  return BigInt(answer.has);
}

function highestOf(found: readonly Found[]): Positions {
  const highest = new Map<string, bigint>();
  for (const { source, position } of found)
    if (position !== undefined && position >= (highest.get(source) ?? position)) highest.set(source, position);
  return highest;
}

/** Stands in for the destination if the user runs the loop. It has only the windows of `onStored`. */
export function windowsIn(known: Map<string, bigint>): Windows {
  return {
    keepsMarks: false,
    async read(sources) {
      const wanted = new Set(sources);
      return new Map([...known].filter(([source]) => wanted.has(source)));
    },
    async raise(positions) {
      for (const [source, position] of positions) known.set(source, position);
    },
  };
}
