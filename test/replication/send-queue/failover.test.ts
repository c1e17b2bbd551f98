import * as fc from 'fast-check';
import { type DedupSnapshot, DedupWindow } from 'isthmus/dedup-keys';
import { type CopyToSend, SendQueue, type SourcePosition } from 'isthmus/send-queue';
import { describe, expect, it } from 'vitest';

const ALL = { start: 0, end: 0xffff };
const HALVES = [
  { start: 0, end: 0x7fff },
  { start: 0x8000, end: 0xffff },
];
const LOSS = /segment \d of the destination has lost the confirmed copy .* without `cursor`/;

/** Batch n has the messages 2n and 2n + 1, one for each half of the ring. */
const decode = (n: number) => [0, 1].map((half) => ({ id: 2 * n + half, segmentHash: half << 15, bucketHash: 0 }));
type Message = ReturnType<typeof decode>[number];
type Copy = CopyToSend<number, Message>;

function newQueue(cursor?: SourcePosition) {
  const segment = { segmentId: 0, createdAtMs: 1, range: ALL };
  return new SendQueue({ sourceCluster: 'east', segment, parents: [], decode, cursor });
}

class Host {
  queue = newQueue();
  /** The segments of the destination. No change is made in place, so this list is also a backup. */
  west: readonly { readonly ids: readonly number[]; readonly snapshot: DedupSnapshot }[];

  constructor(readonly ranges = [ALL]) {
    this.west = ranges.map(() => ({ ids: [], snapshot: { producers: {} } }));
  }

  get ids(): number[] {
    return this.west.flatMap(({ ids }) => ids).sort((a, b) => a - b);
  }

  read(count: number): void {
    for (let n = Number(this.queue.readAfter?.entryId ?? -1) + 1; n < count; n++) {
      this.queue.add({ position: { ledgerId: 0n, entryId: BigInt(n) }, data: n });
    }
  }

  start(west = this.west): void {
    const segments = west.map(({ snapshot }, i) => ({ segmentId: i, range: this.ranges[i] ?? ALL, snapshot }));
    this.queue.start(segments.map((segment) => ({ ...segment, entryBucketSplits: [] })));
  }

  receive(copy: Copy): unknown {
    const { ids = [], snapshot } = this.west[copy.segmentId] ?? {};
    const window = DedupWindow.restore(snapshot);
    const answer = window.offer(copy.producer, copy.offer);
    if (answer.type !== 'accept') return answer;
    answer.commit();
    const added = (copy.kind === 'verbatim' ? decode(copy.data) : copy.messages).map(({ id }) => id);
    this.west = this.west.with(copy.segmentId, { ids: [...ids, ...added], snapshot: window.snapshot() });
    return 'stored';
  }

  /** Follows the steps of the manual, until the destination has confirmed so many batches. */
  copy(count: number): void {
    this.read(count);
    for (let round = 0; round < 5 && this.queue.size > 0; round++) {
      if (this.queue.needsDestination) this.start();
      for (const copy of this.queue.take()) this.queue.settle(copy, this.receive(copy));
    }
    expect(this.queue.size).toBe(0);
  }

  /** The destination confirms 100 batches, and then fails over to a replica that has 80. */
  failOver(beforeFailover?: () => void): this {
    this.copy(80);
    const replica = this.west;
    this.copy(100);
    beforeFailover?.();
    this.west = replica;
    return this;
  }
}

const idsOf = (batches: number) => Array.from({ length: 2 * batches }, (_, id) => id);

describe('a send queue whose destination has lost confirmed copies', () => {
  it.each([[[ALL]], [HALVES]])('throws, and a new queue without a cursor stores each message once in %j', (ranges) => {
    const host = new Host(ranges).failOver();
    expect(() => host.copy(120)).toThrow(LOSS);
    host.start();
    expect(() => host.queue.take()).toThrow(expect.objectContaining({ code: 'invalidState' }));
    expect([host.ids, host.queue.cursor?.entryId]).toEqual([idsOf(80), 99n]);
    host.queue = newQueue();
    host.copy(120);
    expect(host.ids).toEqual(idsOf(120));
  });

  it('throws also if the failover has shown only as a timeout', () => {
    const host = new Host().failOver();
    host.read(120);
    for (const copy of host.queue.take()) host.queue.settle(copy, new Error('timeout'));
    expect(() => host.copy(120)).toThrow(LOSS);
    expect(host.ids).toEqual(idsOf(80));
  });

  it.each([
    ['with', (host: Host) => host.queue.cursor],
    ['without', () => undefined],
  ])('throws if it has begun %s a cursor, and has only seen those copies in a view', (_, cursorOf) => {
    const host = new Host();
    host.failOver(() => {
      host.queue = newQueue(cursorOf(host));
      host.start();
      host.copy(100);
    });
    host.start();
    expect(() => host.copy(120)).toThrow(LOSS);
  });

  it('accepts the loss if the host gives its cursor to a new queue', () => {
    const host = new Host().failOver();
    expect(() => host.copy(120)).toThrow(LOSS);
    host.queue = newQueue(host.queue.cursor);
    host.copy(120);
    expect(host.ids).toEqual([...idsOf(80), ...idsOf(120).slice(200)]);
  });

  it('sends them again by itself if its cursor has not passed them', () => {
    const host = new Host(HALVES);
    host.copy(1);
    const replica = host.west;
    host.read(3);
    for (const copy of host.queue.take()) if (copy.segmentId === 0) host.queue.settle(copy, host.receive(copy));
    host.west = replica;
    host.copy(4);
    expect(host.ids).toEqual(idsOf(4));
  });

  it('never leaves a hole, and throws only after a failover, with old views and lost or overtaken copies', async () => {
    const arbStep = fc.tuple(fc.constantFrom('send', 'send', 'deliver', 'deliver', 'drop', 'start', 'fail'), fc.nat());
    const property = fc.property(fc.array(arbStep, { maxLength: 80, size: 'max' }), fc.boolean(), (steps, mayFail) => {
      const host = new Host(HALVES);
      const states = [host.west];
      const inFlight: Copy[] = [];
      let batches = 0;
      let hasFailed = false;
      host.start();
      try {
        for (const [step, pick] of steps) {
          const old = states[pick % states.length] ?? host.west;
          if (step === 'send') {
            host.read(++batches);
            inFlight.push(...host.queue.take());
          } else if (step === 'start') {
            host.start(hasFailed ? host.west : old);
          } else if (step === 'fail') {
            // A copy can be in flight during the failover only if its request then fails.
            if (!mayFail || hasFailed) continue;
            for (const copy of inFlight.splice(0)) host.queue.settle(copy, undefined);
            hasFailed = true;
            host.west = old;
          } else {
            for (const copy of inFlight.splice(pick % 3 === 0 ? 1 : 0, 1)) {
              host.queue.settle(copy, step === 'drop' ? undefined : host.receive(copy));
            }
            states.push(host.west);
          }
        }
        host.start();
        host.copy(++batches);
        expect(host.ids).toEqual(idsOf(batches));
      } catch (error) {
        if (!hasFailed || !LOSS.test(String(error))) throw error;
      }
    });
    await fc.assert(property, { numRuns: 1_000 });
  });
});

describe('a segment that no longer shows a confirmed copy in its watermark', () => {
  it.each([
    ['all its keys', ALL, '0:1', undefined],
    ['half of its keys', HALVES[0], '0:1', 1n],
    ['all its keys, but only an earlier copy', ALL, '0:0', 1n],
  ])('with a floor for %s', (_, range, watermark, previous) => {
    const queue = newQueue();
    const add = (n: number) => queue.add({ position: { ledgerId: 0n, entryId: BigInt(n) }, data: n });
    const segment = { segmentId: 0, range: ALL, entryBucketSplits: [] };
    add(0);
    add(1);
    queue.start([{ ...segment, snapshot: { producers: {} } }]);
    for (const copy of queue.take()) queue.settle(copy, 'stored');

    const floors = { [queue.producer]: [{ range, watermark }] };
    queue.start([{ ...segment, snapshot: { producers: {}, floors } }]);
    add(2);
    expect(queue.take().map(({ offer }) => offer.previous?.entryId)).toEqual([previous]);
  });
});
