import { IsthmusError } from 'isthmus/dedup-keys';

/** Returns the `IsthmusError` that a call throws. Any other outcome fails the test. */
export function errorOf(call: () => unknown): IsthmusError {
  try {
    call();
  } catch (error) {
    if (error instanceof IsthmusError) return error;
    throw error;
  }
  throw new Error('the call has not thrown');
}
