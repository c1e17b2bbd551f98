/** Decides what a process may tell a cluster for which it has been given no rule. */
import { show } from '../../../modules/errors.js';
import type { TopicRule } from '../options.js';
import { MISSING_RULE } from '../topic-rule.js';
import { type ClusterState, memberOf } from './state.js';

/** Returns undefined for all topics. In a cluster that uses rules, a sender that is no peer can be about to join with a rule. */
export function ruleWithout(state: ClusterState | undefined, name: string): TopicRule | undefined {
  if (state === undefined || state.peersWithRule.length === 0) return undefined;
  const isPlainPeer = memberOf(state, name) !== undefined && !state.peersWithRule.includes(name);
  return isPlainPeer ? undefined : MISSING_RULE;
}

export function describeMissingRule(name: string): string {
  const cause = `${show(name)} has had a rule for its topics, and was given without one`;
  return `${cause}, so it gets nothing, and no batch may be deleted. Give it the field topics. For all topics, pass topics: () => true`;
}
