/**
 * Runs the acceptance suite for remotes on remotes that detect duplicates wrongly. The suite must fail and name the broken
 * rule.
 */
import { type DedupFloor, DedupWindow } from 'isthmus/core';
import { expect, it } from 'vitest';
import type { Send } from '../../src/supervisor/ports/index.js';
import { type Defect, inResults, inSending, renamed, verdictOn } from '../support/broken-remote.js';

const offering = (change: (sent: Send) => Send): Defect => inSending((producer, sent) => producer.send(change(sent)));

const inFloors =
  (change: Partial<DedupFloor>): Defect =>
  ({ watermark }) => ({
    watermark: async (...call) => {
      const known = await watermark(...call);
      return known.type === 'known' && known.floors
        ? { ...known, floors: known.floors.map((one) => ({ ...one, ...change })) }
        : known;
    },
  });

const without = <K extends keyof Send>(sent: Send, ...names: K[]): Omit<Send, K> => {
  const rest = { ...sent };
  for (const name of names) delete rest[name];
  return rest;
};

const answeringWithout =
  (field: 'floors' | 'checksum' | 'last'): Defect =>
  ({ watermark }) => ({ watermark: async (...call) => ({ ...(await watermark(...call)), [field]: undefined }) });

it.each<[string, Defect, RegExp]>([
  [
    'that reports a watermark without any send',
    ({ open }) => ({
      open: async (...call) => ({ watermark: { ledgerId: 0n, entryId: 0n }, ...(await open(...call)) }),
    }),
    /never sent has a watermark/,
  ],
  [
    'that reports no watermark when a producer is opened',
    ({ open }) => ({
      open: async (...call) => {
        const opened = await open(...call);
        return opened.type === 'opened' ? { type: 'opened', producer: opened.producer } : opened;
      },
    }),
    /the watermark of an opened producer is not the last stored position/,
  ],
  [
    'that exists only in its process',
    ({ open }) => {
      const process = Math.random();
      return {
        open: (source, segmentId, tell) =>
          open(source.segmentId === 5 ? renamed(source, process) : source, segmentId, tell),
      };
    },
    /opening a second producer with the same name returns opened/,
  ],
  [
    'that stores duplicates',
    inSending((producer, sent, { topic, segmentId }) => {
      const before = topic.entries(segmentId).length;
      producer.send(sent);
      if (before > 0 && topic.entries(segmentId).length === before && sent.previous === undefined) {
        topic.append(segmentId, sent.buffers);
      }
    }),
    /an entry is not stored once|an entry that was sent twice is not stored exactly once/,
  ],
  [
    'that reports dropped duplicates as stored',
    inResults((result) => (result.type === 'duplicate' ? { type: 'stored' } : result)),
    /a replay of two entries and a new one gets the results stored stored stored/,
  ],
  [
    'that drops new entries after repeated ones',
    inSending((producer, sent, { tell }) => {
      if (sent.position.entryId === 3n && sent.buffers.payload.length === 3) tell({ type: 'duplicate' });
      else producer.send(sent);
    }),
    /a new entry gets the result duplicate/,
  ],
  [
    'that is shared by all source segments',
    ({ open }) => ({
      open: (source, segmentId, tell) =>
        open(source, segmentId, source.segmentId === 9 ? () => tell({ type: 'duplicate' }) : tell),
    }),
    /a send with the position of another source segment gets the result duplicate/,
  ],
  [
    'that detects no gap',
    offering((sent) => ({ ...sent, previous: undefined })),
    /a send after a failed one gets the result stored/,
  ],
  [
    'that accepts a missing first entry',
    offering((sent) => ({ ...sent, previous: sent.previous?.entryId === 1n ? undefined : sent.previous })),
    /sends after a missing one get the results stored stored/,
  ],
  [
    'that stores an entry although it reports a gap',
    inSending((producer, sent, { topic, segmentId }) => {
      producer.send(sent);
      const isFirstGap = sent.previous?.entryId === 1n && topic.entries(segmentId).length === 0;
      if (isFirstGap) topic.append(segmentId, sent.buffers);
    }),
    /a send after a gap is stored/,
  ],
  [
    'that stores nothing after a gap',
    ({ open }) => ({
      open: async (source, segmentId, tell) => {
        let gaps = 0;
        const opened = await open(source, segmentId, (result) => {
          if (result.type === 'gap') gaps++;
          tell(result);
        });
        if (opened.type !== 'opened') return opened;
        const { producer } = opened;
        const send = (sent: Send) => (gaps > 1 ? tell({ type: 'stored' }) : producer.send(sent));
        return { ...opened, producer: { send, barrier: () => producer.barrier(), close: () => producer.close() } };
      },
    }),
    /entries are not stored when a lane resends them after a gap/,
  ],
  [
    'that ignores the part numbers of positions',
    offering(({ position: { ledgerId, entryId }, ...sent }) => ({ ...sent, position: { ledgerId, entryId } })),
    /the watermark of a part is 7:3$/,
  ],
  [
    'that stores an entry again if it has a part of it',
    offering((sent) => ({ ...sent, lowestHash: 0xffff })),
    /an entry with a stored part gets the result stored/,
  ],
  [
    'that ignores the lowest hash of a send',
    offering((sent) => ({ ...sent, lowestHash: undefined })),
    /the rest of an entry gets the result partial 16383/,
  ],
  [
    'that stores the entries that it reports as partial',
    inSending((producer, sent, { topic, segmentId }) => {
      const before = topic.entries(segmentId).length;
      producer.send(sent);
      if (sent.lowestHash === 0x100 && topic.entries(segmentId).length === before)
        topic.append(segmentId, sent.buffers);
    }),
    /a send with the result partial is stored/,
  ],
  [
    'that cannot return its watermark',
    () => ({ watermark: async () => ({ type: 'unavailable', reason: 'not now' }) }),
    /the watermark of an existing segment is unavailable/,
  ],
  [
    'whose watermark is never empty',
    ({ watermark }) => ({
      watermark: async (...call) => {
        const answer = await watermark(...call);
        return answer.type === 'known' ? { watermark: { ledgerId: 0n, entryId: 0n }, ...answer } : answer;
      },
    }),
    /an empty segment has a watermark/,
  ],
  [
    'that stores its watermark as a floating-point number',
    ({ watermark }) => ({
      watermark: async (...call) => {
        const answer = await watermark(...call);
        if (answer.type !== 'known' || answer.watermark === undefined) return answer;
        const { ledgerId, entryId, ...part } = answer.watermark;
        return {
          type: 'known',
          checksum: undefined,
          floors: [],
          last: null,
          watermark: { ledgerId: BigInt(Number(ledgerId)), entryId: BigInt(Number(entryId)), ...part },
        };
      },
    }),
    /the watermark is not the last stored position/,
  ],
  [
    'with one watermark for all segments',
    ({ watermark }) => ({ watermark: (source, segmentId) => watermark(source, segmentId === 1 ? 0 : segmentId) }),
    /a watermark also counts in another segment/,
  ],
  [
    'with one watermark for all source segments',
    ({ watermark }) => ({ watermark: (_, segmentId) => watermark({ segmentId: 5, createdAtMs: 1 }, segmentId) }),
    /a watermark also counts for another source segment/,
  ],
  [
    'that is lost when the segment is sealed',
    ({ watermark }, { topic }) => ({
      watermark: async (source, segmentId) =>
        topic.layout.segments.get(segmentId)?.state === 'sealed'
          ? { type: 'known', checksum: undefined, floors: [], last: null }
          : watermark(source, segmentId),
    }),
    /the watermark changes when the segment is sealed/,
  ],
  [
    'that reports a pruned segment as empty',
    ({ watermark }) => ({
      watermark: async (...call) => {
        const answer = await watermark(...call);
        return answer.type === 'pruned' ? { type: 'known', checksum: undefined, floors: [], last: null } : answer;
      },
    }),
    /the watermark of a pruned segment is known/,
  ],
  [
    'that child segments do not inherit',
    ({ open }) => ({
      open: (source, segmentId, tell) => open(segmentId > 1 ? renamed(source, 1_000) : source, segmentId, tell),
    }),
    /a child segment does not inherit the watermark of its sealed parent/,
  ],
  [
    'that ignores its inherited state',
    inSending((producer, sent, { topic, segmentId, tell }) => {
      if (segmentId < 2 || sent.position.entryId !== 2n || sent.completeTo !== undefined) return producer.send(sent);
      topic.append(segmentId, sent.buffers);
      tell({ type: 'stored' });
    }),
    /a replay in a child segment gets the results stored stored/,
  ],
  [
    'that stores duplicates of inherited entries',
    inSending((producer, sent, { topic, segmentId }) => {
      if (segmentId > 1 && sent.position.entryId === 2n) topic.append(segmentId, sent.buffers);
      producer.send(sent);
    }),
    /that a sealed parent has is stored again/,
  ],
  [
    'that moves its watermark before the entry is stored',
    ({ open }, { topic }) => {
      const windows = new Map<string, DedupWindow>();
      return {
        async open(source, segmentId, tell) {
          const opened = await open(source, segmentId, tell);
          if (opened.type !== 'opened') return opened;
          const { producer } = opened;
          const window = windows.get(`${source}/${segmentId}`) ?? new DedupWindow();
          windows.set(`${source}/${segmentId}`, window);
          const send = (sent: Send) => {
            if (sent.buffers.payload.length >= topic.remote('s').maxEntryBytes) return producer.send(sent);
            const answer = window.offer('p', sent);
            if (answer.type !== 'accept') return tell(answer);
            answer.commit();
            producer.send(sent);
          };
          return { ...opened, producer: { send, barrier: () => producer.barrier(), close: () => producer.close() } };
        },
      };
    },
    /an entry that is sent again after a failed write is answered duplicate/,
  ],
  [
    'that does not keep the source range of a producer',
    offering((sent) => without(sent, 'sourceRange')),
    /a merged segment stores again what the only parent in the source range has/,
  ],
  [
    'that ignores parents without a watermark in a merge',
    offering((sent) => ({ ...sent, sourceRange: { start: 0, end: 0 } })),
    /a merged segment drops a send that one of its parents may lack/,
  ],
  [
    'that ignores the chunks of large messages',
    offering((sent) => without(sent, 'completeTo')),
    /the watermark is not before the first chunk of an incomplete message/,
  ],
  [
    'that treats complete messages as incomplete chunked ones',
    ({ open }) => ({
      open: async (source, segmentId, tell) => {
        const opened = await open(source, segmentId, tell);
        if (opened.type !== 'opened') return opened;
        const { producer } = opened;
        let completeTo: Send['completeTo'];
        return {
          ...opened,
          producer: {
            send: (sent) => {
              if (sent.completeTo !== undefined) completeTo = sent.completeTo;
              producer.send(completeTo === undefined ? sent : { ...sent, completeTo });
            },
            barrier: () => producer.barrier(),
            close: () => producer.close(),
          },
        };
      },
    }),
    /the watermark stays before a complete message/,
  ],
  [
    'that forgets stored chunks',
    inSending((producer, sent, { tell, topic, segmentId }) => {
      const isAgain = sent.completeTo?.entryId === 2n && topic.entries(segmentId).length === 4;
      if (isAgain) tell({ type: 'stored' });
      else producer.send(sent);
    }),
    /a stored chunk that is sent again gets the result stored/,
  ],
  [
    'that counts an incomplete chunked message as complete when the segment is sealed',
    ({ watermark }, { topic }) => ({
      watermark: async (source, segmentId) => {
        const isSealed = topic.layout.segments.get(segmentId)?.state === 'sealed';
        if (!isSealed || topic.entries(segmentId).length !== 2) return watermark(source, segmentId);
        return { type: 'known', checksum: undefined, floors: [], last: null, watermark: { ledgerId: 7n, entryId: 3n } };
      },
    }),
    /a segment sealed within a chunked message hands on the state of its chunks/,
  ],
  [
    'whose watermark in child segments includes incomplete messages',
    ({ open }) => ({
      open: async (source, segmentId, tell) => {
        const opened = await open(source, segmentId, tell);
        if (opened.type !== 'opened' || segmentId < 2 || opened.watermark?.entryId !== 1n) return opened;
        return { ...opened, watermark: { ledgerId: 7n, entryId: 3n } };
      },
    }),
    /a segment sealed within a chunked message hands on the state of its chunks/,
  ],
  [
    'whose child segments lose the last chunk',
    inSending((producer, sent, { segmentId, tell }) => {
      if (segmentId > 1 && sent.position.entryId === 4n) tell({ type: 'stored' });
      else producer.send(sent);
    }),
    /a chunked message is not stored completely in a child segment/,
  ],
  ['that returns no floors', answeringWithout('floors'), /the remote reports no floors/],
  ['that returns no checksum', answeringWithout('checksum'), /the checksum is not that of the last stored send/],
  ['that returns no last send', answeringWithout('last'), /`last` is not the last stored send/],
  ['whose floors cover all keys', inFloors({ range: { start: 0, end: 0xffff } }), /the floors of a merged segment/],
  ['whose floors list no incomplete message', inFloors({ incomplete: undefined }), /the floors after a seal/],
])(
  'the acceptance suite for RemoteTopic rejects a remote with a faulty detection of duplicates, one %s',
  async (_, defect, rule) => {
    expect(await verdictOn({ dedup: 'window' }, defect)).toMatch(rule);
  },
);
