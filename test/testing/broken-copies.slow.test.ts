/** Runs the acceptance suite for `CopyStore` on faulty stores. The suite must fail and name the broken rule. */

import { type CopyStore, DedupWindow, inheritedWindow, type Segment } from 'isthmus';
import type { MemoryTopic } from 'isthmus/adapters/memory';
import type { DedupSnapshot } from 'isthmus/dedup-keys';
import { testCopyStore } from 'isthmus/testing';
import { expect, it } from 'vitest';
import { storeIn } from '../../src/testing/copy-suite.js';
import { copySetup, newTopic } from '../support/memory-suites.js';
import { verdictOf } from '../support/verdict.js';

const append = (topic: MemoryTopic, segmentId: number, entries: readonly Uint8Array[]) => {
  for (const payload of entries) topic.append(segmentId, { head: new Uint8Array(), payload });
};

type Write = (segmentId: number, entries: readonly Uint8Array[], window: DedupSnapshot) => Promise<'stored' | 'sealed'>;
type Parts = Pick<CopyStore, 'segment'> & { readonly store: Write };

/** A store that gives the result of `decide` to `write`. */
function writingWith(copies: CopyStore, write: Write): CopyStore {
  const update: CopyStore['update'] = async (segmentId, decide) => {
    const { entries, window } = decide((await copies.segment(segmentId))?.window ?? { producers: {} });
    return write(segmentId, entries, window);
  };
  return { ...copies, update };
}

it.each<[string, (copies: Parts, topic: MemoryTopic) => Partial<Parts>, RegExp]>([
  [
    'reports a write to a sealed segment as stored',
    ({ store }) => ({
      store: async (...call) => {
        await store(...call);
        return 'stored';
      },
    }),
    /a write to a sealed segment has another result: expected "sealed", found "stored"/,
  ],
  [
    'reports sealed segments as active',
    ({ segment }) => ({
      segment: async (id) => {
        const found = await segment(id);
        return found && { ...found, sealed: false };
      },
    }),
    /`sealed` of a segment is wrong after a write to the sealed segment/,
  ],
  [
    'does not store the dedup window',
    (_, topic) => ({
      store: async (id, entries) => {
        append(topic, id, entries);
        return 'stored';
      },
    }),
    /the dedup window of a segment is wrong after two writes/,
  ],
  [
    'stores only the first entry of a write',
    ({ store }) => ({ store: (id, entries, window) => store(id, entries.slice(0, 1), window) }),
    /the entries of a segment are wrong after two writes: expected "7:1 7:2 7:3", found "7:1 7:3"/,
  ],
  [
    'reports failed writes as stored',
    ({ store }) => ({ store: (...call) => store(...call).catch(() => 'stored') }),
    /a write that has failed does not reject/,
  ],
  [
    'stores the dedup window of a failed write',
    ({ store }) => ({
      store: (id, entries, window) =>
        store(id, entries, window).catch(async (error: unknown) => {
          await store(id, [], window);
          throw error;
        }),
    }),
    /the dedup window of a segment is wrong after a failed write/,
  ],
])('the acceptance suite for CopyStore rejects a store that %s', async (_, defect, rule) => {
  const setup = () => {
    const topic = newTopic();
    const plain = topic.copyStore();
    const parts: Parts = { segment: plain.segment, store: (...write) => storeIn(plain, ...write) };
    const { segment, store } = { ...parts, ...defect(parts, topic) };
    const copies = { ...writingWith(plain, store), segment };
    return { ...copySetup(topic), copies, reopen: () => copies };
  };
  expect(await verdictOf((test) => testCopyStore(setup, test))).toMatch(rule);
});

it.each(['floors', 'incomplete', 'checksums', 'sourceRanges', 'completeTo'])(
  'a store that drops the member `%s` of a dedup window is refused',
  async (member) => {
    const dropping = () => {
      const setup = copySetup();
      const store: Write = (segmentId, entries, window) =>
        storeIn(setup.copies, segmentId, entries, { ...window, [member]: undefined });
      return { ...setup, copies: writingWith(setup.copies, store) };
    };
    expect(await verdictOf((test) => testCopyStore(dropping, test))).toMatch(/the dedup window of a segment is wrong/);
  },
);

it('a store that cuts a long dedup window is refused', async () => {
  const cutting = () => {
    const setup = copySetup();
    const store: Write = (segmentId, entries, window) => {
      const producers = Object.fromEntries(Object.entries(window.producers).slice(0, 100));
      return storeIn(setup.copies, segmentId, entries, { ...window, producers });
    };
    return { ...setup, copies: writingWith(setup.copies, store) };
  };
  expect(await verdictOf((test) => testCopyStore(cutting, test))).toMatch(/after a write with 150 producers/);
});

it.each<[string, (segment: Segment) => readonly number[], RegExp]>([
  ['nothing', () => [], /lacks the dedup state that `inheritedWindow` gives it after a split:/],
  ['from only one parent of a merge', ({ parentIds }) => parentIds.slice(0, 1), /gives it after a merge:/],
  ['only while their parents exist', ({ parentIds }) => parentIds, /after a split, once its parents are pruned/],
])('a store whose new segments inherit %s is refused, although its setup has no `intercept`', async (_, from, rule) => {
  const forgetful = () => {
    const topic = newTopic();
    const setup = copySetup(topic);
    const isLazy = rule.source.includes('pruned');
    const segment: CopyStore['segment'] = async (segmentId) => {
      const [found, listed] = [await setup.copies.segment(segmentId), topic.layout.segments.get(segmentId)];
      if (found === undefined || listed === undefined || segmentId < 2 || topic.entries(segmentId).length > 0)
        return found;
      if (!isLazy && from(listed).length === listed.parentIds.length) return found;
      const parents = from(listed);
      const windows = await Promise.all(parents.map(setup.copies.segment));
      const windowOf = (id: number) => DedupWindow.restore(windows[parents.indexOf(id)]?.window);
      return { ...found, window: inheritedWindow(parents, topic.layout, windowOf).snapshot() };
    };
    const copies = { ...setup.copies, segment };
    return { ...setup, copies, reopen: () => copies };
  };
  expect(await verdictOf((test) => testCopyStore(forgetful, test))).toMatch(rule);
});
