/** Checks the option `receivesOnlyFrom`. */
import { checkList, refuseArgument } from '../../../modules/errors.js';

export function declaredSenders(names: readonly string[] = [], cluster: string): ReadonlySet<string> {
  checkList('options.receivesOnlyFrom', names);
  for (const name of names) {
    if (typeof name !== 'string' || name === '' || name === cluster) {
      refuseArgument('a name in options.receivesOnlyFrom', name, 'the name of another cluster');
    }
  }
  return new Set(names);
}
