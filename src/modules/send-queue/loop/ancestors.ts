/** Lets the first copy for a range of keys name the last copies of its ancestors, so that a late request cannot overtake them. */
import { formatSourcePosition } from '../../entry/index.js';
import type { HashRange } from '../../ring/index.js';
import type { OfferWithAncestors } from '../receiver/ancestry.js';
import type { RequestedCopy } from '../receiver/messages.js';
import { spans, within } from './evidence.js';
import type { Progress } from './progress.js';

/** `keys` is the range of the destination's segment. Any later copy names its previous copy instead. */
export function withAncestors<Data>(
  copy: RequestedCopy<Data>,
  keys: HashRange,
  progress: Progress,
): RequestedCopy<Data> {
  if (copy.offer.previous !== null) return copy;
  // The host may have deleted the windows of an ancestor whose keys have had later copies.
  const claims = within(progress.inherited, keys).filter(({ range }) => !spans(progress.evidence, range));
  if (claims.length === 0) return copy;
  const ancestors = claims.map((claim) => ({ ...claim, upTo: formatSourcePosition(claim.upTo) }));
  const offer: OfferWithAncestors = { ...copy.offer, ancestors };
  return { ...copy, offer };
}
