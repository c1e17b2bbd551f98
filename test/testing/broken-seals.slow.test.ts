/** The tests of `testHost` for seals and merges pass for correct hosts, and name each broken duty in their first line. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { HostSetup, OpenHost } from 'isthmus/simulator';
import { expect, it } from 'vitest';
import { leakyHost, type Omission } from '../support/leaky-host.js';
import { verdictOnSeals } from '../support/omissions.js';

type Write = 'append' | 'update';

/** A host whose writes and seals take a lock. The write `early` checks the seal before it has the lock. */
function lockingHost(early?: Write, { stepsBeforeLock = false, hasIntercept = true } = {}) {
  const omits = early === 'append' ? 'lets producers write to a sealed segment' : 'stores copies in a sealed segment';
  return (cluster: string, count: number): HostSetup => {
    const inner = leakyHost(early && { omits })(cluster, count);
    let step = (): Promise<void> | undefined => undefined;
    let lock: Promise<unknown> = Promise.resolve();
    function locked<Result>(work: () => Promise<Result>): Promise<Result> {
      const result = lock.then(async () => {
        // Without this wait, only a statement before the lock can show the race.
        if (!stepsBeforeLock) await Promise.all([step(), nextTurn()]);
        return work();
      });
      lock = result;
      return result;
    }
    async function open(): Promise<OpenHost> {
      const host = await inner.open();
      const { store, segments } = host.layoutHost?.(() => true) ?? expect.unreachable();
      if (!('seal' in segments && 'commit' in store)) return expect.unreachable();
      async function write(call: Write, id: number, work: () => Promise<'stored' | 'sealed'>) {
        if (stepsBeforeLock) await nextTurn();
        if (call === early && (await host.copies.segment(id))?.sealed) return 'sealed';
        if (stepsBeforeLock) await step();
        return locked(work);
      }
      return {
        ...host,
        append: (id, entry) => write('append', id, () => host.append(id, entry)),
        copies: { ...host.copies, update: (id, decide) => write('update', id, () => host.copies.update(id, decide)) },
        layoutHost: () => ({ store, segments: { ...segments, seal: (ids) => locked(() => segments.seal(ids)) } }),
      };
    }
    const intercept = (next: typeof step): void => {
      step = next;
    };
    return { open, ...(hasIntercept && { intercept }) };
  };
}

it.concurrent.each([
  ['synchronous statements', leakyHost()],
  ['fixed partitions', leakyHost({ partitions: true })],
  ['a lock', lockingHost()],
  ['a statement before its lock', lockingHost(undefined, { stepsBeforeLock: true })],
])('a correct host with %s passes', async (_, host) => {
  expect(await verdictOnSeals(host)).toBe('accepted');
});

it.concurrent.each<[Omission, RegExp]>([
  ['lets producers write to a sealed segment', /^a sealed segment takes a write .*`append`/],
  ['stores copies in a sealed segment', /^a sealed segment takes a write .*`update`/],
  ['forgets its seals in a crash', /^a seal does not survive a restart/],
  ['ends a sealed segment at the first page', /^a read says `ended` before the last entry/],
  ['inherits only from the first parent', /^a merged segment does not inherit from both parents/],
  ['inherits only from the last parent', /^a merged segment does not inherit from both parents/],
])('a host that %s fails with that rule', async (omits, rule) => {
  expect(await verdictOnSeals(leakyHost({ omits }))).toMatch(rule);
});

it.concurrent.each<Write>(['append', 'update'])(
  'a host whose %s checks the seal before the lock fails',
  async (call) => {
    for (const options of [{ hasIntercept: false }, { stepsBeforeLock: true }])
      expect(await verdictOnSeals(lockingHost(call, options))).toContain(`\`${call}\` stores an entry after \`seal\``);
  },
);

it('each topic is torn down, also if its test is skipped or it cannot be opened', async () => {
  let topics = 0;
  const counted = (open: HostSetup['open']) => (): HostSetup => {
    topics++;
    return { open, teardown: () => void topics-- };
  };
  expect(await verdictOnSeals(counted(leakyHost({ partitions: true })('east', 1).open))).toBe('accepted');
  expect(await verdictOnSeals(counted(() => Promise.reject(new Error('no disk'))))).toBe('no disk');
  expect(topics).toBe(0);
});
