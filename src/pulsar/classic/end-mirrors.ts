/** Removes the mirrors and roles of one subscription for `end`. Afterwards each standby is gone, in use, or keeps its role. */
import { entriesText } from '../../supervisor/core/health/index.js';
import { coverOf } from '../../supervisor/core/selection/index.js';
import {
  doubtsAbout,
  isKeptByPulsar,
  judgeLoss,
  type Keeper,
  keeperOf,
  mirrorFactsOf,
  type StandbySigns,
} from '../../supervisor/core/subscriptions/index.js';
import {
  type ClassicSubscription,
  claimOf,
  hasConsumers,
  hasMirrorRole,
  isReplicatedByPulsar,
  WatchedSubscription,
} from './decide/index.js';
import { type ClassicEnding, type ClassicRemains, type Clusters, otherOf, roleOf } from './end-remains.js';
import type { FollowedTopic } from './ports/index.js';
import { installationOf, sideOf } from './sync/index.js';

/** `foreign`: nothing shows that isthmus has created the subscription. `named`: the setting `active` names its cluster. */
export type KeptReason =
  | 'selected'
  | 'used'
  | 'named'
  | 'foreign'
  | 'activeMissing'
  | 'unconfirmed'
  | Extract<Keeper, 'pulsar' | 'otherInstallation' | 'otherProcess'>;

/** The subject of a question: the unknown facts, and the entries that a removal drops. */
export interface Doubt {
  readonly why: string;
  readonly entries: number;
}

type Outcome =
  | { readonly type: 'mirrorRemoved'; readonly doubt?: Doubt | undefined }
  | { readonly type: 'mirrorKept'; readonly reason: KeptReason; readonly doubt?: Doubt };

export type MirrorStep = Readonly<Record<'from' | 'to' | 'cluster' | 'subscription', string>> &
  /** `isWatched`: the standby is no longer synced, and keeps its role. */
  ((Outcome & { readonly isWatched?: true }) | { readonly type: 'roleRemoved' });

/** One subscription on a standby, and its active cluster. */
interface Standby {
  readonly name: string;
  readonly remains: ClassicRemains;
  readonly active: ClassicRemains | undefined;
}

export async function* endSubscription(
  clusters: Clusters,
  name: string,
  ending: ClassicEnding,
): AsyncGenerator<MirrorStep, void, undefined> {
  const isSelected = coverOf(ending.settings.subscriptions, name) === 'listed';
  const left = new Map([...clusters].filter(([, { subscriptions }]) => subscriptions.has(name)));
  const isOfOthers = [...left.values()].some((remains) => {
    const keeper = keeperOn({ name, remains, active: undefined }, remains.subscriptions.get(name), ending);
    return keeper === 'otherInstallation' || keeper === 'otherProcess';
  });
  // The roles belong together, and a later call needs them to know a mirror.
  let keepsRoles = isSelected || isOfOthers || !ending.isComplete;
  for (const [cluster, remains] of [...left]) {
    const from = otherOf(clusters, cluster, name);
    if (from === undefined) continue;
    const place = { from, to: cluster, cluster, subscription: name };
    keepsRoles ||= !ending.isNamed(place);
    if (!ending.isNamed(place)) continue;
    const standby = { name, remains, active: clusters.get(from) };
    const outcome = isSelected ? kept('selected') : await endMirror(standby, ending);
    if (outcome.type === 'mirrorRemoved') left.delete(cluster);
    const keepsRole = outcome.type === 'mirrorKept' && (await needsRole(standby, outcome.reason, ending));
    keepsRoles ||= keepsRole;
    const isWatched = keepsRole && !isSelected && hasMirrorRole(remains.subscriptions.get(name) ?? new Map());
    yield { ...outcome, ...place, ...(isWatched && { isWatched }) };
  }
  for (const [cluster, { followed, subscriptions }] of keepsRoles ? [] : left) {
    const from = roleOf(subscriptions.get(name))?.active;
    if (from === undefined) continue;
    if (!ending.isDryRun) await removeRole(followed, name);
    yield { type: 'roleRemoved', from, to: cluster, cluster, subscription: name };
  }
}

const kept = (reason: KeptReason): Outcome => ({ type: 'mirrorKept', reason });

/** Only its role makes the status watch a standby that no consumer drains. */
async function needsRole(
  { name, remains, active }: Standby,
  reason: KeptReason,
  ending: ClassicEnding,
): Promise<boolean> {
  if (reason === 'unconfirmed' || active === undefined) return true;
  const subscription = remains.subscriptions.get(name);
  if (hasConsumers(subscription)) return false;
  // Without any role, nothing is removed, and the command need not wait for a process.
  const hasRole = (roleOf(subscription) ?? roleOf(active.subscriptions.get(name))) !== undefined;
  return hasRole && !(await ending.isUninstalling());
}

async function endMirror(standby: Standby, ending: ClassicEnding): Promise<Outcome> {
  const { name, remains, active } = standby;
  const { followed, subscriptions } = remains;
  const shown = watched(followed, subscriptions.get(name));
  const keeper = keeperOn(standby, shown.statistics, ending);
  // Without its active cluster, a mirror has the only backlog that is left.
  if (active === undefined || !shown.role?.isCreated)
    return kept(reasonToTell(shown, keeper, ending) ?? (active === undefined ? 'activeMissing' : 'foreign'));
  const before = await look(standby, ending);
  if (before.verdict === 'refused') return kept(before.reason);
  const { doubt } = before;
  if (ending.isDryRun) return { type: 'mirrorRemoved', doubt };
  if (doubt !== undefined) {
    const question = `${name} of ${ending.topic} on ${followed.cluster} may be needed: ${doubt.why}. Remove that subscription and its backlog of ${entriesText(doubt.entries)}?`;
    if (!(await ending.confirm(question))) return { type: 'mirrorKept', reason: 'unconfirmed', doubt };
    // The answer can have taken any time.
    const after = await look(standby, ending);
    if (after.verdict === 'refused') return kept(after.reason);
  }
  await followed.remove(name);
  return { type: 'mirrorRemoved', doubt };
}

type Look =
  | { readonly verdict: 'refused'; readonly reason: KeptReason }
  | { readonly verdict: 'allowed' | 'unproven'; readonly doubt: Doubt | undefined };

/** Reads a mirror again, and judges its removal. */
async function look(standby: Standby, ending: ClassicEnding): Promise<Look> {
  const { name, remains } = standby;
  const { followed } = remains;
  const mirror = watched(followed, (await followed.subscriptions())?.get(name));
  // The counters that would show a consumer begin anew when a broker loads the topic, and that begins a ledger.
  for (const [id, partition] of await followed.partitions()) {
    const { newestLedger, added } = partition;
    mirror.add(id, { newestLedger, added, departed: 0, ...sideOf(followed.cluster, name, partition) });
  }
  const isNamed = ending.settings.active === followed.cluster;
  const signs: StandbySigns = {
    isCreated: mirror.role?.isCreated === true,
    keeper: keeperOn(standby, mirror.statistics, ending),
    isUnused: mirror.isUnused === 'yes' && isNamed ? 'unknown' : mirror.isUnused,
  };
  const verdict = judgeLoss({ type: 'deletion', ...mirrorFactsOf(signs) });
  if (verdict === 'refused') return { verdict, reason: otherKeeper(signs.keeper) ?? 'used' };
  return { verdict, doubt: verdict === 'unproven' ? { why: doubtsAbout(signs), entries: mirror.backlog } : undefined };
}

function watched({ cluster }: FollowedTopic, statistics: ClassicSubscription | undefined): WatchedSubscription {
  const one = new WatchedSubscription(cluster);
  one.noteStatistics(statistics, 0);
  return one;
}

function keeperOn(
  { name, remains, active }: Standby,
  statistics: ClassicSubscription | undefined,
  { topic, stateOn }: ClassicEnding,
): Keeper {
  const isOfPulsar = isKeptByPulsar({
    isReplicated: isReplicatedByPulsar(active?.subscriptions.get(name)),
    sendsBack: active !== undefined && remains.facts.cursors.has(active.followed.cluster),
  });
  const claim = claimOf(Array.from(statistics?.values() ?? [], ({ role }) => role));
  const installation = installationOf(stateOn(remains.followed.cluster), { topic, name, selects: false });
  return keeperOf(claim, installation, isOfPulsar);
}

function otherKeeper(keeper: Keeper): KeptReason | undefined {
  return keeper === 'pulsar' || keeper === 'otherInstallation' || keeper === 'otherProcess' ? keeper : undefined;
}

/** A role can be older than a failover or a move, so each sign of an application is reported first. */
function reasonToTell(one: WatchedSubscription, keeper: Keeper, { settings }: ClassicEnding): KeptReason | undefined {
  if (one.role?.stop !== undefined || one.facts().consumers !== 'none') return 'used';
  return settings.active === one.cluster ? 'named' : otherKeeper(keeper);
}

/** A write replaces all properties, so those of the application are read again just before it. */
async function removeRole(followed: FollowedTopic, name: string): Promise<void> {
  await followed.partitions();
  for (const [partition, { properties }] of (await followed.subscriptions())?.get(name) ?? [])
    await followed.store(name, partition, { role: undefined, marks: {}, properties });
}
