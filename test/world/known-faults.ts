/**
 * The faults that worlds find, and that are not mended. A judge names one only if the world shows its whole condition, and a search
 * then counts it apart from the failures. `known-faults.heavy.test.ts` fails when a fault no longer shows, so that its row is removed.
 */
import type { Violation } from './judges/violation.js';

export const KNOWN_FAULTS = {
  unreadLimits:
    'an overloaded source does not tell its limits for 30 s, so a change of ledger is reported as a possible loss',
  unrecordedMirror:
    'a topic leaves the file before a process has recorded its new mirror, so nothing watches that mirror',
  deletedBeforeUnnamed:
    'the active cluster has deleted a consumed copy, and a later copy lacks its position, so the message stays on a mirror',
  deletedAfterForgotten:
    'a restored cluster has deleted a consumed original, and a mirror has a copy that it has forgotten, so the message stays there',
  sameCount:
    'after a load, consumers get as many messages from a mirror as its role has counted before, so the syncing goes on',
  lowerPositions: 'a standby uses positions again, so the status counts its own unconsumed messages as kept only there',
  tracelessDrop: 'the source stores messages, drops them and deletes their ledger between two comparisons of the audit',
  interruptedComparison:
    'a typo ends the audit before it has compared a whole loss, so a repair leaves the rest in doubt',
} as const;

export type KnownFault = keyof typeof KNOWN_FAULTS;

/** The first violation that is a failure, and the counts with the known faults. With `isStrict`, those are failures too. */
export function apartFromKnown(
  violations: readonly Violation[],
  counts: ReadonlyMap<string, number>,
  isStrict: boolean,
) {
  const names = violations.flatMap(({ known }) => (known === undefined ? [] : `known fault: ${KNOWN_FAULTS[known]}`));
  return {
    violation: violations.find(({ known }) => isStrict || known === undefined),
    counts: new Map([...counts, ...names.map((name) => [name, 1] as const)]),
  };
}
