/** With its default settings, `testBroker` must find each planted bug, and shrink its history. */
import { expect, it } from 'vitest';
import { BROKER_BUGS, released, SENDER_BUGS } from './brokers/released.js';
import { RETURNING_POSITIONS, tutorial } from './brokers/tutorial.js';
import { verdictOn } from './brokers/verdict.js';

it.each([...BROKER_BUGS, ...SENDER_BUGS])('testBroker rejects a broker that %s', async (_, breaks, ...edits) => {
  const verdict = await verdictOn(await released(...edits));
  expect(verdict).toMatch(breaks);
  expect(verdict.match(/^\d+\. /gm)?.length ?? 0).toBeLessThanOrEqual(10);
});

const [name, breaks, ...edits] = RETURNING_POSITIONS;
it(`testBroker rejects a broker that ${name}`, async () => {
  expect(await verdictOn(await tutorial(...edits))).toMatch(breaks);
});
