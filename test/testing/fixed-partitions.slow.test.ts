/** A host with fixed partitions has no hooks that change its layout. It passes the suites, which still find its faults. */
import { createLayout } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import {
  type AuditedTopicSetup,
  type RegisterTest,
  testAuditedTopic,
  testCopyStore,
  testEntrySource,
  testLockedSubscription,
  testRemoteTopic,
} from 'isthmus/testing';
import { expect, it } from 'vitest';
import { copySetup, heldSubscriptionSetup, newTopic, remoteSetup, sourceSetup } from '../support/memory-suites.js';
import { verdictOf } from '../support/verdict.js';

function fixed<Setup extends { split: unknown; merge?: unknown; prune?: unknown }>(setup: Setup) {
  const { split: _, merge: __, prune: ___, ...rest } = setup;
  return rest;
}

/** Runs a suite, and returns its tests and the reasons of those that it has skipped. */
async function run(suite: (test: RegisterTest) => void) {
  const tests: Parameters<RegisterTest>[1][] = [];
  suite((_, test) => tests.push(test));
  const reasons: string[] = [];
  for (const test of tests) await test({ skip: (reason: string) => reasons.push(reason) });
  return { tests, reasons };
}

function auditedSetup(topic = newTopic()) {
  const append: AuditedTopicSetup['append'] = ({ segmentId }, entries) => {
    for (const entry of entries) topic.append(segmentId, entry);
  };
  return { topic: topic.audited(), append };
}

it.each<[string, (test: RegisterTest) => void]>([
  ['EntrySource', (test) => testEntrySource(() => fixed(sourceSetup()), test)],
  ['CopyStore', (test) => testCopyStore(() => fixed(copySetup()), test)],
  ['RemoteTopic with a window', (test) => testRemoteTopic(() => fixed(remoteSetup({})), test)],
  ['RemoteTopic that is read back', (test) => testRemoteTopic(() => fixed(remoteSetup({ dedup: 'readBack' })), test)],
  ['LockedSubscription', (test) => testLockedSubscription(() => fixed(heldSubscriptionSetup()), test)],
  ['AuditedTopic', (test) => testAuditedTopic(auditedSetup, test)],
])('%s passes without the hook `split`, and most of its tests run to their end', async (_, suite) => {
  const { tests, reasons } = await run(suite);
  expect(reasons.length).toBeLessThan(tests.length);
  expect(reasons.filter((reason) => reason.includes('`split`')).length).toBeLessThan(tests.length / 2);
});

const oneLog = () =>
  new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 1, nowMs: 1 }), maxEntryBytes: 1000 });

it.each<[string, number, (test: RegisterTest) => void]>([
  ['EntrySource', 1, (test) => testEntrySource(() => fixed(sourceSetup(oneLog())), test)],
  ['EntrySource that can split', 2, (test) => testEntrySource(() => sourceSetup(oneLog()), test)],
  ['RemoteTopic with a window', 0, (test) => testRemoteTopic(() => fixed(remoteSetup({}, oneLog())), test)],
  [
    'RemoteTopic that is read back',
    0,
    (test) => testRemoteTopic(() => fixed(remoteSetup({ dedup: 'readBack' }, oneLog())), test),
  ],
  [
    'LockedSubscription',
    0,
    (test) => testLockedSubscription(() => ({ ...fixed(heldSubscriptionSetup(oneLog())), segmentIds: [0] }), test),
  ],
  ['AuditedTopic', 0, (test) => testAuditedTopic(() => auditedSetup(oneLog()), test)],
])('%s passes on a topic with one segment, and skips %i of its tests for that', async (_, skipped, suite) => {
  const { reasons } = await run(suite);
  expect(reasons.filter((reason) => reason.includes('one active segment'))).toHaveLength(skipped);
});

it('a source with one segment that ignores acknowledgements is refused', async () => {
  const setup = () => {
    const { source, ...rest } = fixed(sourceSetup(oneLog()));
    return { ...rest, source: { ...source, acknowledge: async () => undefined } };
  };
  expect(await verdictOf((test) => testEntrySource(setup, test))).toBe('an acknowledgement is never counted');
});

it('a source with fixed partitions whose watch ends at once is refused', async () => {
  const setup = () => {
    const { source, ...rest } = fixed(sourceSetup());
    async function* layouts(signal: AbortSignal) {
      for await (const layout of source.layouts(signal)) {
        yield layout;
        return;
      }
    }
    return { ...rest, source: { ...source, layouts } };
  };
  expect(await verdictOf((test) => testEntrySource(setup, test))).toBe('the watch ends before its signal aborts');
});

it('a source with fixed partitions that gives another process other entries is refused', async () => {
  const setup = () => ({ ...fixed(sourceSetup()), reopen: () => sourceSetup().source });
  expect(await verdictOf((test) => testEntrySource(setup, test))).not.toBe('accepted');
});
