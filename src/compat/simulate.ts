import { IsthmusError } from '../modules/errors.js';
import * as today from '../simulator/index.js';

/** @deprecated Import it from `isthmus/simulator`. It returns a promise now. */
export function simulate(options?: today.SimulateOptions): Promise<today.SimulationReport> {
  // Without this, a program in JavaScript that does not await the report would see no failure, and pass.
  return Object.defineProperty(today.simulate(options), 'failure', {
    get() {
      throw new IsthmusError('invalidOperation', 'simulate returns a promise now: await it');
    },
  });
}
