import { IsthmusError } from '../../modules/errors.js';

/** Guards an invariant of isthmus itself. No input of a host can break one. */
export function assert(condition: boolean, rule: string): asserts condition {
  if (!condition)
    throw new IsthmusError('invalidState', `isthmus has broken its own rule, so please report this: ${rule}`);
}
