import { setImmediate } from 'node:timers/promises';
import { type CopyStore, createLayout, directRemote, type RemoteTopic, type SendResult } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { testRemoteTopic } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { SOURCE_SEGMENT, sendOf } from '../../../src/testing/remote-lane.js';
import { copiesOverHttp } from '../../support/copies-over-http.js';
import { newTopic, remoteSetup } from '../../support/memory-suites.js';

describe('a CopyStore of the same process', () =>
  testRemoteTopic(() => {
    const topic = newTopic();
    const { disconnect: _, ...hooks } = remoteSetup({}, topic);
    const remote = directRemote('a', topic.copyStore());
    return { ...hooks, remote: remote('s'), another: () => remote('s') };
  }, it));

async function send(remote: RemoteTopic, ...positions: string[]): Promise<string[]> {
  const results: SendResult[] = [];
  const opened = await remote.open(SOURCE_SEGMENT, 0, (result) => results.push(result));
  if (opened.type !== 'opened') return [opened.type];
  for (const position of positions) opened.producer.send(sendOf(position));
  while (results.length < positions.length) await setImmediate();
  await opened.producer.close();
  return results.map(({ type }) => type);
}

it('two clusters that write to one segment at once both keep their place in its dedup window', async () => {
  const topic = newTopic();
  const plain = topic.copyStore();
  const copies: CopyStore = { ...plain, update: (...write) => setImmediate().then(() => plain.update(...write)) };
  const sendBoth = () => Promise.all(['east', 'north'].map((from) => send(directRemote('a', copies)(from), '7:1')));
  expect(await sendBoth()).toEqual([['stored'], ['stored']]);
  expect(await sendBoth()).toEqual([['duplicate'], ['duplicate']]);
});

it('two processes that receive the same entry at once store it once', async () => {
  const topic = newTopic();
  const results = await Promise.all([1, 2].map(() => send(directRemote('a', topic.copyStore())('east'), '7:1')));
  expect(results.flat().sort()).toEqual(['duplicate', 'stored']);
  expect(topic.entries(0)).toHaveLength(1);
});

it('a store that has `store` instead of `update` is refused with its upgrade step, also over HTTP', async () => {
  const { update: _, ...rest } = newTopic().copyStore();
  const old = { ...rest, store: async () => 'stored' } as unknown as CopyStore;
  expect(() => directRemote('a', old)).toThrow('replace it by `update`');
  expect(await copiesOverHttp(old).remote.watermark(SOURCE_SEGMENT, 0)).toMatchObject({
    reason: expect.stringContaining('without `update`'),
  });
});

it('a store with `writeLimits` gets only writes within the limits', async () => {
  const plain = newTopic().copyStore();
  const sizes: number[] = [];
  const copies: CopyStore = {
    ...plain,
    writeLimits: { maxEntries: 2, maxBytes: 1_000 },
    async update(segmentId, decide) {
      const { entries, window } = decide((await plain.segment(segmentId))?.window ?? { producers: {} });
      sizes.push(entries.length);
      return plain.update(segmentId, () => ({ entries, window }));
    },
  };
  expect(await send(directRemote('a', copies)('east'), '7:1', '7:2', '7:3')).toEqual(['stored', 'stored', 'stored']);
  expect(sizes).toEqual([2, 1]);
});

it('a topic that was created again takes no copy from a sender that knows only the old layout', async () => {
  let topic = newTopic();
  const copies: CopyStore = {
    maxEntryBytes: 1_000,
    layouts: (signal) => topic.copyStore().layouts(signal),
    segment: (segmentId) => topic.copyStore().segment(segmentId),
    update: (...write) => topic.copyStore().update(...write),
  };
  const remote = directRemote('a', copies)('east');
  for await (const _ of remote.layouts(new AbortController().signal)) break;
  const results: string[] = [];
  const opened = await remote.open(SOURCE_SEGMENT, 0, ({ type }) => results.push(type));
  topic = new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 2, nowMs: 5 }) });
  if (opened.type === 'opened') opened.producer.send(sendOf('7:1'));
  await expect.poll(() => results).toEqual(['unavailable']);
  expect(await send(remote, '7:1')).toEqual(['unavailable']);
  expect(topic.entries(0)).toEqual([]);
});

it('a missing name of a cluster, and something that is no CopyStore, are refused', () => {
  const copies = newTopic().copyStore();
  expect(() => directRemote('', copies)).toThrow('cluster is "": must be the name of a cluster');
  expect(() => directRemote('a', copies)(undefined as never)).toThrow(
    'from is undefined: must be the name of a cluster',
  );
  expect(() => directRemote('a', (() => copies) as never)).toThrow(/^copies is .*: must be a CopyStore/s);
});
