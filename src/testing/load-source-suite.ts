/**
 * The acceptance suite for `LoadSource`. Pass `it` or `test` of your test runner, and a `setup` that creates a fresh topic for each
 * test. Each failure message names the broken rule.
 */
import type { LoadSource } from '../supervisor/ports/index.js';
import { check, checkEqual, type RegisterTest, type SuiteSetup, testsOf } from './suite/index.js';

/** A fresh topic without subscriptions. */
export interface LoadSourceSetup extends SuiteSetup {
  readonly source: LoadSource;
  /** The ids of all segments of the topic. */
  readonly segmentIds: readonly number[];
  /** Connects `consumers` consumers to a subscription, and creates it if needed. */
  connect(subscription: string, consumers: number): Promise<void> | void;
}

/** Creates a fresh topic for one test. */
export type LoadSourceFactory = () => Promise<LoadSourceSetup> | LoadSourceSetup;

/** Registers the tests of `LoadSource`. */
export function testLoadSource(setup: LoadSourceFactory, test: RegisterTest): void {
  const it = testsOf('LoadSource', setup, test);

  it('load statistics are reported only for existing segments, and all their values are finite and non-negative', async (made) => {
    const { source, segmentIds } = made;
    const { loads } = await source.read();
    for (const [segmentId, load] of loads) {
      check(segmentIds.includes(segmentId), `segment ${segmentId} has a load, but does not exist`);
      const { msgRateIn, bytesRateIn, msgRateOut, bytesRateOut, changedAtMs } = load;
      const numbers = [msgRateIn, bytesRateIn, msgRateOut, bytesRateOut, changedAtMs];
      check(
        numbers.every((number) => Number.isFinite(number) && number >= 0),
        `segment ${segmentId} has a load of [${numbers.join()}]: every number must be finite and not negative`,
      );
    }
  });

  it('the reported number of consumers is that of the subscription with the most consumers', async ({
    source,
    connect,
    eventually,
  }) => {
    checkEqual((await source.read()).consumers, 0, 'a topic without consumers reports consumers');
    const connected = async (subscription: string, count: number, most: number) => {
      await connect(subscription, count);
      const isTold = async () => (await source.read()).consumers === most;
      await eventually(
        isTold,
        `the subscription with the most consumers has ${most}, but the topic reports another number`,
      );
    };
    await connected('x', 2, 2);
    await connected('y', 3, 3);
    await connected('z', 1, 3);
  });
}
