import { parseSourcePosition as at, DedupWindow, formatOffer } from 'isthmus/dedup-keys';
import { type CopyToSend, type MessageHashes, SendQueue, type SendQueueOptions } from 'isthmus/send-queue';
import { describe, expect, it, vi } from 'vitest';
import { errorOf } from '../../modules/error-of.js';

type Data = MessageHashes[];
type Copy = CopyToSend<Data, MessageHashes>;

const ALL = { start: 0, end: 0xffff };
const LOW = { start: 0, end: 0x7fff };
const HIGH = { start: 0x8000, end: 0xffff };
const PRODUCER = 'pulsar.repl.east.5@1';
const low = { segmentHash: 1, bucketHash: 1 };
const high = { segmentHash: 0x9000, bucketHash: 0x9000 };
const untyped = (value: unknown) => value as never;

function target(segmentId: number, range = ALL, watermark?: string) {
  const producers = watermark === undefined ? {} : { [PRODUCER]: watermark };
  return { segmentId, range: { ...range }, entryBucketSplits: [] as number[], snapshot: { producers } };
}
const halves = () => [target(1, LOW), target(2, HIGH)];
const segmentOf = (range = ALL) => ({ segmentId: 5, createdAtMs: 1, range });

function queueOf(batches: Data[], options: Partial<SendQueueOptions<Data, MessageHashes>> = {}) {
  const decode = (data: Data) => data;
  const queue = new SendQueue({ sourceCluster: 'east', segment: segmentOf(), parents: [], decode, ...options });
  for (const [i, data] of batches.entries()) queue.add({ position: at(`0:${i}`), data });
  return queue;
}

function started(batches: Data[], segments = [target(0)], options: Parameters<typeof queueOf>[1] = {}) {
  const queue = queueOf(batches, options);
  queue.start(segments);
  return queue;
}

function textOf({ segmentId, offer }: Copy): string {
  const { position, previous } = formatOffer(offer);
  return `${position} to ${segmentId} after ${previous}`;
}

describe('the copies of a send queue', () => {
  it('a queue gives no copy before its start, and each copy once after it', () => {
    const queue = queueOf([[low, high], [low]]);
    expect([queue.needsDestination, queue.take()]).toEqual([true, []]);
    queue.start(halves());
    expect(queue.take().map(textOf)).toEqual([
      '0:0:65535 to 1 after null',
      '0:0:65535 to 2 after null',
      '0:1:65535 to 1 after 0:0:65535',
    ]);
    expect([queue.needsDestination, queue.take()]).toEqual([false, []]);
  });

  it('a batch that is in flight during a split goes to the new segment before the next batch', () => {
    const queue = started([[low]]);
    const [inFlight] = queue.take() as [Copy];
    queue.start(halves());
    queue.add({ position: at('0:1'), data: [low] });
    queue.settle(inFlight, 'sealed');
    expect(queue.take().map(textOf)).toEqual(['0:0:65535 to 1 after null', '0:1:65535 to 1 after 0:0:65535']);
  });

  it('a batch that fits or is stored is not decoded, whatever the other segments have', () => {
    const decode = vi.fn();
    const segments = [{ ...target(1, LOW, '0:0'), entryBucketSplits: [9] }, target(2, HIGH, '0:7')];
    const queue = started([[low]], segments, { segment: segmentOf(LOW), decode });
    queue.add({ position: at('0:1'), data: [low], stamp: { min: 1, max: 1 } });
    const offer = { position: at('0:1'), previous: at('0:0'), lowestHash: 0, sourceRange: LOW };
    expect(queue.take()).toEqual([{ kind: 'verbatim', segmentId: 1, producer: PRODUCER, offer, data: [low] }]);
    expect(queue.cursor).toEqual(at('0:0'));
    expect(decode).not.toHaveBeenCalled();
  });

  it('the messages under a floor are left out of a batch that fits', () => {
    const parents = [target(1, LOW, '0:0'), target(2, HIGH)].map(({ range, snapshot }) => {
      return { range, window: DedupWindow.restore(snapshot) };
    });
    const queue = queueOf([[low, high], [low]]);
    queue.start([{ ...target(3), snapshot: DedupWindow.inherit(parents).snapshot() }]);
    expect(queue.take()).toMatchObject([{ messages: [high] }, { kind: 'verbatim' }]);
  });

  it('the rest of a batch is sent if the destination has only its first part', () => {
    const queue = started([[low, high]], [target(0, ALL, '0:0:9')]);
    expect(queue.take()).toMatchObject([{ kind: 'part', messages: [high] }]);
    expect(queue.cursor).toBeUndefined();
  });

  it('a batch of bytes that fits is passed on as the same object', () => {
    const data = Uint8Array.of(1, 2);
    const [copy] = started([untyped(data)]).take();
    expect(copy?.kind === 'verbatim' && copy.data).toBe(data);
  });

  it('a batch with mustRebatch is divided by size although it fits', () => {
    const queue = started([], [target(0)], { isPartTooLarge: (messages) => messages.length > 1 });
    queue.add({ position: at('0:0'), data: [high, low], mustRebatch: true });
    expect(queue.take()).toMatchObject([{ messages: [low] }, { messages: [high], offer: { lowestHash: 0x9000 } }]);
  });

  it('take gives the copies of at most maxBatches batches, and does not count stored batches', () => {
    const queue = started([[low], [low, high], [low]], [target(1, LOW, '0:0'), target(2, HIGH, '0:0')]);
    expect([0, 1, 1, 1].map((limit) => queue.take(limit).length)).toEqual([0, 2, 1, 0]);
  });

  it('a retry has all messages, although the transport and the decoder empty their lists', () => {
    const queue = started([[low]], [target(0)], { decode: (data) => data.splice(0) });
    for (const copy of queue.take()) if (copy.kind === 'verbatim') copy.data.length = 0;
    queue.start(halves());
    queue.take();
    queue.start(halves());
    expect(queue.take()).toMatchObject([{ messages: [low] }]);
  });

  it('the host may reuse its position, its list, its stamp and its layout', () => {
    const segment = { ...target(0), entryBucketSplits: [9] };
    const queue = started([], [segment]);
    const batch = { position: { ledgerId: 0n, entryId: 0n }, data: [low], stamp: { min: 1, max: 1 } };
    queue.add(batch);
    batch.position.entryId++;
    batch.data.length = 0;
    batch.stamp.max = 99;
    segment.segmentId = 7;
    segment.range.end = 9;
    expect(queue.take()).toMatchObject([{ segmentId: 0, offer: { position: at('0:0') }, data: [low] }]);
  });
});

describe('the cursor of a send queue', () => {
  it.each(['stored', 'duplicate', { type: 'stored' }, { type: 'duplicate' }])('%j confirms a copy', (response) => {
    const queue = started([[low]]);
    for (const copy of queue.take()) queue.settle(copy, response);
    expect([queue.cursor, queue.size, queue.needsDestination]).toEqual([at('0:0'), 0, false]);
  });

  it.each([
    undefined,
    null,
    true,
    'accept',
    { type: 'gap' },
    'partial',
    new Error('stored'),
    Promise.resolve('stored'),
  ])('%o confirms nothing, and asks for a new start', (response) => {
    const queue = started([[low]]);
    for (const copy of queue.take()) queue.settle(copy, response);
    expect([queue.cursor, queue.size, queue.needsDestination]).toEqual([undefined, 1, true]);
  });

  it('the cursor waits for each part of each earlier batch, also if a response is repeated', () => {
    const queue = started([[low, high], [low]], halves());
    const [first, second, third] = queue.take() as [Copy, Copy, Copy];
    for (const copy of [third, first, first]) queue.settle(copy, 'stored');
    expect([queue.cursor, queue.readAfter, queue.size]).toEqual([undefined, at('0:1'), 2]);
    queue.settle(second, 'stored');
    expect([queue.cursor, queue.size]).toEqual([at('0:1'), 0]);
  });

  it('the cursor passes a skipped batch once the earlier batches are confirmed', () => {
    const queue = started([[low]]);
    queue.skip(at('0:1'));
    const copies = queue.take();
    expect([copies.length, queue.cursor, queue.readAfter]).toEqual([1, undefined, at('0:1')]);
    for (const copy of copies) queue.settle(copy, 'stored');
    expect([queue.cursor, queue.size]).toEqual([at('0:1'), 0]);
  });

  it('a new queue continues at the stored cursor', () => {
    const queue = queueOf([], { cursor: at('3:4') });
    expect([queue.cursor, queue.readAfter]).toEqual([at('3:4'), at('3:4')]);
  });

  it('a child waits until each ancestor has ended and is confirmed', () => {
    const grandparent = started([[low]]);
    const parent = queueOf([], { parents: [{ isDrained: true }, grandparent] });
    const child = started([[low]], halves(), { parents: [parent] });
    parent.end();
    expect(child.take()).toEqual([]);
    for (const copy of grandparent.take()) grandparent.settle(copy, 'stored');
    expect(child.take()).toEqual([]);
    grandparent.end();
    expect(child.take()).toHaveLength(1);
  });

  it.each([0, 1, 2])('the child of three segments waits for parent %i, although the others are drained', (open) => {
    const parents = [0, 1, 2].map((i) => ({ isDrained: i !== open }));
    expect(started([[low]], halves(), { parents }).take()).toEqual([]);
  });

  it('a segment after 100 splits and merges is drained without a visit to each path of ancestors', () => {
    const ended = (...parents: { isDrained: boolean }[]) => {
      const queue = queueOf([], { parents });
      queue.end();
      return queue;
    };
    let last = ended();
    for (let i = 0; i < 100; i++) last = ended(ended(last), ended(last));
    expect(last.isDrained).toBe(true);
  });
});

describe('the errors of a send queue', () => {
  it('a batch that cannot be decoded blocks the later batches until decoding succeeds', () => {
    let isBroken = true;
    const cause = new Error('bad frame');
    function decode(data: Data) {
      if (isBroken && data.length === 2) throw cause;
      return data;
    }
    const queue = started([[low], [low, low], [low]], halves(), { decode });
    for (const copy of queue.take()) queue.settle(copy, 'stored');
    const error = {
      code: 'undecodableBatch',
      cause,
      message: `the batch 0:1 of ${PRODUCER} blocks its queue: bad frame`,
    };
    expect([errorOf(() => queue.take()), errorOf(() => queue.take())]).toMatchObject([error, error]);
    expect(queue.cursor).toEqual(at('0:0'));
    isBroken = false;
    expect(queue.take().map(textOf)).toEqual(['0:1:65535 to 1 after 0:0:65535', '0:2:65535 to 1 after 0:1:65535']);
  });

  const withBuckets = [{ ...target(0), entryBucketSplits: [9] }];
  const otherRange = {
    ...target(0),
    snapshot: { producers: { [PRODUCER]: '0:9' }, sourceRanges: { [PRODUCER]: LOW } },
  };
  function addAfterEnd() {
    const queue = queueOf([]);
    queue.end();
    queue.add({ position: at('0:0'), data: [] });
  }
  function settleClone() {
    const queue = started([[low]]);
    for (const copy of queue.take()) queue.settle({ ...copy }, 'stored');
  }

  it.each<[string, () => unknown, RegExp]>([
    ['no parents', () => queueOf([], { parents: untyped(undefined) }), /parents is undefined: must be an array/],
    ['the id of a parent', () => queueOf([], { parents: untyped([3]) }), /parents\[0\] is 3: must be a SendQueue/],
    ['no decoder', () => queueOf([], { decode: untyped(undefined) }), /decode is undefined/],
    ['a size as a limit', () => queueOf([], { isPartTooLarge: untyped(9) }), /isPartTooLarge is 9/],
    ['no creation time', () => queueOf([], { segment: untyped({ segmentId: 1, range: ALL }) }), /createdAtMs/],
    ['a cursor as text', () => queueOf([], { cursor: untyped('0:1') }), /parseSourcePosition reads a text/],
    ['a watermark as the cursor', () => queueOf([], { cursor: at('0:1:9') }), /0:1:9.*no part index/],
    ['a repeated position', () => queueOf([[low]]).add({ position: at('0:0'), data: [] }), /must come after 0:0/],
    ['a batch before the cursor', () => queueOf([[low]], { cursor: at('0:4') }), /must come after 0:4/],
    ['a batch without data', () => queueOf([untyped(undefined)]), /data is undefined/],
    ['an iterator as data', () => queueOf([untyped([low].values())]), /a retry can read again/],
    ['a promise as data', () => queueOf([untyped(Promise.resolve([]))]), /data is of the type Promise/],
    ['an empty stamp', () => queueOf([]).add({ position: at('0:0'), data: [], stamp: { min: 9, max: 0 } }), /stamp is/],
    ['a skip of an added batch', () => queueOf([[low]]).skip(at('0:0')), /must come after 0:0/],
    ['a limit that is no number', () => started([[low]]).take(Number.NaN), /maxBatches is NaN/],
    ['a batch after the end', addAfterEnd, /comes after end/],
    ['a promise of segments', () => started([], untyped(Promise.resolve([]))), /segments is of the type Promise/],
    ['a sealed segment', () => started([], [target(0), ...halves()]), /a gap or an overlap/],
    ['no snapshot', () => started([], [{ ...target(0), snapshot: untyped(undefined) }]), /snapshot of segment 0/],
    ['the identity of another segment', () => started([], [untyped(otherRange)]), /needs another id or creation time/],
    [
      'a key of another segment',
      () => started([[high]], withBuckets, { segment: segmentOf(LOW) }).take(),
      /36864.*0\.\.32767/,
    ],
    [
      'an async decoder',
      () => started([[low]], halves(), { decode: untyped(async () => []) }).take(),
      /decode is of the type Promise/,
    ],
    [
      'a message above the limit',
      () => started([[low]], halves(), { isPartTooLarge: () => true }).take(),
      /blocks.*too large/,
    ],
    ['a cloned copy', settleClone, /and no clone/],
  ])('%s is refused', (_, call, message) => {
    expect(errorOf(call).message).toMatch(message);
  });
});
