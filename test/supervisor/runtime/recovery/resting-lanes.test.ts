/** What a replicator keeps on a remote whose pin can be released: producers, barriers and the pin exist only while it sends. */
import { createLayout, createReplicator, type Replicator, type ReplicatorOptions } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { parseEntry, splitSegment } from 'isthmus/core';
import { afterEach, describe, expect, it } from 'vitest';
import { encodeMessage, hasReached } from '../../../../src/modules/entry/index.js';
import type { RemotePin, RemoteTopic, SendResult } from '../../../../src/supervisor/ports/index.js';
import { codecs } from '../../../support/codecs.js';
import { intercepted, losingAnswers } from '../../../support/remotes.js';
import { until } from '../../../support/until.js';

const nowMs = 1_700_000_000_000;
const running: Replicator[] = [];
afterEach(async () => {
  for (const replicator of running.splice(0)) await replicator.stop();
});

function world() {
  const layout = createLayout({ segments: 1, buckets: 1, nowMs });
  const [a, b] = [new MemoryTopic({ cluster: 'a', layout }), new MemoryTopic({ cluster: 'b', layout })];
  const real = b.remote('a', { dedup: 'readBack' });
  const pin = real.pin as RemotePin;
  const seen = { hasPin: false, ends: 0, written: 0, refused: 0 };
  const faults = {
    losesAnswers: false,
    hasQuota: false,
    isRetained: true,
    refusal: undefined as SendResult | undefined,
  };
  const isPinAtEnd = async (segmentId = 0) => hasReached(await pin.position(segmentId), await pin.end(segmentId));
  const refusing = intercepted(real, () => {
    if (faults.refusal !== undefined) seen.refused++;
    return faults.refusal;
  });
  const sending = losingAnswers(refusing, () => faults.losesAnswers);
  const remote: RemoteTopic = {
    ...real,
    async open(...args) {
      seen.hasPin = true;
      const isFull = faults.hasQuota && !(await isPinAtEnd());
      return isFull ? { type: 'throttled', reason: 'the quota is full' } : sending.open(...args);
    },
    pin: {
      ...pin,
      end(segmentId) {
        if (b.layout.segments.get(segmentId)?.state === 'sealed') seen.ends++;
        return pin.end(segmentId);
      },
      retains: async () => faults.isRetained,
      async release(isUnused) {
        if (await isUnused()) seen.hasPin = false;
        return !seen.hasPin;
      },
    },
  };
  const write = (topic: MemoryTopic, segmentId = 0) => {
    const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: nowMs };
    topic.append(segmentId, encodeMessage(Buffer.from(String(topic === a ? seen.written++ : -1)), { outer }));
  };
  const start = (more: Partial<ReplicatorOptions> = {}) => {
    const options = {
      codecs,
      maxReplicaLagMs: 0,
      retryInitialMs: 1,
      retryMaxMs: 5,
      cursorDelayMs: 1,
      pinDelayMs: 1,
      ...more,
    };
    const replicator = createReplicator({ source: a.source('b'), remote, cursors: a.cursors('b') }, options);
    running.push(replicator);
    replicator.start();
    return replicator;
  };
  const copies = () =>
    [...b.layout.segments.keys()]
      .flatMap((id) => b.entries(id).map(({ bytes }) => parseEntry(bytes)))
      .filter(({ metadata }) => metadata.replicatedFrom === 'a')
      .map(({ payload }) => Number(Buffer.from(payload).toString()));
  const expectCopies = async () => {
    await until(() => [...a.layout.segments.keys()].every((id) => a.backlog(id, 'b') === 0));
    expect(copies()).toEqual(Array.from({ length: seen.written }, (_, i) => i));
  };
  const isClear = async () => (await a.cursors('b').load()).get(0)?.readBack === 'nothing';
  /** Leaves a copy whose answer was lost, and an entry of an application after it. */
  const crash = async () => {
    const first = start({ retryInitialMs: 60_000, retryMaxMs: 60_000, pinDelayMs: 60_000 });
    faults.losesAnswers = true;
    write(a);
    await until(() => copies().length === seen.written);
    await first.stop();
    faults.losesAnswers = false;
    write(b);
  };
  return { a, b, pin, seen, faults, write, start, expectCopies, isClear, isPinAtEnd, crash };
}

describe('R17 (only while sending)', () => {
  it('an empty topic gets no barrier and no pin until an entry is sent, and an orderly stop releases the pin', async () => {
    const { a, b, seen, write, start, expectCopies, isClear } = world();
    const replicator = start();
    await until(isClear);
    expect([b.entries(0), seen.hasPin]).toEqual([[], false]);
    write(a);
    await expectCopies();
    expect([await isClear(), seen.hasPin]).toEqual([false, true]);
    await replicator.stop();
    expect([await isClear(), seen.hasPin]).toEqual([true, false]);
  });

  it('a quiet lane closes and lets the pin go, and opens again for the next entry', async () => {
    const { a, seen, write, start, expectCopies } = world();
    const replicator = start({ restMs: 5 });
    for (let i = 0; i < 2; i++) {
      write(a);
      await expectCopies();
      await until(() => !seen.hasPin && replicator.status().segments[0]?.lanes.length === 0);
    }
  });

  it('after splits on both clusters, the end of each sealed remote segment is asked for at most twice', async () => {
    const { a, b, seen, write, start, expectCopies, isPinAtEnd } = world();
    start();
    const SPLITS = 8;
    for (let i = 0, first = 0; i < SPLITS; i++, first = a.layout.active[0]?.segmentId ?? 0) {
      write(a, first);
      await expectCopies();
      write(b, first);
      for (const topic of [b, a]) topic.change((layout) => splitSegment(layout, first, { nowMs }));
    }
    write(a, a.layout.active[0]?.segmentId);
    await expectCopies();
    for (const { segmentId, state } of b.layout.segments.values()) {
      if (state === 'sealed') await until(() => isPinAtEnd(segmentId));
    }
    expect(seen.ends).toBeLessThanOrEqual(2 * SPLITS);
  });
});

describe('R18 (the pin gives way)', () => {
  it('the pin follows what applications write while the direction is paused with entries to send', async () => {
    const { a, b, write, start, expectCopies, isPinAtEnd } = world();
    const replicator = start();
    write(a);
    await expectCopies();
    replicator.pause();
    for (const topic of [a, b]) write(topic);
    await until(isPinAtEnd);
    replicator.resume();
    await expectCopies();
  });

  it('after a crash, a pin that fills the quota moves without a producer, and nothing is stored twice', async () => {
    const { a, faults, write, start, expectCopies, crash } = world();
    await crash();
    Object.assign(faults, { hasQuota: true, isRetained: false });
    write(a);
    start();
    await expectCopies();
  });

  it('a pin that is lost and fills the quota stops replication, instead of waiting for the quota forever', async () => {
    const { b, pin, faults, write, start, crash } = world();
    await crash();
    await pin.move(0, (await pin.end(0)) ?? expect.unreachable());
    write(b);
    Object.assign(faults, { hasQuota: true, isRetained: false });
    const stopped = start();
    await until(() => stopped.status().segments[0]?.state === 'stopped');
    expect(stopped.status().segments[0]?.waitingFor).toMatchObject({ reason: 'pinLost' });
  });

  it('a pin that has passed the checkpoint stops replication only if the remote has deleted entries', async () => {
    const { pin, faults, start, expectCopies, crash } = world();
    await crash();
    await pin.move(0, (await pin.end(0)) ?? expect.unreachable());
    faults.isRetained = false;
    const stopped = start();
    await until(() => stopped.status().segments[0]?.state === 'stopped');
    expect(stopped.status().segments[0]?.waitingFor).toMatchObject({ reason: 'pinLost' });
    await stopped.stop();
    faults.isRetained = true;
    start();
    await expectCopies();
  });
});

it('a refused entry is tried again, stays held in the status, counts once, and does not stop the pin (R5 held entries)', async () => {
  const { a, b, seen, faults, write, start, expectCopies, pin } = world();
  faults.refusal = { type: 'rejected', reason: 'no' };
  const replicator = start();
  for (const topic of [a, a]) write(topic);
  const held = () => replicator.status().segments[0]?.held;
  await until(() => held() !== undefined);
  write(b);
  const written = await pin.end(0);
  await until(async () => {
    expect(held()).toMatchObject({ reason: 'rejected' });
    return seen.refused > 4 && hasReached(await pin.position(0), written);
  });
  faults.refusal = undefined;
  await expectCopies();
  expect([held(), replicator.status().counters.held]).toEqual([undefined, { rejected: 1 }]);
});

it('the ends of the remote segments are requested side by side, so that they share writes of the cursor', async () => {
  const layoutOf = (segments: number) => createLayout({ segments, buckets: 1, nowMs });
  const [a, b] = [
    new MemoryTopic({ cluster: 'a', layout: layoutOf(1) }),
    new MemoryTopic({ cluster: 'b', layout: layoutOf(8) }),
  ];
  const real = b.remote('a', { dedup: 'readBack' });
  const pin = real.pin as RemotePin;
  let [asking, most] = [0, 0];
  const end = async (segmentId: number) => {
    most = Math.max(most, ++asking);
    await new Promise(setImmediate);
    asking--;
    return pin.end(segmentId);
  };
  const ports = { source: a.source('b'), remote: { ...real, pin: { ...pin, end } }, cursors: a.cursors('b') };
  const replicator = createReplicator(ports, { codecs, pinDelayMs: 1 });
  running.push(replicator);
  replicator.start();
  await expect.poll(() => most, { timeout: 20_000 }).toBe(8);
});
