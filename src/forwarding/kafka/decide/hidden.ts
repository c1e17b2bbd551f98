/**
 * Finds partitions that the group gives to a member with another destination. A member commits only what its
 * destination has stored. So a window that stays before the committed offset belongs to another destination, or to a
 * restored one. The names of destinations would prove nothing, because a clone has the same.
 */

/** After a restore, the owner of a partition gets so many checks to move the window, or to lower its commit. */
const PATIENT_CHECKS = 5;

export interface Sighting {
  readonly committed: bigint;
  /** The next offset of the window, read after `committed`. It is undefined for a partition of this member. */
  readonly stored: bigint | undefined;
}

export interface Watched extends Sighting {
  /**
   * This process copies a partition that is `lacking` until the window has caught up. A restore can explain that state,
   * so it is not reported. A `hidden` partition is reported, and is copied until the members of the group change.
   */
  readonly state: 'served' | 'lacking' | 'hidden';
  /** The checks in a row that have found the window at the same offset before the commit. */
  readonly checks: number;
  /** True if the commit has risen during those checks. */
  readonly hasAdvanced: boolean;
}

export function watchedAfter(last: Watched | undefined, sighting: Sighting): Watched {
  const { committed, stored } = sighting;
  const served = { ...sighting, state: 'served', checks: 0, hasAdvanced: false } as const;
  if (stored === undefined) return served;
  if (last?.state === 'hidden') return { ...last, ...sighting };
  if (stored >= committed) return served;
  if (last?.state === 'lacking') return { ...last, ...sighting };

  const isRestored = last?.stored !== undefined && stored < last.stored;
  const hasRisen = last !== undefined && committed > last.committed && !isRestored;
  if (stored !== last?.stored) return { ...served, checks: 1, hasAdvanced: hasRisen };
  const still = { ...served, checks: last.checks + 1, hasAdvanced: last.hasAdvanced || hasRisen };
  if (still.checks < PATIENT_CHECKS) return still;
  return { ...still, state: still.hasAdvanced ? 'hidden' : 'lacking' };
}

export function hiddenText(groupId: string, partitions: readonly number[]): string {
  return (
    `group ${groupId} advances partitions that this destination does not get: ${partitions.join(', ')}. ` +
    'A member seems to have another destination, so this process copies them too. Give each destination its own group'
  );
}
