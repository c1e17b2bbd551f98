/** Tests a replicator's `stop()` and `leave()`, and the handling of errors thrown by user-supplied callbacks. */
import {
  createLayout,
  createReplicator,
  defaultCodecs,
  observeReplication,
  type Replicator,
  SharedLimit,
} from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { splitSegment } from 'isthmus/core';
import { afterEach, expect, it, vi } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import type { RemoteTopic } from '../../../../src/supervisor/ports/index.js';
import { until } from '../../../support/until.js';

const codecs = await defaultCodecs();

function pair(): [MemoryTopic, MemoryTopic] {
  const layout = createLayout({ segments: 1, buckets: 1, nowMs: 0 });
  return [new MemoryTopic({ cluster: 'a', layout }), new MemoryTopic({ cluster: 'b', layout })];
}

function produce(topic: MemoryTopic, count: number): void {
  for (let i = 0; i < count; i++) {
    const outer = { producerName: 'p', sequenceId: BigInt(i), publishTimeMs: 0 };
    topic.append(0, encodeMessage(Buffer.from(String(i)), { outer }));
  }
}

const running: Replicator[] = [];
function replicate(a: MemoryTopic, remote: RemoteTopic, source = a.source('b')): Replicator {
  const replicator = createReplicator(
    { source, remote, cursors: a.cursors('b') },
    { codecs, maxReplicaLagMs: 0, retryInitialMs: 1, cursorDelayMs: 1, stopTimeoutMs: 50 },
  );
  running.push(replicator);
  replicator.start();
  return replicator;
}
afterEach(async () => {
  vi.restoreAllMocks();
  for (const replicator of running.splice(0)) await replicator.stop();
});

it('stop() returns although the remote never answers, and the next start sends the unanswered entries again', async () => {
  const [a, b] = pair();
  produce(a, 3);
  const never = new Promise<never>(() => undefined);
  let sends = 0;
  const silent: RemoteTopic = {
    ...b.remote('a'),
    open: async () => ({
      type: 'opened',
      producer: { send: () => void sends++, barrier: () => never, close: () => never },
    }),
  };
  const first = replicate(a, silent);
  await until(() => sends === 3);
  await first.stop();
  expect(first.status().state).toBe('stopped');
  replicate(a, b.remote('a'));
  await until(() => a.backlog(0, 'b') === 0);
  expect(b.entries(0)).toHaveLength(3);
});

it('stop() returns while a claimed segment waits for an operator', async () => {
  const [a, b] = pair();
  produce(a, 1);
  produce(b, 2);
  const claim = async () => ({ ending: new Promise<never>(() => undefined), release: async () => undefined });
  const unpinned: RemoteTopic = {
    ...b.remote('a', { dedup: 'readBack' }),
    pin: {
      position: async () => ({ ledgerId: 9n, entryId: 0n }),
      end: async () => undefined,
      move: async () => undefined,
      remove: async () => undefined,
    },
  };
  await a
    .cursors('b')
    .write(
      new Map([
        [0, { session: 1, drained: false, skipped: [], checkpoints: new Map([[0, { ledgerId: 0n, entryId: 0n }]]) }],
      ]),
    );
  const replicator = createReplicator(
    { source: { ...a.source('b'), claim }, remote: unpinned, cursors: a.cursors('b') },
    { codecs, stopTimeoutMs: 3_600_000 },
  );
  replicator.start();
  await until(() => replicator.status().segments[0]?.waitingFor.for === 'operator');
  await replicator.stop();
});

it('a process that is stopped while it loads the cursor of a segment acknowledges no more entries of this segment', async () => {
  const [a, b] = pair();
  const settled = { ledgerId: 0n, entryId: 0n };
  const record = { session: 1, settled, drained: true, skipped: [], checkpoints: new Map() };
  let answer: () => void = () => undefined;
  let loads = 0;
  // The process loads the cursors at startup and again after claiming the segment. Block the second load.
  const load = async () => {
    if (++loads === 2) await new Promise<void>((resolve) => (answer = resolve));
    return new Map([[0, record]]);
  };
  const claim = async () => ({ ending: new Promise<never>(() => undefined), release: async () => undefined });
  const acknowledge = vi.fn(async () => undefined);
  // The last acknowledgement was lost, so the process claims the drained segment.
  const source = { ...a.source('b'), claim, acknowledge, backlog: async () => 1 };
  const replicator = createReplicator(
    { source, remote: b.remote('a'), cursors: { ...a.cursors('b'), load } },
    { codecs, drainDelayMs: 3_600_000 },
  );
  replicator.start();
  await until(() => loads === 2);
  const stopped = replicator.stop();
  answer();
  await stopped;
  expect(acknowledge).not.toHaveBeenCalled();
});

it('a process does not claim a segment that is drained and acknowledged and has a started child, until its cursor moves back', async () => {
  const [a, b] = pair();
  a.change((layout) => splitSegment(layout, 0, { nowMs: 1 }));
  let record = { session: 1, drained: true, skipped: [], checkpoints: new Map() };
  let loads = 0;
  const load = async () => {
    loads++;
    const child = { ...record, session: 1, drained: false };
    return new Map([
      [0, record],
      [1, child],
    ]);
  };
  const claims: AbortSignal[] = [];
  const claim = (segmentId: number, signal: AbortSignal) => {
    if (segmentId === 0) claims.push(signal);
    return new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  };
  const source = { ...a.source('b'), claim, backlog: async () => 0 };
  const replicator = createReplicator(
    { source, remote: b.remote('a'), cursors: { ...a.cursors('b'), load } },
    { codecs, drainDelayMs: 1 },
  );
  replicator.start();
  await until(() => loads > 3);
  expect([claims.length, replicator.status().segments[0]?.state]).toEqual([0, 'drained']);
  record = { ...record, session: 2, drained: false };
  await until(() => claims.length === 1);
  record = { ...record, drained: true };
  await until(() => claims[0]?.aborted === true);
  await replicator.stop();
  expect(claims).toHaveLength(1);
});

it('a process claims a segment although a deleted topic has left a drained cursor with the same id', async () => {
  const [a, b] = pair();
  const createdAtMs = (a.layout.segments.get(0)?.createdAtMs ?? 0) + 1;
  const record = { session: 1, createdAtMs, drained: true, skipped: [], checkpoints: new Map() };
  const claim = vi.fn(
    (_: number, signal: AbortSignal) =>
      new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
  );
  const cursors = { ...a.cursors('b'), load: async () => new Map([[0, record]]) };
  const replicator = createReplicator(
    { source: { ...a.source('b'), claim }, remote: b.remote('a'), cursors },
    { codecs },
  );
  replicator.start();
  await until(() => claim.mock.calls.length > 0);
  expect(replicator.hasDrained(0)).not.toBe(true);
  await replicator.stop();
});

it('leave() removes the pin, so that the remote can delete what its consumers have acknowledged', async () => {
  const [a, b] = pair();
  produce(a, 1);
  const replicator = replicate(a, b.remote('a', { dedup: 'readBack' }));
  await until(() => a.backlog(0, 'b') === 0);
  produce(b, 50);
  await replicator.leave();
  const stored = b.entries(0).length;
  expect(b.trim(0, { ledgerId: 0n, entryId: BigInt(stored) })).toBeGreaterThanOrEqual(51);
  expect(b.entries(0)).toHaveLength(0);
});

it('if a callback that waits for a shared rate limit throws, the error is reported and the other callbacks are called', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const budget = new SharedLimit({ slots: 1 });
  const granted: string[] = [];
  const one = { bytes: 1, messages: 1 };
  budget.acquire('first', one, () => granted.push('first'));
  budget.acquire('second', one, () => {
    throw new Error('a defect of the host');
  });
  budget.acquire('third', one, () => granted.push('third'));
  budget.configure({ slots: 3 });
  expect(granted).toEqual(['first', 'third']);
  expect(String(warn.mock.calls[0]?.[0])).toContain('a defect of the host');
});

it('if a callback that supplies metrics throws, the error is reported and the other metrics are still collected', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const create = (name: string) => ({ name });
  let collect: (observer: { observe(instrument: object): void }) => void = () => undefined;
  const meter = {
    createObservableCounter: create,
    createObservableGauge: create,
    addBatchObservableCallback: (callback: typeof collect) => {
      collect = callback;
    },
    removeBatchObservableCallback: () => undefined,
  };
  const replicators = () => {
    throw new Error('a defect of the host');
  };
  observeReplication(meter, { replicators, slowPath: new SharedLimit({}) });
  const observed: object[] = [];
  collect({ observe: (instrument) => observed.push(instrument) });
  expect(observed).toContainEqual({ name: 'isthmus.slow_path.utilization' });
  expect(String(warn.mock.calls[0]?.[0])).toContain('a defect of the host');
});

it('if the trace function throws, the error is reported and replication continues', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const [a, b] = pair();
  const trace = () => {
    throw new Error('the disk is full');
  };
  const ports = { source: a.source('b'), remote: b.remote('a'), cursors: a.cursors('b') };
  const replicator = createReplicator(ports, { codecs, trace });
  running.push(replicator);
  produce(a, 3);
  replicator.start();
  await until(() => b.entries(0).length === 3 || replicator.status().segments[0]?.state === 'stopped');
  await replicator.stop();
  expect(b.entries(0)).toHaveLength(3);
  expect(String(warn.mock.calls[0]?.[0])).toContain('the disk is full');
});
