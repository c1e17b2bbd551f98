/** The judge of restores names a known fault only if its whole condition holds. */
import { expect, it } from 'vitest';
import {
  type DuplicateFacts,
  faultOfDuplicate,
  faultOfFalseRestore,
  faultOfUnchecked,
  type KnownFault,
  type WorldFacts,
} from './restores/known-faults.js';

type Facts = WorldFacts & DuplicateFacts;

const NOTHING: Facts = {
  dedup: 'window',
  areCursorsOnRemote: false,
  isSourceRestored: false,
  hasPrunedMergeAmidChunks: false,
  hasPrunedEarlyAfterChunks: false,
  isRestoredAmidChunks: false,
  isWithinChunks: false,
  precedesBothRestores: false,
  wasBeingResent: false,
  wasPruned: false,
};
const ofDuplicate = (facts: Facts) => faultOfDuplicate(facts, facts);

it.each<[KnownFault, Facts['dedup'], (facts: Facts) => KnownFault | undefined, (keyof Facts)[]]>([
  ['underEarlierName', 'window', ofDuplicate, ['isWithinChunks', 'precedesBothRestores']],
  ['rewoundCursor', 'window', ofDuplicate, ['wasBeingResent']],
  ['looksRestored', 'window', ofDuplicate, ['isWithinChunks', 'isSourceRestored', 'hasPrunedMergeAmidChunks']],
  ['looksRestored', 'window', faultOfFalseRestore, ['hasPrunedMergeAmidChunks']],
  ['earlyPruning', 'window', faultOfUnchecked, ['hasPrunedEarlyAfterChunks']],
  ['unmovedCursor', 'readBack', ofDuplicate, ['areCursorsOnRemote', 'isRestoredAmidChunks', 'wasPruned']],
])('%s with dedup by %s is not named if one part of its condition is missing', (fault, dedup, faultOf, parts) => {
  const whole: Facts = { ...NOTHING, dedup, ...Object.fromEntries(parts.map((part) => [part, true])) };
  expect(faultOf(whole)).toBe(fault);
  expect(faultOf({ ...whole, dedup: dedup === 'window' ? 'readBack' : 'window' })).toBeUndefined();
  for (const part of parts) expect(faultOf({ ...whole, [part]: false }), part).toBeUndefined();
});
