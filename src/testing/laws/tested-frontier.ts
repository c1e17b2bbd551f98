/** The implementation that the laws of the frontier test. */
import type { OriginPlace, PlacedMessage } from '../../modules/dedup-keys/index.js';

/** The methods of `Frontier` that the laws call. Each may answer with a promise. */
export interface TestedFrontier {
  with(place: OriginPlace): TestedFrontier | Promise<TestedFrontier>;
  join(other: TestedFrontier): TestedFrontier | Promise<TestedFrontier>;
  includes(place: OriginPlace): boolean | Promise<boolean>;
  precedes(place: OriginPlace): boolean | Promise<boolean>;
  unseen(
    place: OriginPlace,
    messages: readonly PlacedMessage[],
  ): readonly PlacedMessage[] | Promise<readonly PlacedMessage[]>;
  /** In any order. */
  places(): readonly OriginPlace[] | Promise<readonly OriginPlace[]>;
  compact(): TestedFrontier | Promise<TestedFrontier>;
  toString(): string | Promise<string>;
}

/** The static functions of `Frontier`. */
export interface TestedFrontiers {
  of(places: readonly OriginPlace[]): TestedFrontier | Promise<TestedFrontier>;
  parse(text: string): TestedFrontier | Promise<TestedFrontier>;
}
