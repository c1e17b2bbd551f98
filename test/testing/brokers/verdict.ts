import { type BrokerFactory, type BrokerTestOptions, testBroker } from 'isthmus/testing';
import { verdictOf } from '../../support/verdict.js';

/** Runs `testBroker`. A broker in memory does nothing in real time, so by default the test does not wait for it. */
export function verdictOn<Requests extends object>(
  setup: BrokerFactory<Requests>,
  options: BrokerTestOptions = {},
): Promise<string> {
  return verdictOf((test) =>
    testBroker(async (cluster) => ({ patienceMs: 0, ...(await setup(cluster)) }), test, options),
  );
}
