/** Before its histories, `testBroker` must find each planted bug in the tags of a store, and name the broken rule. */
import { expect, it } from 'vitest';
import { type Reading, type TagBug, taggedSetup } from './brokers/tagged.js';
import { verdictOn } from './brokers/verdict.js';

const IS_KEPT = 'each `read` must return it unchanged';
const OF_ITS_BATCH = 'store `tags[i]` with `batches[i]`';
const IS_WHOLE = 'Store the whole tag';
const AFTER_PARENTS = 'must begin each new segment after the last positions of its parents';

function dropsTags(when: (reading: Reading) => boolean): TagBug {
  return { reads: (row, reading) => (when(reading) ? { ...row, tag: undefined } : row) };
}

function changesEachTag(change: (tag: string) => string): TagBug {
  return { stores: (tags) => tags.map(change) };
}

const BUGS: [name: string, bug: TagBug, found: string, rule: string][] = [
  ['drops all tags', { stores: () => [] }, 'returns no tag for batch 1 of an append of 1', IS_KEPT],
  ['has its tags only until a restart', dropsTags(({ starts }) => starts > 1), 'after a crash, `read`', IS_KEPT],
  ['has no tags in its backup', dropsTags(({ restores }) => restores > 0), 'after a failover', IS_KEPT],
  ['drops the tags in a transaction', dropsTags(({ path }) => path === 'transaction'), 'in the transaction', IS_KEPT],
  ['drops the tags outside a transaction', dropsTags(({ path }) => path === 'topic'), 'fault, `read` returns', IS_KEPT],
  ['hides the tags from a second process', dropsTags(({ path }) => path === 'secondStore'), '`secondStore`', IS_KEPT],
  ['drops the tags in a read from the start', dropsTags(({ after }) => after === undefined), 'no tag', IS_KEPT],
  ['drops the tags in a read after a position', dropsTags(({ after }) => after !== undefined), 'no tag', IS_KEPT],
  [
    'drops the tags of a large append',
    { stores: (tags) => (tags.length > 100 ? [] : tags) },
    'no tag for batch 1 of an append of 300',
    IS_KEPT,
  ],
  [
    'drops the tags of its own messages',
    { stores: (tags, origin, cluster) => (origin === cluster ? [] : tags) },
    'no tag for batch 1 of an append of 3 from east',
    IS_KEPT,
  ],
  ['turns tags into lower case', changesEachTag((tag) => tag.toLowerCase()), 'batch 5 of an append of 6', IS_KEPT],
  [
    'shifts the tags of an append',
    { stores: (tags) => [...tags.slice(1), ...tags.slice(0, 1)] },
    'batch 1 of an append of 5',
    OF_ITS_BATCH,
  ],
  [
    'swaps the last two tags of an append',
    { stores: (tags) => [...tags.slice(0, -2), ...tags.slice(-2).reverse()] },
    'batch 4 of an append of 5',
    OF_ITS_BATCH,
  ],
  ['leaves out the empty tags', { stores: (tags) => tags.filter(Boolean) }, 'batch 1 of an append of 6', OF_ITS_BATCH],
  [
    'gives all batches of an append the first tag',
    { stores: (tags) => tags.map(() => tags[0] ?? '') },
    'batch 2 of an append of 5',
    OF_ITS_BATCH,
  ],
  ['cuts tags to 32 characters', changesEachTag((tag) => tag.slice(0, 32)), '(32 characters)', IS_WHOLE],
  ['cuts tags to 1,024 characters', changesEachTag((tag) => tag.slice(0, 1_024)), '(1024 characters)', IS_WHOLE],
  [
    'returns its own returned messages as no copies',
    { reads: (row, { cluster }) => ({ ...row, isCopy: row.isCopy && row.origin !== cluster }) },
    'from east with `isCopy` false',
    'also if `origin` is the name of this cluster',
  ],
  ['names no life', { namesNoLife: true }, '`facts` names no life', 'must name its life'],
  ['begins a segment at its clock', { forgetsParents: true }, 'which had its keys before', AFTER_PARENTS],
];

it.each(BUGS)('testBroker rejects a store that %s', async (_, bug, found, rule) => {
  const [first, second] = (await verdictOn(taggedSetup(bug), { seeds: 1 })).split('\n');
  expect(first).toMatch(/^(tags|positions): /);
  expect(first).toContain(found);
  expect(second).toContain(rule);
});

it('testBroker refuses a keepsTags that is no boolean, which the replication would take for false', async () => {
  expect(await verdictOn(taggedSetup({ keepsTags: 1 }))).toMatch(/keepsTags.* is 1: must be true or false/);
});
