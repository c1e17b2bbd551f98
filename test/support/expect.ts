import { IsthmusError, type IsthmusErrorCode } from '../../src/modules/errors.js';

/** Returns the code of the `IsthmusError` that `run` throws; undefined if `run` returns. Rethrows all other errors. */
export function refusal(run: () => unknown): IsthmusErrorCode | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    if (error instanceof IsthmusError) return error.code;
    throw error;
  }
}

export function hex(bytes: Uint8Array | undefined): string | undefined {
  return bytes === undefined ? undefined : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('hex');
}

/** Compares bytes. This is much faster than a deep comparison by the test runner. */
export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}
