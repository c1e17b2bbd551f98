/** The form in which an offer crosses a network. JSON has no bigint, so positions are text. */
import { formatSourcePosition, parseSourcePosition, type SourcePosition } from '../entry/index.js';
import { checkList, checkObject, IsthmusError, messageOf, show } from '../errors.js';
import { type HashRange, parseRange } from '../ring/index.js';
import { checkOffer, type Offer } from './offer.js';

/** An `Offer` as plain JSON. Each position is a text such as `7:2` or `7:2:32767`. */
export interface OfferJson {
  readonly position: string;
  /** Null if the offer has none. The field is required, because a transport that drops it could lose messages. */
  readonly previous: string | null;
  readonly lowestHash?: number;
  readonly completeTo?: string | null;
  readonly incomplete?: readonly string[];
  readonly sourceRange?: HashRange;
  readonly checksum?: number;
}

/**
 * Returns an offer as plain JSON. Throws `invalidPosition` or `invalidArgument` for a value outside its range.
 *
 * @example
 * ```ts
 * const body = JSON.stringify({ offer: formatOffer({ position, previous }) });
 * ```
 */
export function formatOffer(offer: Offer): OfferJson {
  checkOffer(offer);
  const { position, previous, lowestHash, completeTo, incomplete, sourceRange, checksum } = offer;
  return {
    position: formatSourcePosition(position),
    previous: previous === undefined ? null : formatSourcePosition(previous),
    ...(lowestHash !== undefined && { lowestHash }),
    ...(completeTo !== undefined && { completeTo: completeTo && formatSourcePosition(completeTo) }),
    ...(incomplete !== undefined && { incomplete: incomplete.map(formatSourcePosition) }),
    ...(sourceRange !== undefined && { sourceRange: { start: sourceRange.start, end: sourceRange.end } }),
    ...(checksum !== undefined && { checksum }),
  };
}

/**
 * Reads the result of `formatOffer` from external input, and leaves out unknown fields. Throws `invalidPosition` or
 * `invalidArgument`, with the name of the invalid field.
 *
 * @example
 * ```ts
 * const answer = dedup.offer(producerKey('east', segment), parseOffer(JSON.parse(json).offer));
 * ```
 */
export function parseOffer(json: unknown): Offer {
  checkObject('the offer', json);
  const { position, previous, lowestHash, completeTo, incomplete, sourceRange, checksum } = json as OfferJson;
  if (previous === undefined) {
    const rule = 'must have `previous`, as formatOffer writes it: a position or null';
    throw new IsthmusError('invalidArgument', `the offer is ${show(json)}: ${rule}`);
  }
  if (incomplete !== undefined) checkList('incomplete', incomplete);
  const offer: Offer = {
    position: parseField('position', position),
    previous: previous === null ? undefined : parseField('previous', previous),
    ...(lowestHash !== undefined && { lowestHash }),
    ...(completeTo !== undefined && { completeTo: completeTo === null ? null : parseField('completeTo', completeTo) }),
    ...(incomplete !== undefined && { incomplete: incomplete.map((text, i) => parseField(`incomplete[${i}]`, text)) }),
    ...(sourceRange !== undefined && { sourceRange: parseRange(sourceRange, 'sourceRange', 'invalidArgument') }),
    ...(checksum !== undefined && { checksum }),
  };
  checkOffer(offer);
  return offer;
}

function parseField(name: string, text: string): SourcePosition {
  try {
    return parseSourcePosition(text);
  } catch (cause) {
    throw new IsthmusError('invalidPosition', `\`${name}\` of the offer is the ${messageOf(cause)}`, { cause });
  }
}
