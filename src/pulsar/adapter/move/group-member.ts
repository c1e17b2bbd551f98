/** The members of a group that is cut over. */

import { isRetryTopic, type Move, type Moves, namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { GroupMember } from '../../../supervisor/ports/private/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import { directionNames, required } from '../topic/index.js';
import { begunOf, checkedBegun, cutoverPorts, type MoveEnds } from './cutover.js';
import { retryTopicsOf, topicsOf } from './inventory/index.js';
import { MoveRecords } from './record.js';
import { runningClients } from './running-clients.js';

/**
 * Rejects if the move has not begun. It also rejects if one of its topics is another one now, except for an undo, which has to let
 * the applications in all the same.
 */
export async function groupMember(ends: MoveEnds, { isUndo = false } = {}): Promise<GroupMember> {
  const begun = await (isUndo ? begunOf : checkedBegun)(ends);
  const { move, to, subscriptionPrefix } = ends;
  const records = new MoveRecords(to.state, directionNames(subscriptionPrefix, move).store);
  return {
    topic: move.topic,
    ports: cutoverPorts({ ...ends, stopsKeepingLater: true }, begun),
    record: { load: () => records.group(), store: (record) => records.setGroup(record) },
    clients: runningClients(ends, begun),
  };
}

/** Returns the retry and dead-letter topics that are moved with some sources of one cluster, and that `group` lacks. */
export async function movedRetryTopics(
  admin: PulsarAdmin,
  sources: readonly Pick<Move, 'topic' | 'from' | 'to' | 'as'>[],
  moves: Moves,
  group: ReadonlySet<string>,
): Promise<readonly string[]> {
  const found: string[] = [];
  for (const namespace of new Set(sources.map(({ topic }) => namespaceOf(topic)))) {
    const topics = await topicsOf(admin, namespace, 0);
    if (![...topics].some((topic) => isRetryTopic(topic) && !group.has(topic))) continue;
    const reads = sources
      .filter(({ topic }) => topics.has(topic))
      .map(async (move) => {
        const listed = await admin.classic.subscriptions(`persistent://${move.topic}`);
        const subscriptions = listed.type === 'notFound' ? [] : [...required(listed, move.topic)];
        return retryTopicsOf(
          move,
          moves,
          subscriptions.map(([name, { backlogs }]) => ({ name, ranges: backlogs })),
          topics,
        );
      });
    for (const { topic, state } of (await Promise.all(reads)).flat()) if (state === 'moved') found.push(topic);
  }
  return found.filter((topic) => !group.has(topic));
}
