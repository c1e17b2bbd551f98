import { CLASSIC_TOPICS } from './classic-cases.js';
import { DEDUP_KEYS } from './dedup-cases.js';
import { FIT_CHECKS, HASHES } from './fit-cases.js';
import { FORWARDING } from './forwarding-cases.js';
import { FRONTIERS } from './frontier-cases.js';
import type { Inputs } from './operations.js';
import { OPTIONS } from './option-cases.js';
import { RE_BATCHER } from './part-cases.js';
import { REFUSALS } from './refusal-cases.js';
import { JOIN_LATTICE, MERGE_RULE } from './shape-cases.js';

export const FOLDER = new URL('../../test/vectors/', import.meta.url);

/** The inputs of each file in `FOLDER`. */
export const FILES: Readonly<Record<string, Inputs>> = {
  'hashes.json': HASHES,
  'join-lattice.json': JOIN_LATTICE,
  'fit-checks.json': FIT_CHECKS,
  're-batcher.json': RE_BATCHER,
  'dedup-keys.json': DEDUP_KEYS,
  'frontiers.json': FRONTIERS,
  'merge-rule.json': MERGE_RULE,
  'forwarding.json': FORWARDING,
  'options.json': OPTIONS,
  'classic-topics.json': CLASSIC_TOPICS,
  'refusals.json': REFUSALS,
};
