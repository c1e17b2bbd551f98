/** Registers the laws of a pure module as fast-check properties. */
import fc from 'fast-check';
import { messageOf } from '../../modules/errors.js';
import type { RegisterTest } from '../suite/index.js';

/** Registers a test that fails, with a reduced input, unless `holds` ends without an error for all generated inputs. */
export type Law = <Input>(title: string, inputs: fc.Arbitrary<Input>, holds: (input: Input) => Promise<void>) => void;

export function lawsOf(module: string, test: RegisterTest): Law {
  return (title, inputs, holds) =>
    test(`${module}: ${title}`, async () => {
      const run = await fc.check(fc.asyncProperty(inputs, holds));
      if (!run.failed) return;
      const cause = run.errorInstance;
      throw new Error(`${messageOf(cause)}\n${await fc.asyncDefaultReportMessage(run)}`, { cause });
    });
}

/** The numbers in ascending order, each once. */
export function sortedSet(numbers: Iterable<number>): number[] {
  return [...new Set(numbers)].sort((a, b) => a - b);
}
