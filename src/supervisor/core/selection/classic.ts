/** Selects the classic topics that Pulsar's own replicator copies, and whose destinations isthmus looks after. */
import { isPattern, matches } from './patterns.js';
import { namespaceOf } from './settings.js';
import type { ClassicTopicSettings } from './types.js';

export const MISMATCH_CHOICES = ['stop', 'expand'] as const;

/** The part of `classicTopics` that selects subscriptions. */
export type SyncedEntries = ReadonlyMap<string, Pick<ClassicTopicSettings, 'subscriptions'>>;

/** The part of `classicTopics` that selects audits. */
export type AuditedEntries = ReadonlyMap<string, Pick<ClassicTopicSettings, 'audit'>>;

/** A name overrides a pattern, and a longer pattern a shorter one. Undefined if no entry selects the topic. */
export function classicSettingsFor(
  entries: ReadonlyMap<string, ClassicTopicSettings>,
  topic: string,
): ClassicTopicSettings | undefined {
  const rank = (entry: string) => (isPattern(entry) ? entry.length : Number.MAX_SAFE_INTEGER);
  const matching = [...entries].filter(([entry]) => matches(entry, topic)).sort(([a], [b]) => rank(a) - rank(b));
  return matching.length === 0 ? undefined : Object.assign({}, ...matching.map(([, settings]) => settings));
}

/** Returns why an entry cannot be used; undefined if it can. */
export function classicConflict(entries: ReadonlyMap<string, ClassicTopicSettings>, entry: string): string | undefined {
  if (!/^[^/]+\/[^/]+\/[^/]+$/.test(entry)) return 'must be tenant/namespace/topic';
  if (isPattern(namespaceOf(entry))) return 'only the last part of the name may have a *';
  const hasSubscriptions = [...entries.values()].some(({ subscriptions }) => subscriptions !== undefined);
  if (entries.get(entry)?.active !== undefined && !hasSubscriptions) return 'active is set, which needs subscriptions';
  const isIdle =
    entries.get(entry)?.onPartitionMismatch === 'expand' && !classicSettingsFor(entries, entry)?.createTopics;
  return isIdle ? 'onPartitionMismatch is expand, which needs createTopics: true' : undefined;
}
