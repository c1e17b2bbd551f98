/** The progress that a cut-over stores while the applications run, and its form as JSON. */

import { entry, type Form, integer, list, map, nullable, record, text, tuple } from '../../core/forms/index.js';
import type { PartitionSurvey, PreparedPosition, Stretch } from '../../core/subscriptions/index.js';
import { BOOKMARK, type Bookmark } from '../audit/bookmark.js';

export interface PreparedPositions {
  /** By partition of the destination. */
  readonly surveys: ReadonlyMap<number, PartitionSurvey>;
  readonly subscriptions: ReadonlyMap<string, PreparedPosition>;
  /** The size of the entries that the surveys have counted. */
  readonly readBytes: number;
}

export interface Preparation {
  /** Its witnesses also cover the entries that were read for the positions. */
  readonly checkpoint: Bookmark;
  readonly positions: PreparedPositions;
}

export const NO_POSITIONS: PreparedPositions = { surveys: new Map(), subscriptions: new Map(), readBytes: 0 };

/** A range, or the bounds in a stretch, take about 35 bytes. A broker stores a record of at most 5 MiB by default. */
const MAX_RANGES = 70_000;
export const MAX_BOUNDS = 30_000;

const start = nullable(entry);
const ranges = map(integer, list(tuple(start, entry)));
const all = map(
  text,
  record<PreparedPosition>({ source: ranges, consumed: ranges, messages: integer, entries: integer }),
);

/** Leaves out the subscriptions that do not fit. A later run works them out again. */
const subscriptions: Form<PreparedPositions['subscriptions']> = {
  parse: all.parse,
  format(positions) {
    let room = MAX_RANGES;
    const fitting = [...positions].filter(([, { source, consumed }]) => {
      const size = [...source.values(), ...consumed.values()].reduce((sum, { length }) => sum + length, 0);
      if (size > room) return false;
      room -= size;
      return true;
    });
    return all.format(new Map(fitting));
  },
};

const stretch = record<Stretch>({
  ...{ through: entry, entries: integer, messages: integer, unproven: integer },
  originals: map(nullable(integer), tuple(entry, entry)),
});

const survey = record<PartitionSurvey>({
  ...{ first: start, seen: start, judged: start, orderedAfter: start, messages: integer, unproven: integer },
  latest: map(integer, tuple(entry, entry)),
  stretches: list(stretch),
});

export const PREPARATION = record<Preparation>({
  checkpoint: BOOKMARK,
  positions: record({ surveys: map(integer, survey), subscriptions, readBytes: integer }),
});
