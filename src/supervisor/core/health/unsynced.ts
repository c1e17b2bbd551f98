/** A subscription counts as synced only with all its figures. This names those that lack one, although nothing fails. */
import type { TopicFacts } from './facts.js';
import type { Condition } from './types.js';

const code = 'failoverAtRisk';

export function* unsyncedConditions({
  topic,
  isClassic,
  subscriptions,
  unsynced = [],
}: TopicFacts): Iterable<Condition> {
  for (const subscription of unsynced) {
    const cause = 'it is not synced, because no cluster that replicates the topic is known to be the active one';
    const remedy =
      'name the cluster of its consumers in the setting active, and replicate the topic in both directions';
    yield { code, place: { topic, subscription }, cause, remedy };
  }
  for (const { subscription, from, to, failure, misses, repeats, skips } of subscriptions) {
    // Of a scalable topic, only one process has the figures.
    if (failure !== undefined || ((misses ?? skips) === undefined && !isClassic)) continue;
    const place = { topic, from, to, subscription };
    const target = [topic, subscription, '--from', from, '--to', to];
    if (skips === undefined && !isClassic) {
      const cause = `a failover may skip messages: the backlog is smaller on ${to} than on ${from}, as after a replay`;
      const remedy = `let the consumers on ${from} process its backlog before a failover, or rewind the subscription on ${to}`;
      yield { code, place, cause, remedy, command: ['resync', ...target] };
    } else if (misses === undefined || skips === undefined) {
      const cause = `it is not known what a failover would miss or skip, because the backlogs on ${from} and ${to} could not be compared`;
      const remedy = `let the consumers on ${from} process its backlog before a failover. To count the difference`;
      yield { code, place, cause, remedy, command: ['switch', ...target, '--dry-run'] };
    } else if (repeats === undefined) {
      const cause = `${to} has no position of the consumers yet, so a failover can repeat its whole backlog`;
      yield { code, place, cause, remedy: `let the consumers run on ${from}` };
    }
  }
}
