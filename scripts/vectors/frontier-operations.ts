/** The operations of frontiers.json. */
import { Frontier, formatSourcePosition, type OriginPlace, parseSourcePosition } from 'isthmus/dedup-keys';

export interface PlaceJson extends Omit<OriginPlace, 'position'> {
  readonly position: string;
}

interface Question {
  readonly frontier: string;
  readonly place: PlaceJson;
  readonly messages: readonly { readonly segmentHash?: number; readonly bucketHash: number }[];
}

export function frontierOf(places: readonly PlaceJson[]): Frontier {
  return Frontier.of(places.map(placeOf));
}

function placeOf(place: PlaceJson): OriginPlace {
  return { ...place, position: parseSourcePosition(place.position) };
}

export const FRONTIER_OPERATIONS = {
  formatFrontier: ({ places }: { readonly places: readonly PlaceJson[] }) => frontierOf(places).toString(),
  parseFrontier: ({ frontier }: { readonly frontier: string }) =>
    Frontier.parse(frontier)
      .places()
      .map((place) => ({ ...place, position: formatSourcePosition(place.position) })),
  joinFrontiers: ({ a, b }: { readonly a: string; readonly b: string }) =>
    Frontier.parse(a).join(Frontier.parse(b)).toString(),
  filterBatch: (question: Question) => {
    const [frontier, place] = [Frontier.parse(question.frontier), placeOf(question.place)];
    const messages = question.messages.map(({ segmentHash, bucketHash }, index) => ({
      segmentHash,
      bucketHash,
      index,
    }));
    return {
      includes: frontier.includes(place),
      precedes: frontier.precedes(place),
      unseen: frontier.unseen(place, messages).map(({ index }) => index),
    };
  },
  compactFrontier: ({ frontier }: { readonly frontier: string }) => Frontier.parse(frontier).compact().toString(),
};
