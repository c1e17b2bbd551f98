import type { EntrySource } from 'isthmus';

/** The source without its optional members. */
export function requiredOf(source: EntrySource): EntrySource {
  const { cluster, layouts, read, acknowledge, acknowledged, lastPosition, backlog, release } = source;
  return { cluster, layouts, read, acknowledge, acknowledged, lastPosition, backlog, release };
}
