/** Reads the setting `subscriptions`: names, patterns with `*`, and exclusions, which begin with `!`. */
import { classicSettingsFor } from './classic.js';
import { isPattern, matches, matchesPart } from './patterns.js';
import { settingsFor } from './settings.js';
import type { Selection } from './types.js';

type Entries = readonly string[];

const isExclusion = (entry: string) => entry.startsWith('!');

/** A name overrides a pattern, and a longer pattern a shorter one. In a tie, the exclusion holds. An empty list excludes all. */
export function coverOf(entries: Entries | undefined, name: string): 'listed' | 'excluded' | 'unlisted' {
  if (entries === undefined) return 'unlisted';
  if (entries.length === 0 || entries.includes(`!${name}`)) return 'excluded';
  // Pulsar allows `*` and `!` in a name.
  if (entries.includes(name)) return 'listed';
  const longest = (patterns: Entries) =>
    Math.max(0, ...patterns.filter((one) => matchesPart(one, name)).map(({ length }) => length));
  const listed = longest(entries.filter((one) => !isExclusion(one)));
  const excluded = longest(entries.filter(isExclusion).map((one) => one.slice(1)));
  return listed > excluded ? 'listed' : excluded > 0 ? 'excluded' : 'unlisted';
}

/** The subscriptions that the entries name, and those of `found` that they select. */
export function listedSubscriptions(entries: Entries = [], found: Iterable<string> = []): string[] {
  const named = entries.filter((one) => !isExclusion(one) && !isPattern(one));
  return [...new Set([...named, ...found])].filter((name) => coverOf(entries, name) === 'listed');
}

export function unlistedSubscriptions(entries: Entries | undefined, found: Iterable<string>): string[] {
  return [...new Set(found)].filter((name) => coverOf(entries, name) === 'unlisted').sort();
}

export function hasSubscriptionPattern(entries: Entries = []): boolean {
  return entries.some((one) => !isExclusion(one) && isPattern(one));
}

/** The cursors of the brokers, and the subscriptions of an audit, whatever its prefix is. */
const INTERNAL = /^(__compaction$|pulsar\.dedup$|pulsar\.repl\.)|\.audit\.(to|from)-/;

/** False for a durable subscription that no pattern may select, and that needs no exclusion. */
export function isSelectable(name: string, subscriptionPrefix: string): boolean {
  return !name.startsWith(`${subscriptionPrefix}.`) && !INTERNAL.test(name);
}

/** The setting `subscriptions` of a topic. Undefined if no entry has decided about it. */
export function subscriptionsFor(selection: Selection, topic: string, isClassic: boolean): Entries | undefined {
  if (isClassic) return classicSettingsFor(selection.classicTopics ?? new Map(), topic)?.subscriptions;
  const { subscriptions, directions } = settingsFor(selection, topic);
  if (subscriptions.length > 0 && directions.length > 0) return subscriptions;
  const isSet = [...selection.topics].some(([entry, own]) => own.subscriptions !== undefined && matches(entry, topic));
  return isSet ? subscriptions : undefined;
}
