import { DEDUP_KEYS } from './dedup-cases.js';
import { FIT_CHECKS, HASHES, RE_BATCHER } from './entry-cases.js';
import type { Inputs } from './operations.js';
import { JOIN_LATTICE, MERGE_RULE } from './shape-cases.js';

export const FOLDER = new URL('../../test/vectors/', import.meta.url);

/** The inputs of each file in `FOLDER`. */
export const FILES: Readonly<Record<string, Inputs>> = {
  'hashes.json': HASHES,
  'join-lattice.json': JOIN_LATTICE,
  'fit-checks.json': FIT_CHECKS,
  're-batcher.json': RE_BATCHER,
  'dedup-keys.json': DEDUP_KEYS,
  'merge-rule.json': MERGE_RULE,
};
