/** A host with fixed partitions has no hooks that change its layout. It passes the suites, which still find its faults. */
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

function auditedSetup() {
  const topic = newTopic();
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
  const tests: Parameters<RegisterTest>[1][] = [];
  suite((_, test) => tests.push(test));
  const reasons: string[] = [];
  for (const test of tests) await test({ skip: (reason: string) => reasons.push(reason) });
  expect(reasons.length).toBeLessThan(tests.length);
  expect(reasons.filter((reason) => reason.includes('`split`')).length).toBeLessThan(tests.length / 2);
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
