/** A log or a shard, as the host has described it, with its values checked and copied. */

import { checkFunctions } from '../../../modules/errors.js';
import type { Origin } from '../contract/batch.js';
import { originOf, refuse } from '../contract/checks.js';
import { checkPosition } from '../contract/span.js';
import type { ParentShard, TopicShard } from '../contract/topic.js';

interface Parent extends Origin {
  readonly isDeleted: boolean;
}

export interface Source<Item, Whole extends Iterable<Item>> {
  readonly log: TopicShard<Item, Whole>;
  readonly read: TopicShard<Item, Whole>['read'];
  readonly origin: Origin;
  readonly parents: readonly Parent[];
  /** The saved cursor, or the `startAfter` of a new source. */
  readonly start: bigint;
  readonly isNew: boolean;
}

export function checkedSource<Item, Whole extends Iterable<Item>>(
  { log, read }: Pick<Source<Item, Whole>, 'log' | 'read'>,
  parents: TopicShard<Item, Whole>['parents'] = [],
): Source<Item, Whole> {
  checkFunctions('log', log, 'read');
  for (const name of ['saveCursor', 'firstPosition', 'lastPosition'] as const)
    if (log[name] !== undefined) checkFunctions('log', log, name);
  const { cursor } = log;
  const isNew = typeof cursor === 'object' && cursor !== null;
  if (cursor === undefined || cursor === null) refuse('cursor', cursor, 'a new source needs { startAfter: -1 }');
  const start = isNew ? checkPosition('startAfter', cursor.startAfter) : checkPosition('cursor', cursor);
  if (!Array.isArray(parents)) refuse('parents', parents, 'must be a list');
  return { log, read, origin: originOf(log), parents: parents.map(checkedParent), start, isNew };
}

/** Returns undefined if the host has given a saved cursor. */
export function startAfterOf({ isNew, start }: Source<unknown, Iterable<unknown>>): bigint | undefined {
  return isNew ? start : undefined;
}

function checkedParent(parent: ParentShard): Parent {
  const origin = originOf(parent);
  const { isDeleted = false } = parent;
  if (typeof isDeleted !== 'boolean') refuse('isDeleted of a parent', isDeleted, 'must be true or false');
  return { ...origin, isDeleted };
}
