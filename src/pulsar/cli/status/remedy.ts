/** Writes what operators can do about a problem. */
import type { Remedy } from '../../../supervisor/core/health/index.js';
import type { Suggest } from '../suggest.js';

/** A command comes last, so that it can be pasted as it is. */
export function remedyText({ remedy, command }: Remedy, suggest: Suggest): string {
  return command === undefined ? remedy : `${remedy}: ${suggest(command)}`;
}
