/** Tests how the acceptance suites report inapplicable tests, missing setup hooks and failed comparisons. */
import type { CursorRecord } from 'isthmus';
import { type RegisterTest, testCopyStore, testCursorStore, testRemoteTopic } from 'isthmus/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { copySetup, cursorSetup, remoteSetup } from '../support/memory-suites.js';
import { verdictOf } from '../support/verdict.js';

it('a test that needs a hook that the setup does not provide is reported as skipped, and the reason names the hook', async () => {
  const skipped: string[] = [];
  const tests: (() => Promise<void>)[] = [];
  const register: RegisterTest = (name, test) => {
    if (/failed to write|cut connection|barrier entry is stored after all/.test(name)) {
      tests.push(() => test({ skip: (reason: string) => skipped.push(reason) }));
    }
  };
  testRemoteTopic(() => {
    const { failNextWrite: _, disconnect: __, ...setup } = remoteSetup({});
    return setup;
  }, register);
  for (const test of tests) await test();
  expect(skipped).toEqual([
    'the setup has no `failNextWrite`, so the rest of this rule is not tested',
    'the setup has no `disconnect`, so the rest of this rule is not tested',
    'this remote is not read back',
  ]);
});

it('a failed check of an acceptance suite shows the expected and the found value', async () => {
  const forgetful = () => {
    const { store, ...setup } = cursorSetup();
    const load = async () =>
      new Map(
        [...(await store.load())].map(([id, record]): [number, CursorRecord] => [id, { ...record, drained: false }]),
      );
    return { ...setup, store: { ...store, load } };
  };
  const verdict = await verdictOf((test) => testCursorStore(forgetful, test));
  expect(verdict).toMatch(/^a loaded record differs from the written one: expected \[.*true.*\], found \[.*false.*\]$/);
});

async function linesOf(suite: (test: RegisterTest) => void): Promise<unknown[]> {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  expect(await verdictOf(suite)).toBe('accepted');
  return warn.mock.calls.flat();
}

it('a suite names in one line the duties that it could not check, each with its missing hook', async () => {
  const bare = () => {
    const { copies, reopen, stored } = copySetup();
    return { copies, reopen, stored };
  };
  expect(await linesOf((test) => testCopyStore(bare, test))).toEqual([
    'CopyStore: NOT CHECKED with this setup: failed writes (needs `failNextWrite`); ' +
      'sealed segments, and what their children inherit (needs `split`); failures and races within a call (needs `intercept`)',
  ]);
});

it('the parts of a suite share one line, which has the title of a test for an uncommon hook', async () => {
  const setup = () => {
    const { merge: _, disconnect: __, ...rest } = remoteSetup({});
    return rest;
  };
  expect(await linesOf((test) => testRemoteTopic(setup, test))).toEqual([
    expect.stringMatching(
      /^RemoteTopic: NOT CHECKED .*cut connection.* \(needs `disconnect`\); merges, .*\(needs `merge`\)$/,
    ),
  ]);
});

it('a suite prints no line if its setup has all hooks, although some tests do not apply to the adapter', async () => {
  expect(await linesOf((test) => testRemoteTopic(() => remoteSetup({}), test))).toEqual([]);
});
