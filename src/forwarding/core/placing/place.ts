/** The place of a record: its hash, or the number of its partition. */

import { checkInteger } from '../../../modules/errors.js';
import { isRingHash, RING_END } from '../../../modules/ring/index.js';
import { refuseData } from '../contract/checks.js';

/** Returns the place of a record with this hash. `keyless` is the place of a record without a hash. */
export function placeOf(hash: number | undefined, partitions: number | undefined, keyless: number): number {
  if (hash === undefined) return keyless;
  if (typeof hash !== 'number') refuseData('the result of hashOf', hash, 'must be a number, or undefined');
  if (partitions !== undefined) return checkInteger('the result of hashOf', hash) % partitions;
  return isRingHash(hash) ? hash : checkInteger('the result of hashOf', hash, 0, RING_END);
}
