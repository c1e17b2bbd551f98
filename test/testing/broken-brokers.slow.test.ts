/** With its default settings, `testBroker` must find each planted bug, and shrink its history. The heavy test has more bugs. */
import { expect, it } from 'vitest';
import { sampleOf } from '../support/cases.js';
import {
  FACT_BUGS,
  LATE_PRUNING,
  LAYOUT_FROM_REPLICA,
  oneTopic,
  READ_FROM_REPLICA,
  RETURNING_POSITIONS,
  SIZE_BUGS,
  SMALL_MESSAGES,
  SMALL_REQUESTS,
} from './brokers/one-topic/bugs.js';
import { BROKER_BUGS, released, SENDER_BUGS } from './brokers/released.js';
import { verdictOn } from './brokers/verdict.js';

const IN_ONE_TOPIC = [RETURNING_POSITIONS, LATE_PRUNING, ...FACT_BUGS];

for (const bug of sampleOf([...BROKER_BUGS, ...SENDER_BUGS, ...IN_ONE_TOPIC])) {
  const [name, breaks, ...edits] = bug;
  const load = IN_ONE_TOPIC.includes(bug) ? oneTopic : released;
  it(`testBroker rejects a broker that ${name}`, async () => {
    const verdict = await verdictOn(await load(...edits));
    expect(verdict).toMatch(breaks);
    expect(verdict.match(/^\d+\. /gm)?.length ?? 0).toBeLessThanOrEqual(10);
  });
}

for (const [name, breaks, ...edits] of SIZE_BUGS) {
  it(`testBroker rejects a broker that ${name}`, async () => {
    expect(await verdictOn(await oneTopic(...edits), { seeds: 1 })).toMatch(breaks);
  });
}

it('testBroker passes a broker that reads both its batches and its layout from a replica', async () => {
  expect(await verdictOn(await oneTopic(...READ_FROM_REPLICA, LAYOUT_FROM_REPLICA), { seeds: 10 })).toBe('accepted');
});

it('testBroker passes a broker with small requests, if its `produce` refuses large messages', async () => {
  expect(await verdictOn(await oneTopic(SMALL_REQUESTS, SMALL_MESSAGES), { seeds: 1 })).toBe('accepted');
});
