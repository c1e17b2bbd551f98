/** A property test that you can adapt to your own host. Run it with `npx tsx --test tutorial/replicator.test.ts`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { applyShape, shapeFrom } from './layout.js';
import { produce } from './produce.js';
import { respond } from './protocol.js';
import { runReplicator } from './replicator.js';
import { isReplicated, type Message, memoryStore } from './store.js';

// In each round, both clusters get a random shape, so their segments split and merge.
const arbShape = fc.subarray([0x4000, 0x8000, 0xc000]).map((starts) => shapeFrom([0, ...starts]));
const arbRound = fc.record({
  eastShape: arbShape,
  westShape: arbShape,
  keys: fc.array(fc.constantFrom('anna', 'ben', 'carla', 'dan', 'eve', 'lena'), { minLength: 1, maxLength: 4 }),
  batches: fc.constantFrom(1, 1, 1, 2, 3, 70), // 70 batches are more than the replicator reads at once
  restarts: fc.boolean(),
  steps: fc.nat(40),
});
const arbFaults = fc.array(fc.constantFrom('none', 'none', 'lose request', 'lose response'), { size: 'medium' });

const property = fc.asyncProperty(fc.scheduler(), fc.array(arbRound), arbFaults, async (scheduler, rounds, faults) => {
  const east = memoryStore('east');
  const west = memoryStore('west');

  // The scheduler ends all waits in a random order, so requests and responses overtake each other.
  const wait = () => scheduler.schedule(Promise.resolve());
  const nextFaults = faults.values();
  async function post(body: string): Promise<string> {
    const fault = nextFaults.next().value;
    await wait();
    if (fault === 'lose request') throw new Error(fault);
    const response = respond(west, body);
    await wait();
    if (fault === 'lose response') throw new Error(fault);
    return response;
  }

  // The requests of a stopped replicator still arrive, as after a crash.
  const errors: unknown[] = [];
  function start(): AbortController {
    const stop = new AbortController();
    void runReplicator({ source: east, post, wait, onError: (error) => errors.push(error), signal: stop.signal });
    return stop;
  }

  let replicator = start();
  const sent: Message[] = [];
  for (const { eastShape, westShape, keys, batches, restarts, steps } of rounds) {
    applyShape(east, eastShape);
    applyShape(west, westShape);
    for (let batch = 0; batch < batches; batch++) {
      const messages = keys.map((key, i) => ({ key, value: `${sent.length + i}` }));
      produce(east, messages);
      sent.push(...messages);
    }
    if (restarts) {
      replicator.abort();
      replicator = start();
    }
    await scheduler.waitNext(steps);
  }

  // Let the replicator catch up, and the last requests arrive.
  for (let i = 0; i < 1_000 && !isReplicated(east); i++) await scheduler.waitNext(20);
  replicator.abort();
  await scheduler.waitIdle();
  assert.ok(isReplicated(east), `the replicator stalls; its last error is ${errors.at(-1)}`);

  // The sort is stable, so this comparison finds a lost, a duplicated and a reordered message.
  const byKey = (a: Message, b: Message) => a.key.localeCompare(b.key);
  const stored = west.read().flatMap(({ batches }) => batches.flat());
  assert.deepEqual(stored.sort(byKey), sent.sort(byKey));
});

// To try other histories, remove the seed and raise the number of runs.
const options = { seed: 1, numRuns: 50, includeErrorInReport: true };
test('west gets each message once, and each key in order', () => fc.assert(property, options));
