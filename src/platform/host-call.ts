import { messageOf } from '../modules/errors.js';

/** Calls an application callback. An exception or rejection is reported as a process warning, and is not rethrown. */
export function callHost<T>(name: string, call: () => T): T | undefined {
  try {
    const result = call();
    if (result instanceof Promise) result.catch((error: unknown) => warn(name, error));
    return result;
  } catch (error) {
    warn(name, error);
    return undefined;
  }
}

function warn(name: string, error: unknown): void {
  const detail = error instanceof Error ? error.stack : undefined;
  process.emitWarning(`${name} threw an error: ${messageOf(error)}`, {
    type: 'IsthmusWarning',
    ...(detail === undefined ? {} : { detail }),
  });
}
