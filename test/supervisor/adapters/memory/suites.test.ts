/**
 * Runs the acceptance suites on a topic in memory. Also runs the suites for layouts on faulty implementations, for which they
 * must fail.
 */

import type { Layout } from 'isthmus';
import {
  testCopyStore,
  testCursorStore,
  testEntrySource,
  testLayoutStore,
  testLockedSubscription,
  testRemoteTopic,
  testSegmentHost,
} from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import type { LayoutHost } from '../../../../src/supervisor/ports/index.js';
import {
  copySetup,
  cursorSetup,
  heldSubscriptionSetup,
  newTopic,
  remoteSetup,
  sourceSetup,
} from '../../../support/memory-suites.js';
import { planningHost } from '../../../support/planning-host.js';
import { verdictOf } from '../../../support/verdict.js';

const atomic = () => newTopic().layoutHost();

describe('in-memory topic whose layout isthmus writes', () => {
  testLayoutStore(() => {
    const topic = newTopic();
    return { host: topic.layoutHost(), reopen: () => topic.layoutHost() };
  }, it);
  testSegmentHost(() => ({ host: atomic() }), it);
});

describe('in-memory topic that performs operations', () => {
  testLayoutStore(() => ({ host: planningHost(newTopic()) }), it);
  testSegmentHost(() => ({ host: planningHost(newTopic()) }), it);
});

describe('in-memory topic as the source', () => testEntrySource(sourceSetup, it));

describe('in-memory subscription', () => testLockedSubscription(heldSubscriptionSetup, it));

describe('in-memory cursors', () => testCursorStore(cursorSetup, it));

describe('in-memory topic that stores copies', () => testCopyStore(copySetup, it));

describe.each([
  { dedup: 'window', failStop: true },
  { dedup: 'window', failStop: false },
  { dedup: 'readBack', failStop: true },
  { dedup: 'readBack', failStop: false },
] as const)('in-memory remote with $dedup, fail-stop $failStop', (options) => {
  testRemoteTopic(() => remoteSetup(options), it);
});

const verdict = (host: () => LayoutHost) =>
  verdictOf((test) => {
    for (const suite of [testLayoutStore, testSegmentHost]) suite(() => ({ host: host(), patienceMs: 200 }), test);
  });

describe('broken in-memory adapters for layouts', () => {
  it.each<[string, (host: ReturnType<typeof atomic>) => LayoutHost, RegExp]>([
    [
      'a store that accepts changes to an outdated layout',
      ({ store, segments }) => ({
        segments,
        store: { ...store, commit: async (_, layout: Layout) => store.commit((await store.load()).epoch, layout) },
      }),
      /a commit on an epoch that is not stored returns committed/,
    ],
    [
      'a store that refuses every change',
      ({ store, segments }) => ({ segments, store: { ...store, commit: async () => ({ type: 'conflict' }) } }),
      /a commit on the stored epoch is refused/,
    ],
    [
      'a watch that yields no changes',
      ({ store, segments }) => ({
        segments,
        store: {
          ...store,
          async *watch() {
            yield await store.load();
          },
        },
      }),
      /the watch ends before its signal aborts/,
    ],
    [
      'a watch that repeats a layout',
      ({ store, segments }) => ({
        segments,
        store: {
          ...store,
          async *watch(signal: AbortSignal) {
            for await (const layout of store.watch(signal)) {
              yield layout;
              yield layout;
            }
          },
        },
      }),
      /repeats or reorders epochs/,
    ],
    [
      'a host whose seals are not stored',
      ({ store, segments }) => ({ store, segments: { ...segments, seal: async () => undefined } }),
      /not listed as sealed/,
    ],
    [
      'a host that forgets created segments',
      ({ store, segments }) => ({
        store,
        segments: { ...segments, list: async () => (await segments.list()).filter(({ sealed }) => sealed) },
      }),
      /not listed as open/,
    ],
  ])('the acceptance suites for layouts reject a faulty implementation: %s', async (_, broken, rule) => {
    expect(await verdict(() => broken(atomic()))).toMatch(rule);
  });

  it('the acceptance suites for layouts accept a correct implementation', async () => {
    expect(await verdict(atomic)).toBe('accepted');
  });
});
