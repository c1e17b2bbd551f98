/** The first step of each admission. */

import { checkFunctions, checkInteger, show } from '../../../modules/errors.js';
import { checkRange } from '../../../modules/ring/index.js';
import type { BatchOffer } from '../contract/batch.js';
import { checkPartitions, checkRecords, originOf, refuse } from '../contract/checks.js';
import type { HashOf } from '../contract/destination.js';
import { type Floor, floorsOf, type SourceWindow } from './window.js';

/** Checks the arguments that both kinds of offers have, and returns the floors of the window. */
export function checkedFloors<Item>(
  offer: Omit<BatchOffer<Item, Iterable<Item>>, 'position'>,
  window: SourceWindow | undefined | null,
  host: { readonly hashOf: HashOf<Item>; readonly nowMs: number },
): Floor[] {
  const { source } = originOf(offer);
  const { range, partitions } = offer;
  checkRecords(offer.records);
  checkRange(range, 'the range of an offer', 'invalidArgument');
  if (partitions !== undefined)
    checkInteger('the partition of an offer', range.end, 0, checkPartitions(partitions) - 1);
  checkInteger('nowMs', host?.nowMs);
  checkFunctions('host', host, 'hashOf');
  if (window === undefined || window === null) return [];
  if (window.source !== source)
    refuse('the window', window, `must be that of the source ${show(source)}, or undefined`);
  return floorsOf(window);
}
