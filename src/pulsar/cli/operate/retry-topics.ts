/** A cut-over and the end of a move also apply to the retry and dead-letter topics that are moved with its topic. */
import { possibleOwners } from '../../../supervisor/core/selection/index.js';
import type { Direction } from './session.js';

type Known = ReadonlyMap<string, readonly Direction[]>;

/** The topic whose move a retry topic follows. */
function ownerOf(known: Known, topic: string): string | undefined {
  const owner = possibleOwners(topic).find((name) => known.has(name));
  if (owner === undefined) return undefined;
  const derived = (known.get(owner) ?? []).flatMap(({ as }) =>
    as === undefined ? [] : as + topic.slice(owner.length),
  );
  return known.get(topic)?.some(({ as }) => as !== undefined && derived.includes(as)) ? owner : undefined;
}

/** Returns the retry and dead-letter topics of the named topics, unless they are named too. */
export function retryTopicsAmong(known: Known, named: readonly string[]): readonly string[] {
  const owners = new Set(named);
  const follows = (topic: string): boolean => {
    const owner = ownerOf(known, topic);
    return owner !== undefined && (owners.has(owner) || follows(owner));
  };
  return [...known.keys()].filter((topic) => !owners.has(topic) && follows(topic));
}
