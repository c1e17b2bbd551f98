/** `testBroker` must pass correct brokers for 100 seeds. */
import { randomUUID } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import { startServer } from '../../examples/redis/server.js';
import { redisStore } from '../../examples/tutorial/redis-store.js';
import { setupInMemory, setupOn } from '../../examples/tutorial/test-setup.js';
import { released } from './brokers/released.js';
import { verdictOn } from './brokers/verdict.js';

const OPTIONS = { seeds: 100 };
const TIMEOUT = { timeout: 1_800_000 };

it("testBroker passes the tutorial's broker in memory", TIMEOUT, async () => {
  expect(await verdictOn(setupInMemory, OPTIONS)).toBe('accepted');
});

it('testBroker passes the broker of 0.11.0 without backups', TIMEOUT, async () => {
  expect(await verdictOn(await released(), OPTIONS)).toBe('accepted');
});

it("testBroker passes the tutorial's broker on Redis", TIMEOUT, async () => {
  const { call, kill } = await startServer();
  onTestFinished(kill);
  const onRedis = (cluster: string) => {
    const [hash, backup] = [randomUUID(), randomUUID()];
    return {
      ...setupOn(cluster, redisStore(call, hash)),
      async backUp() {
        await call(['COPY', hash, backup]);
        return () => call<void>(['RENAME', backup, hash]);
      },
      teardown: () => call<void>(['DEL', hash, backup]),
      patienceMs: 2_000,
    };
  };
  // A history mostly waits for the server, so ten run at a time.
  const tens = Array.from({ length: 10 }, (_, i) => Array.from({ length: 10 }, (_, j) => 10 * i + j + 1));
  const verdicts = await Promise.all(tens.map((seeds) => verdictOn(onRedis, { seeds })));
  expect(verdicts.filter((verdict) => verdict !== 'accepted')).toEqual([]);
});
