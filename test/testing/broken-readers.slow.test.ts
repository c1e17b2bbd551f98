/** The suite for the reader of a log passes for right readers, and fails for each broken duty. */
import { testSourceLog } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { FAULTS, logSetup, RIGHT_VARIANTS, type Variant } from '../support/source-log.js';
import { verdictOf } from '../support/verdict.js';

describe.concurrent.each([undefined, ...RIGHT_VARIANTS])('a right reader (%s)', (variant) =>
  testSourceLog(() => logSetup(variant), it),
);

it.concurrent.each(Object.entries(FAULTS))('a reader that %s fails the suite', (fault, [title, rule]) => {
  const tests: (() => Promise<void>)[] = [];
  testSourceLog(
    () => logSetup(fault as Variant),
    (name, test) => void (name.includes(title) && tests.push(test)),
  );
  expect(tests).toHaveLength(1);
  return expect(tests[0]?.()).rejects.toThrow(rule);
});

it.concurrent.each<[Variant, RegExp]>([
  ['asks for upTo after the fetch', /^`upTo` passes the record at/],
  ['never exceeds maxBytes', /^a record that is larger than maxBytes is not read/],
  ['skips the rest of a batch', /^a read after a position within a batch/],
])('the first failure of a reader that %s names that rule', async (fault, rule) => {
  expect(await verdictOf((test) => testSourceLog(() => logSetup(fault), test))).toMatch(rule);
});

it('without lastPosition, another process finds the records to delete ahead of a paused reader', async () => {
  const setup = async () => {
    const { log, ...hooks } = await logSetup('checks for deleted records only when it seeks');
    return { ...hooks, log: { source: log.source, cursor: log.cursor, read: log.read } };
  };
  const verdict = verdictOf((test) =>
    testSourceLog(setup, (name, work) => name.includes('paused') && test(name, work)),
  );
  expect(await verdict).toMatch(/^a running reader passes deleted records/);
});
