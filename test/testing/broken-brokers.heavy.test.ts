/** `testBroker` must find each planted bug with ten different sets of seeds, each as large as its default. */
import type { BrokerFactory } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { messageOf } from '../../src/modules/errors.js';
import { DEFAULT_SEEDS } from '../../src/testing/broker/index.js';
import { searchOn } from '../../src/testing/broker/search.js';
import { FACT_BUGS, LATE_PRUNING, oneTopic, STORE_BUGS } from './brokers/one-topic/bugs.js';
import { BROKER_BUGS, released, SENDER_BUGS } from './brokers/released.js';

/** The first failure of one set of seeds, with its history. It is not shrunk, because that would take most of the time. */
async function firstFailure(setup: BrokerFactory<object>, set: number): Promise<string | undefined> {
  const { search } = await searchOn(async (cluster) => ({ ...(await setup(cluster)), patienceMs: 0 }));
  for (let seed = set * DEFAULT_SEEDS + 1; seed <= (set + 1) * DEFAULT_SEEDS; seed++) {
    const failure = await search.failureOf(await search.historyOf(seed), false);
    if (failure !== undefined) return [messageOf(failure.error), ...search.describe(failure.history)].join('\n');
  }
  return undefined;
}

describe.each([
  ['the broker of 0.11.0', [...BROKER_BUGS, ...SENDER_BUGS], released],
  ['the broker for one topic', [...STORE_BUGS, LATE_PRUNING, ...FACT_BUGS], oneTopic],
])('in %s', (_, bugs, load) => {
  for (const [name, breaks, ...edits] of bugs) {
    it(`each set of seeds finds that the broker ${name}`, { timeout: 900_000 }, async () => {
      const setup = await load(...edits);
      const failures: (string | undefined)[] = [];
      for (let set = 0; set < 10; set++) failures.push(await firstFailure(setup, set).catch(messageOf));
      // Another history can show the same bug through another invariant.
      expect(failures).toEqual(Array(10).fill(expect.stringMatching(/^[a-z]+: |^there is no segment/)));
      expect(failures).toContainEqual(expect.stringMatching(breaks));
    });
  }
});
