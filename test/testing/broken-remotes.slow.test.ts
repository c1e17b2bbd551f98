/** Runs the acceptance suite for remotes on faulty remotes. The suite must fail and name the broken rule. */
import { expect, it } from 'vitest';
import type { RemoteTopicLayout, Send } from '../../src/supervisor/ports/index.js';
import { type Defect, inProducers, inResults, inSending, renamed, verdictOn } from '../support/broken-remote.js';

const inLayouts =
  (change: (layout: RemoteTopicLayout) => RemoteTopicLayout): Defect =>
  ({ layouts }) => ({
    async *layouts(signal) {
      for await (const layout of layouts(signal)) yield change(layout);
    },
  });

const later = (work: () => void) => setTimeout(work, 5);
const WINDOW = { dedup: 'window' } as const;
const STORED = { type: 'stored' } as const;

it.each<[string, Defect, RegExp]>([
  [
    'that reports no layout change',
    ({ layouts }) => ({
      async *layouts(signal) {
        for await (const layout of layouts(signal)) if (layout.epoch === 0) yield layout;
      },
    }),
    /the watch does not yield a changed layout/,
  ],
  [
    'with another cluster name',
    inLayouts((layout) => ({ ...layout, cluster: 'z' })),
    /a layout has another cluster name than the topic/,
  ],
  [
    'whose layouts lack the map of all segments',
    inLayouts((layout) => ({ ...layout, segments: new Map() })),
    /the map of all segments lacks an active one/,
  ],
  [
    'whose layouts lack sealed segments',
    inLayouts((layout) => ({
      ...layout,
      segments: new Map(layout.active.map((active) => [active.segmentId, active])),
    })),
    /a layout lacks the sealed segments/,
  ],
  [
    'whose layouts contain sealed segments as active ones',
    inLayouts((layout) => ({ ...layout, active: [...layout.segments.values()] })),
    /the map of all segments lacks an active one/,
  ],
  [
    'with several producers of one name',
    ({ open }) => {
      let opened = 0;
      return { open: (source, segmentId, tell) => open(renamed(source, 1_000 * opened++), segmentId, tell) };
    },
    /opening a second producer with the same name returns opened/,
  ],
  [
    'whose producer names are unique only within a process',
    ({ open }) => {
      const process = Math.random();
      return { open: (source, segmentId, tell) => open(renamed(source, process), segmentId, tell) };
    },
    /opening a second producer with the same name returns opened/,
  ],
  [
    'with one producer name per source cluster',
    ({ open }) => ({ open: (_, segmentId, tell) => open({ segmentId: 0, createdAtMs: 0 }, segmentId, tell) }),
    /a producer with a free name cannot be opened on an active segment/,
  ],
  [
    'with one producer name per source segment',
    ({ open }) => {
      let holder: number | undefined;
      return {
        open: async (source, segmentId, tell) => {
          if (source.segmentId === 5 && holder !== undefined && holder !== segmentId)
            return { type: 'fenced', reason: 'taken' };
          if (source.segmentId === 5) holder = segmentId;
          return open(source, segmentId, tell);
        },
      };
    },
    /a producer with a free name cannot be opened on an active segment/,
  ],
  [
    'that never releases a producer name',
    inProducers(() => ({ close: async () => undefined })),
    /a producer with a free name cannot be opened on an active segment/,
  ],
  [
    'that reports a seal as a cut connection',
    ({ open }) => ({
      open: async (...call) => {
        const opened = await open(...call);
        return opened.type === 'sealed' ? { type: 'unavailable', reason: opened.reason } : opened;
      },
    }),
    /opening a sealed segment returns unavailable/,
  ],
  [
    'that cannot open new segments',
    ({ open }) => ({
      open: async (source, segmentId, tell) =>
        segmentId > 1 ? { type: 'sealed', reason: 'unknown' } : open(source, segmentId, tell),
    }),
    /a producer with a free name cannot be opened on an active segment/,
  ],
  [
    'that delivers a result before the first send',
    ({ open }) => ({
      open: (source, segmentId, tell) => {
        tell(STORED);
        return open(source, segmentId, tell);
      },
    }),
    /a result arrives before the first send/,
  ],
  ['that stores nothing', inSending((_, __, { tell }) => tell(STORED)), /the stored entries differ from the sent ones/],
  [
    'that changes the order of entries',
    inSending((producer, sent) => {
      if (sent.position.entryId === 2n) later(() => producer.send({ ...sent, previous: undefined }));
      else producer.send(sent);
    }),
    /a new entry gets the result gap/,
  ],
  [
    'that changes the body of entries',
    inSending((producer, sent) => {
      const payload = sent.buffers.payload.map((byte) => byte ^ 1);
      producer.send({ ...sent, buffers: { head: sent.buffers.head, payload } });
    }),
    /the stored entries differ from the sent ones/,
  ],
  [
    'that stores each entry in every segment',
    inSending((producer, sent, { topic, segmentId }) => {
      producer.send(sent);
      if (sent.previous !== undefined) topic.append(1 - segmentId, sent.buffers);
    }),
    /a send is also stored in another segment/,
  ],
  [
    'that reports new entries as duplicates',
    inResults(() => ({ type: 'duplicate' })),
    /a new entry gets the result duplicate/,
  ],
  ['that delivers no results', inResults(() => undefined), /a send gets no result/],
  [
    'that delivers every result twice',
    ({ open }) => ({
      open: (source, segmentId, tell) =>
        open(source, segmentId, (result) => {
          tell(result);
          tell(result);
        }),
    }),
    /more results than sends/,
  ],
  [
    'that repeats earlier results',
    ({ open }) => ({
      open: (source, segmentId, tell) =>
        open(source, segmentId, (result) => {
          tell(result);
          later(() => tell(result));
        }),
    }),
    /a send gets more than one result/,
  ],
  [
    'that reports wrong positions',
    inResults((result, count) => ({ ...result, at: { ledgerId: 0n, entryId: BigInt(100 - count) } })),
    /the positions in results do not ascend/,
  ],
  [
    'that delivers results after a close',
    ({ open }) => ({
      open: (source, segmentId, tell) => open(source, segmentId, (result) => later(() => tell(result))),
    }),
    /a result arrives after the producer was closed/,
  ],
  [
    'that reports a too large entry as rejected',
    inResults((result) => (result.type === 'tooLarge' ? { ...result, type: 'rejected' } : result)),
    /an entry above the size limit gets the result rejected/,
  ],
  [
    'that stores entries after a failed one',
    inSending((producer, { previous, ...sent }) => producer.send({ ...sent, previous: undefined })),
    /a send after a failed one gets the result stored/,
  ],
  [
    'that stores the entries that it refuses',
    inSending((producer, sent, { topic, segmentId }) => {
      const before = topic.entries(segmentId).length;
      producer.send(sent);
      const isRefused = topic.entries(segmentId).length === before;
      if (isRefused && sent.previous?.entryId === 2n) topic.append(segmentId, sent.buffers);
    }),
    /a failed send, or one after it, is stored/,
  ],
  [
    'that cannot store after a failure',
    ({ open }) => {
      let isLame = false;
      return {
        open: (source, segmentId, tell) =>
          open(source, segmentId, (result) => {
            const isGap = isLame && result.type === 'stored';
            isLame ||= result.type === 'tooLarge';
            tell(isGap ? { type: 'gap' } : result);
          }),
      };
    },
    /a new entry gets the result gap/,
  ],
  [
    'that reports a sealed segment as unavailable',
    inResults((result) => (result.type === 'sealed' ? { ...result, type: 'unavailable' } : result)),
    /a send to a sealed segment gets the result unavailable/,
  ],
  [
    'that reports sends over a cut connection as stored',
    inResults((result) => (result.type === 'ambiguous' ? STORED : result)),
    /a send over a cut connection gets the result stored/,
  ],
])('the acceptance suite for RemoteTopic rejects a faulty remote, one %s', async (_, defect, rule) => {
  expect(await verdictOn(WINDOW, defect)).toMatch(rule);
});

it('the acceptance suite for RemoteTopic rejects a remote that stores entries in a sealed segment', async () => {
  const late: Send[] = [];
  const defect = inSending((producer, sent, { topic, segmentId }) => {
    if (topic.layout.segments.get(segmentId)?.state === 'sealed') late.push(sent);
    producer.send(sent);
  });
  const verdict = verdictOn(WINDOW, defect, ({ stored }) => ({
    stored: async (segmentId) => [...(await stored(segmentId)), ...late.map(({ buffers }) => bytesOf(buffers))],
  }));
  expect(await verdict).toMatch(/a send to a sealed segment is stored/);
});

it('the acceptance suite for RemoteTopic rejects a remote whose producer names stay in use after a cut connection', async () => {
  const verdict = verdictOn(
    WINDOW,
    inResults((result) => result),
    (_, topic) => ({
      disconnect: async () => {
        topic.disconnect('s');
        await topic.remote('s').open({ segmentId: 5, createdAtMs: 1 }, 0, () => undefined);
      },
    }),
  );
  expect(await verdict).toMatch(/a producer with a free name cannot be opened on an active segment/);
});

it('the acceptance suite for RemoteTopic rejects a remote where closing an old producer frees a name that a newer producer uses', async () => {
  const defect = inProducers((producer, { topic }) => ({
    close: async () => {
      topic.disconnect('s');
      await producer.close();
    },
  }));
  expect(await verdictOn(WINDOW, defect)).toMatch(
    /closing a disconnected producer releases a name that another one uses/,
  );
});

it('the acceptance suite for RemoteTopic rejects a remote that claims to store nothing after a failed send, but does', async () => {
  const defect: Defect = () => ({ supports: { dedup: 'readBack', failStop: true } });
  const verdict = await verdictOn({ dedup: 'readBack', failStop: false }, defect);
  expect(verdict).toMatch(/a send after a failed one gets the result stored/);
});

function bytesOf({ head, payload }: Send['buffers']): Uint8Array {
  return Buffer.concat([head, payload]);
}
