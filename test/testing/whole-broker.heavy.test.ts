/** `testBroker` must pass correct brokers of any design, and explain what is wrong with a broker or its setup. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { type BrokerFactory, type BrokerMessage, type BrokerSetup, type OpenBroker, testBroker } from 'isthmus/testing';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { setupInMemory } from './brokers/one-topic/test-setup.js';
import { pulling } from './brokers/pulling.js';
import { released, releasedWithBackUp } from './brokers/released.js';
import { verdictOn } from './brokers/verdict.js';

let warnings: unknown[];
beforeEach(() => {
  warnings = [];
  const warn = vi.spyOn(console, 'warn').mockImplementation((line) => warnings.push(line));
  onTestFinished(() => warn.mockRestore());
});

/** Replaces functions of the open broker. */
function changed<Requests extends object>(
  setup: BrokerFactory<Requests>,
  change: (broker: OpenBroker<Requests>) => object,
): BrokerFactory<Requests> {
  return async (cluster) => {
    const made = await setup(cluster);
    return {
      ...made,
      async open(process) {
        const broker = await made.open(process);
        return { ...broker, ...change(broker) };
      },
    };
  };
}

it('testBroker passes the broker of 0.11.0, and names what its setup cannot check', async () => {
  expect(await verdictOn(await released(), { seeds: 5 })).toBe('accepted');
  const duties = [
    'batches that retention deletes before their copy (needs `expire`)',
    'several topics (needs `topics`)',
    'restores (needs `backUp`)',
    'reads from a replica that lags (needs `pauseReplica`)',
  ];
  expect(warnings).toEqual([`Broker: NOT CHECKED with this setup: ${duties.join('; ')}`]);
});

it('with the hook `backUp`, testBroker finds that the broker of 0.11.0 does not heal a restore', async () => {
  expect(await verdictOn(await releasedWithBackUp())).toMatch(
    /^(loss|duplicates): .*is backed up.*goes back to its backup/s,
  );
});

it('testBroker restores twice in some histories, and puts each backup back only once', async () => {
  /** For each history, the backups that were put back. */
  const histories: object[][] = [];
  const counting: typeof setupInMemory = (cluster) => {
    if (cluster === 'east') histories.push([]);
    const made = setupInMemory(cluster);
    return {
      ...made,
      async backUp() {
        const putBack = await made.backUp?.();
        if (putBack === undefined) throw new Error('the setup has no backups');
        return () => {
          histories.at(-1)?.push(putBack);
          return putBack();
        };
      },
    };
  };
  expect(await verdictOn(counting, { seeds: 6 })).toBe('accepted');
  expect(histories.map((backups) => backups.length)).toContain(2);
  expect(histories.filter((backups) => new Set(backups).size < backups.length)).toEqual([]);
});

it('testBroker passes a broker that fetches its copies, and names each missing hook', async () => {
  expect(await verdictOn(pulling(), { seeds: 10 })).toBe('accepted');
  const duties = [
    'splits, merges and buckets (needs `reshape`)',
    'deleted segments (needs `prune`)',
    'batches that retention deletes before their copy (needs `expire`)',
    'several topics (needs `topics`)',
    'failures and races within a call (needs `intercept`)',
    'batches that cannot be opened (needs `interceptDecode`)',
    'restores (needs `backUp`)',
    'reads from a replica that lags (needs `pauseReplica`)',
  ];
  expect(warnings).toEqual([`Broker: NOT CHECKED with this setup: ${duties.join('; ')}`]);
});

it('testBroker passes a broker with its own timers', async () => {
  const setup = pulling({ hasOwnTimers: true });
  const patient: typeof setup = async (cluster) => ({ ...(await setup(cluster)), patienceMs: 20_000 });
  expect(await verdictOn(patient, { seeds: 1 })).toBe('accepted');
});

it('testBroker waits for a slow broker for as long as messages arrive, also without any patience', async () => {
  expect(await verdictOn(pulling({ isSlow: true }), { seeds: 1 })).toBe('accepted');
});

it.each([
  ['waits five minutes for a call whose statements go on', true, /^accepted$/],
  ['gives up a call without statements', false, /^progress: `consume` on east does not return within/],
])('testBroker %s', async (_, hasStatements, expected) => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  let step = (): unknown => undefined;
  const slow = changed(pulling(), (broker) => ({
    async produce(messages: BrokerMessage[]) {
      // The first call shows that the store takes real time.
      if (nowMs === 0) nowMs = await sleep(1).then(() => nextTurn(1));
      return broker.produce(messages);
    },
    async consume() {
      for (; nowMs < 300_000; nowMs += 10_000) await sleep(5, hasStatements && step());
      return broker.consume();
    },
  }));
  const intercept = (given: typeof step) => {
    step = given;
  };
  expect(await verdictOn(async (cluster) => ({ ...(await slow(cluster)), intercept }), { seeds: 1 })).toMatch(expected);
});

it('testBroker finds a copy that travels on, even if no cluster stores it twice', async () => {
  expect(await verdictOn(pulling({ passesOn: true }))).toMatch(/^loops: .* a copy has travelled on/);
});

it('testBroker fails a broker whose loop reports a restore that has not happened', async () => {
  const reporting: BrokerFactory<object> = async (cluster) => {
    const made: BrokerSetup<object> = await pulling()(cluster);
    return {
      open(process) {
        process.onError(Object.assign(new Error('the destination has lost copies'), { code: 'restored' }));
        return made.open(process);
      },
    };
  };
  expect(await verdictOn(reporting, { seeds: 1 })).toMatch(/^reports: east reports `restored` without a restore/);
});

it('testBroker checks the segment of each message by the hash of the setup', async () => {
  const hashKey = (key: string) => key.length << 16;
  const setup = pulling({
    segmentOf: ({ length }) => ({ range: { start: length, end: length }, entryBucketSplits: [] }),
  });
  expect(await verdictOn(setup, { seeds: 1 })).toMatch(/^placement: .*\nThis happens without any fault/);
  expect(await verdictOn(async (cluster) => ({ ...(await setup(cluster)), hashKey }), { seeds: 1 })).toBe('accepted');
});

it('a failure has a few steps in plain words, and its seed gives the same failure again', async () => {
  const setup = await released(['examples/tutorial/layout.ts', 'topic.putWindow(segmentId, producer, window);', '']);
  const verdict = await verdictOn(setup);
  expect(verdict).toMatchInlineSnapshot(`
    "duplicates: the consumer on west gets message 2 (key carla, from east) twice
    1. a producer writes to east, with the keys carla
    2. all faults end, and the clusters catch up
    3. the next request \`store\` from east to west will arrive, but its response will be lost
    4. a producer writes to east, with the keys carla; some time passes
    5. west changes its layout to segments that meet at 0xc000, with 2 buckets
    Then all faults end, and the clusters catch up.
    To run it again, give testBroker the option { seeds: [1] }."
  `);
  expect(await verdictOn(setup, { seeds: [Number(/seeds: \[(\d+)\]/.exec(verdict)?.[1])] })).toBe(verdict);
});

const refuse = () => Promise.reject(new Error('the disk is full'));

it.each<[string, (broker: OpenBroker<object>) => object, RegExp]>([
  ['has no `backlog`', () => ({ backlog: undefined }), /^`backlog` of the broker is undefined: must be a function$/],
  ['has no `requests`', () => ({ requests: undefined }), /^`requests` of the broker is undefined: must be an object$/],
  ['returns its backlog as text', () => ({ backlog: () => '0' }), /^the result of `backlog` is "0": must be a number$/],
  [
    'consumes bare messages',
    () => ({ consume: () => [{ key: 'anna' }] }),
    /^`messages` of a consumed batch is undefined/,
  ],
  ['takes no writes', () => ({ produce: refuse }), /^progress: `produce` on east keeps failing; .*the disk is full/],
  [
    'never changes its layout',
    () => ({ reshape: refuse }),
    /^progress: `reshape` on \w+ keeps failing; .*the disk is full/,
  ],
  ['lacks a request', () => ({ requests: {} }), /^loss: .*`requests` of east has no method `fetch`/],
  [
    'changes a message',
    (broker) => ({ produce: () => broker.produce([{ key: 'anna', value: 'other' }]) }),
    /^unknown: the consumer on east gets .*other/,
  ],
])('testBroker says what is wrong with a broker that %s', async (_, change, expected) => {
  expect(await verdictOn(changed(pulling(), change))).toMatch(expected);
});

it('testBroker refuses a hook `intercept` that never calls `step`, because no fault would strike the store', async () => {
  const verdict = await verdictOn(async (cluster) => ({ ...(await pulling()(cluster)), intercept: () => undefined }));
  expect(verdict).toMatch(/^the hook `intercept` does not report any statement/);
});

it('testBroker closes each process and tears down each cluster, also after a failure', async () => {
  const open = new Set<unknown>();
  const setup = pulling({ passesOn: true });
  const counting: typeof setup = async (cluster) => {
    const made = await setup(cluster);
    open.add(made);
    return {
      async open(process) {
        open.add(process);
        return { ...(await made.open(process)), close: () => process.signal.aborted && open.delete(process) };
      },
      teardown: () => void open.delete(made),
    };
  };
  expect(await verdictOn(counting)).toMatch(/^loops/);
  expect(open.size).toBe(0);
});

it.each([[0], [[]], [[1.5]]])('testBroker refuses the seeds %j before it registers a test', (seeds) => {
  const test = vi.fn();
  expect(() => testBroker(pulling(), test, { seeds })).toThrow(/seed/);
  expect(test).not.toHaveBeenCalled();
});
