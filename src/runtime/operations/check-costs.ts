/** Names the limits of classic topics under which the audit or the follower can disturb applications. */
import { observerCosts } from '../../core/comparison/index.js';
import { messageOf } from '../../core/errors.js';
import { placeText } from '../../core/health/index.js';
import { classicSettingsFor, type Selection } from '../../core/selection/index.js';
import { ConcurrencyLimit } from '../../platform/index.js';
import type { ClassicTopics, PlacedFinding } from '../../ports/index.js';

const AT_ONCE = 8;

export async function costFindings(
  { classicTopics: entries = new Map() }: Selection,
  clusters: ReadonlyMap<string, ClassicTopics>,
  topics: Iterable<string>,
): Promise<readonly PlacedFinding[]> {
  const turns = new ConcurrencyLimit(AT_ONCE);
  const asked = [...topics].flatMap((topic) => {
    const { audit: isAudited = false, subscriptions = [] } = classicSettingsFor(entries, topic) ?? {};
    const isFollowed = subscriptions.length > 0;
    return Array.from(isAudited || isFollowed ? clusters : [], async ([cluster, ports]) => {
      const place = { topic, cluster };
      const advice = { severity: 'advice', code: 'policyLimits', place, where: placeText(place) } as const;
      try {
        const limits = await turns.run(() => ports.limits(topic));
        return Array.from(limits ? observerCosts(limits, { isAudited, isFollowed }) : [], (cost) => ({
          ...advice,
          ...cost,
        }));
      } catch (error) {
        const what = `its backlog quota and dispatch rate were not checked: ${messageOf(error)}`;
        return [{ ...advice, what, remedy: 'remove the cause, and check again' }];
      }
    });
  });
  return (await Promise.all(asked)).flat();
}
