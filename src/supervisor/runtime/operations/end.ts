/** Ends the replication of a topic in the directions that are no longer selected. */

import { IsthmusError, messageOf, show } from '../../../modules/errors.js';
import { moveOf, type Selection, settingsFor } from '../../core/selection/index.js';
import type { DirectionOperations, NamedDirection } from '../../ports/private/index.js';
import { changed } from './reset.js';
import type { ChangedDirection } from './types.js';

export const STILL_SELECTED = 'the configuration still selects it. Remove it there first';

export interface Ending {
  readonly topic: string;
  /** The directions that have records, as far as the caller wants them ended. */
  readonly directions: readonly NamedDirection[];
  /** A cluster that is lost for good. It must not be among those of the operations. */
  readonly lost: string | undefined;
  readonly isDryRun: boolean;
}

export type EndStep =
  /** With `isLost`, only the subscription on the source was left to remove. */
  | { readonly type: 'removed'; readonly direction: ChangedDirection; readonly isLost: boolean }
  | { readonly type: 'mergesAgain'; readonly cluster: string }
  /** This is the only step then. */
  | { readonly type: 'nothingToEnd'; readonly reason: string };

/** The directions that `endTopic` removes. */
export function unselectedAmong<One extends NamedDirection>(
  selection: Selection,
  topic: string,
  directions: readonly One[],
): readonly One[] {
  const selected = settingsFor(selection, topic).directions;
  const move = selection.moves && moveOf(selection.moves, topic);
  return directions.filter(({ from, to, as }) =>
    as === undefined
      ? !selected.some(([a, b]) => a === from && b === to)
      : move?.from !== from || move.to !== to || move.as !== as,
  );
}

/** Yields each step when it is done. `selection` needs the policies of all clusters if it follows them. */
export async function* endTopic(
  operations: DirectionOperations,
  selection: Selection,
  { topic, directions, lost, isDryRun }: Ending,
): AsyncGenerator<EndStep, void, undefined> {
  const selected = settingsFor(selection, topic).directions;
  const move = selection.moves && moveOf(selection.moves, topic);
  const left = unselectedAmong(selection, topic, directions);
  if (lost !== undefined && (selected.flat().includes(lost) || move?.from === lost)) {
    throw new IsthmusError('invalidOperation', STILL_SELECTED);
  }
  const toLost = lost === undefined ? [] : await operations.directionsToLost(topic, lost, selection);
  const ended = [...toLost, ...left];
  for (const direction of ended) await operations.direction(direction).untilLeft();
  // An operator may have deleted the subscriptions for a lost cluster by hand. Then only the scaling is left.
  const isReplication = ended.length === 0 ? lost !== undefined : ended.some(({ as }) => as === undefined);
  const freed = isDryRun || !isReplication ? [] : operations.clusters.filter((one) => !selected.flat().includes(one));
  const merging: string[] = [];
  try {
    for (const cluster of freed) if (await operations.allowAutomaticMerges(topic, cluster)) merging.push(cluster);
  } catch (error) {
    // The subscriptions would keep all messages. The records stay, because a repeated call finds the topic only by them.
    for (const direction of ended) await operations.direction(direction).remove('subscriptions');
    throw new Error(`${messageOf(error)}. The subscriptions are removed, but not the records, so repeat the command`, {
      cause: error,
    });
  }
  for (const direction of ended) {
    const stored = operations.direction(direction);
    const result = changed(direction, await stored.backlog());
    if (!isDryRun) await stored.remove();
    yield { type: 'removed', direction: result, isLost: direction.to === lost };
  }
  for (const cluster of merging) yield { type: 'mergesAgain', cluster };
  if (ended.length > 0 || merging.length > 0) return;
  const reason = lost === undefined ? STILL_SELECTED : `no cluster keeps messages for ${show(lost)}`;
  yield { type: 'nothingToEnd', reason };
}
