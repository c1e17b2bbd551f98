/** How many records the tests of long logs and large writes use. */
import { IsthmusError, show } from '../../modules/errors.js';
import { needed } from '../suite/index.js';

/** More than the largest common page of a server or chunk of a client, which has 10,000 records. */
const MOST_RECORDS = 12_000;

/** Returns the number of records for a test that needs `maxRecords`. Without it, skips the test and names `duty` as unchecked. */
export function allowedRecords(maxRecords: number | undefined, duty: string): number {
  const count = Math.min(needed(maxRecords, 'maxRecords', duty), MOST_RECORDS);
  if (Number.isInteger(count) && count > 0) return count;
  throw new IsthmusError(
    'invalidArgument',
    `maxRecords is ${show(maxRecords)}: must be a positive integer or Infinity`,
  );
}
