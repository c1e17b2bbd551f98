/**
 * The roles of one subscription on the clusters of a topic. Each standby stores its role with its subscription, so that neither a
 * restart nor a second process changes it.
 */
import type { Usage } from './usage.js';

export interface Activation {
  /** The cluster on which the consumers run. */
  readonly active: string;
  /** Rises with each change, and the highest term holds. 0 is a guess, which is never stored and has no mirrors. */
  readonly term: number;
  /** The last value of the setting `active` that was applied. Each value is applied once, so that it does not undo a failover. */
  readonly setting?: string | undefined;
}

/** The counters of a partition when it was last known that no consumer had acknowledged there. */
export interface MirrorCheck {
  readonly newestLedger: bigint;
  readonly departed: number;
}

/** Stored with each partition of a subscription. */
export interface Role extends Activation {
  /** Present on a mirror. */
  readonly mirror?: MirrorCheck | undefined;
  /** True for a mirror that isthmus has created. */
  readonly isCreated?: boolean | undefined;
}

/** A subscription on one cluster. */
export interface Candidate {
  readonly cluster: string;
  /** A `deleted` one is absent, but this process has seen it. It may have been that of the application. */
  readonly state: 'present' | 'absent' | 'deleted' | 'unreachable';
  readonly role: Activation | undefined;
  readonly hasConsumers: boolean;
  /** True if a connected consumer has acknowledged. */
  readonly isAcknowledging: boolean;
  /** When consumers were last seen to have acknowledged; 0 if that was before the first reading. */
  readonly usedAtMs: number | undefined;
}

export interface KnownActivation extends Activation {
  /** When this process has learnt of it. */
  readonly sinceMs: number;
  /** True if this process has seen its own setting in a stored role. */
  readonly isSettingStored: boolean;
}

export function latestOf<One extends Activation>(all: readonly (One | undefined)[]): One | undefined {
  const isLater = (a: One, b: One) => a.term > b.term || (a.term === b.term && a.active < b.active);
  return all.reduce((best, one) => (one && (!best || isLater(one, best)) ? one : best), undefined);
}

/** Undefined if nothing shows where the consumers run. A connection alone never changes an activation. */
export function chooseActive(
  known: KnownActivation | undefined,
  candidates: readonly Candidate[],
  setting: string | undefined,
  nowMs: number,
): KnownActivation | undefined {
  const latest = latestOf([known?.term ? known : undefined, ...candidates.map(({ role }) => role)]);
  const stored = latestOf(candidates.map(({ role }) => role))?.setting;
  const isSettingStored = known?.isSettingStored || (stored !== undefined && stored === setting);
  const next = (active: string) => ({
    active,
    term: (latest?.term ?? 0) + 1,
    setting: latest?.setting,
    sinceMs: nowMs,
    isSettingStored,
  });
  // A process whose setting is outdated must not take turns with one that has the new value.
  const isNew = !isSettingStored && setting !== undefined && setting !== latest?.setting;
  if (isNew) return { ...next(setting), setting };
  const present = candidates.filter(({ state }) => state === 'present');
  if (latest === undefined) {
    const first =
      onlyOf(candidates.filter(({ state }) => state !== 'absent')) ??
      present.find(({ isAcknowledging }) => isAcknowledging) ??
      onlyOf(present.filter(({ usedAtMs }) => usedAtMs !== undefined));
    if (first?.state === 'present') return next(first.cluster);
    const guess = present.find(({ hasConsumers }) => hasConsumers);
    return guess && { ...next(guess.cluster), term: 0 };
  }
  const { active, term } = latest;
  const current = { ...next(active), term, sinceMs: latest === known ? known.sinceMs : nowMs };
  const holder = present.find(({ cluster }) => cluster === active);
  if (holder?.isAcknowledging) return current;
  const lastMs = Math.max(current.sinceMs, holder?.usedAtMs ?? 0);
  const successor = present.find(({ usedAtMs = 0 }) => usedAtMs > lastMs);
  return successor === undefined ? current : next(successor.cluster);
}

function onlyOf<One>(all: readonly One[]): One | undefined {
  return all.length === 1 ? all[0] : undefined;
}

/**
 * `used`: a consumer may have acknowledged, so the mirror has ended. `unsure`: the cursor may have moved, and the counters that would
 * show a consumer may have begun anew.
 */
export type MirrorState = 'mirror' | 'unsure' | 'used';

/** Judges a partition of a mirror. `isDisturbed` is false if only this process has acknowledged since the last check. */
export function mirrorState(
  checked: MirrorCheck | undefined,
  now: { readonly usage: Usage; readonly newestLedger: bigint | undefined; readonly isDisturbed: boolean },
): MirrorState {
  const { departed, acknowledgedAtMs } = now.usage;
  if (acknowledgedAtMs > 0) return 'used';
  if (!now.isDisturbed) return 'mirror';
  if (departed > 0 && departed !== checked?.departed) return 'used';
  return checked !== undefined && checked.newestLedger === now.newestLedger ? 'mirror' : 'unsure';
}

/** Settles `unsure`. No application has moved to the mirror if it works on the active cluster, or if both have the same backlog. */
export function isStillMirror(
  active: Pick<Candidate, 'isAcknowledging'>,
  plans: readonly { readonly doubted: number; readonly skips: boolean }[],
): boolean {
  return active.isAcknowledging || (plans.length > 0 && plans.every(({ doubted, skips }) => doubted === 0 && !skips));
}
