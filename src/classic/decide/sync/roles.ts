/**
 * The stored roles of one subscription of a classic topic. Each standby stores its role with its subscription, so that neither a
 * restart nor a second process changes it.
 */
import type { SourcePosition } from '../../../core/entry/index.js';
import type { Stop } from '../../../core/subscriptions/index.js';
import type { CursorReading } from './cursor-history.js';
import type { Usage } from './usage.js';

export interface Activation {
  /** The cluster on which the consumers run. */
  readonly active: string;
  /** Rises with each change, and the highest term holds. */
  readonly term: number;
  /** The setting `active` at that time. A process of version 0.5.0 would apply its own value if this differs. */
  readonly setting?: string | undefined;
}

/** The counters of a partition when it was last known that no consumer had acknowledged there. */
export interface MirrorCheck {
  readonly newestLedger: bigint;
  readonly departed: number;
}

/** The cluster that was lost in a failover, with the last reading of its partition, if there was one. */
export interface Replaced {
  readonly cluster: string;
  readonly newestLedger?: bigint | undefined;
  /** Its last acknowledgement. A crash forgets the latest ones, which the mirror has already got. */
  readonly acknowledged?: SourcePosition | undefined;
}

/** Stored with each partition of a subscription. The term is 0 for a stop from before any cluster was active. */
export interface Role extends Activation {
  /** Present on a mirror. */
  readonly mirror?: MirrorCheck | undefined;
  /** True for a mirror that isthmus has created. */
  readonly isCreated?: boolean | undefined;
  /** See `ClusterFacts`. */
  readonly isGuess?: boolean | undefined;
  readonly stop?: Stop | undefined;
  /** Present on a cluster that a failover has made the active one. */
  readonly replaced?: Replaced | undefined;
}

export function latestOf<One extends Activation>(all: readonly (One | undefined)[]): One | undefined {
  const isLater = (a: One, b: One) => a.term > b.term || (a.term === b.term && a.active < b.active);
  return all.reduce((best, one) => (one && (!best || isLater(one, best)) ? one : best), undefined);
}

/** The activation that holds among some roles. */
export function activationOf<One extends Activation>(all: readonly (One | undefined)[]): One | undefined {
  return latestOf(all.filter((one) => one?.term));
}

/** A command skips a term, so that it outranks a failover which a cut-off process stores at the same time. */
export function nextActivation(
  latest: Activation | undefined,
  { active, setting = latest?.setting }: Omit<Activation, 'term'>,
  by: 'follower' | 'command',
): Activation {
  return { active, setting, term: (latest?.term ?? 0) + (by === 'command' ? 2 : 1) };
}

/**
 * `used`: a consumer may have acknowledged, and has left. `unsure`: the cursor may have moved, and the counters that would show a
 * consumer may have begun anew.
 */
export type MirrorSight = 'sure' | 'unsure' | 'used';

/** Judges a partition of a mirror. `isDisturbed` is false if only this process has acknowledged since the last check. */
export function mirrorSight(
  checked: MirrorCheck | undefined,
  now: Pick<Usage, 'departed'> & { readonly newestLedger: bigint | undefined; readonly isDisturbed: boolean },
): MirrorSight {
  if (!now.isDisturbed) return 'sure';
  if (now.departed > 0 && now.departed !== checked?.departed) return 'used';
  return checked !== undefined && checked.newestLedger === now.newestLedger ? 'sure' : 'unsure';
}

/** A full ledger is followed by a new one too, but only a load restarts the count of added entries. */
export function isReloaded(
  { newestLedger: before }: Replaced,
  { newestLedger, ledgers, added }: Pick<CursorReading, 'newestLedger' | 'ledgers' | 'added'>,
): boolean {
  if (before === undefined || before === newestLedger) return false;
  const newer = ledgers.filter(({ ledgerId }) => ledgerId > before);
  return added <= newer.reduce((sum, { entryId }) => sum + Number(entryId) + 1, 0);
}
