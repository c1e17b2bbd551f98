/** A host that passes the suites must work. So the suites must make each kind of call that the runtime makes in the simulators. */
import type { EntrySource, LayoutHost } from 'isthmus';
import * as suites from 'isthmus/testing';
import { expect, it, vi } from 'vitest';
import { type DedupSnapshot, DedupWindow } from '../../src/core/dedup/index.js';
import { type SimulateOptions, simulate } from '../../src/simulator/index.js';
import { CallKinds } from '../support/call-kinds.js';
import { cases } from '../support/cases.js';
import { copySetup, cursorSetup, newTopic, remoteSetup, sourceSetup } from '../support/memory-suites.js';
import { fullPartitionHost } from '../support/partition-host.js';
import { planningHost } from '../support/planning-host.js';
import { simulateAudit } from '../world/simulator/audit/simulation.js';
import { simulateHealth } from '../world/simulator/health/index.js';
import { simulateSupervisors } from '../world/simulator/supervision/index.js';

const asked = await vi.hoisted(async () => new (await import('../support/call-kinds.js')).CallKinds());

/** The long runs try more worlds. */
const SCALE = cases(100) < 100 ? 1 : 10;
/** The replicator passes evidence with these further members, which no port reads. */
const UNREAD = /\.(holds|acknowledge) with (publishedUpToMs|createdAtMs|segmentId)$/;

const watchedHost = (calls: CallKinds, { store, segments }: LayoutHost) =>
  ({ store: calls.watch('LayoutStore', store), segments: calls.watch('SegmentHost', segments) }) as LayoutHost;

vi.mock('../../src/runtime/replicator.js', async (original) => {
  const real = await original<typeof import('../../src/runtime/replicator.js')>();
  const createReplicator: typeof real.createReplicator = (ports, options) => {
    const [source, remote] = [asked.watch('EntrySource', ports.source), asked.watch('RemoteTopic', ports.remote)];
    return real.createReplicator(
      { ...ports, source, remote, cursors: asked.watch('CursorStore', ports.cursors) },
      options,
    );
  };
  return { ...real, createReplicator };
});

vi.mock('../../src/runtime/layout-controller.js', async (original) => {
  const real = await original<typeof import('../../src/runtime/layout-controller.js')>();
  const createLayoutController: typeof real.createLayoutController = (ports, options) =>
    real.createLayoutController({ ...ports, host: watchedHost(asked, ports.host) }, options);
  return { ...real, createLayoutController };
});

vi.mock('../../src/runtime/audit/auditor.js', async (original) => {
  const real = await original<typeof import('../../src/runtime/audit/auditor.js')>();
  class Auditor extends real.Auditor {
    constructor(...[options, settings]: ConstructorParameters<typeof real.Auditor>) {
      const ports: typeof options.ports = async (signal) => {
        const { source, destination, ...rest } = await options.ports(signal);
        return {
          ...rest,
          source: asked.watch('AuditedTopic', source),
          destination: asked.watch('AuditedTopic', destination),
        };
      };
      super({ ...options, ports }, settings);
    }
  }
  return { ...real, Auditor };
});

function noteWindow(calls: CallKinds, window: DedupSnapshot): void {
  for (const member of Object.keys(window)) calls.kinds.add(`CopyStore with a window that has ${member}`);
}

async function askedBySimulators(): Promise<ReadonlySet<string>> {
  // The simulated destinations have no `CopyStore`. One would have to store the windows that their segments hand on.
  const { inherit } = DedupWindow;
  vi.spyOn(DedupWindow, 'inherit').mockImplementation((parents) => {
    for (const { window } of parents) noteWindow(asked, window.snapshot());
    return inherit(parents);
  });
  const worlds: readonly SimulateOptions[] = [
    { seeds: 2 * SCALE, steps: 40 },
    { seeds: 6 * SCALE, steps: 40, hosts: 'none' },
    { seeds: 3 * SCALE, steps: 30, scenario: 'move' },
    { seeds: 4 * SCALE, steps: 40, scenario: 'restore', remotes: 'window' },
    { seeds: 3 * SCALE, steps: 40, scenario: 'restore', remotes: 'readBack' },
  ];
  for (const world of worlds)
    expect((await simulate({ ...world, onWorld: () => asked.forgetPositions() })).failure).toBeUndefined();
  expect((await simulateSupervisors({ seeds: [1], steps: 10, sleeps: true })).failure).toBeUndefined();
  expect((await simulateHealth({ seeds: [1], steps: 6 })).failure).toBeUndefined();
  asked.forgetPositions();
  await simulateAudit(1);
  return asked.kinds;
}

async function askedBySuites(): Promise<ReadonlySet<string>> {
  const calls = new CallKinds();
  const tests: Parameters<suites.RegisterTest>[1][] = [];
  const test: suites.RegisterTest = (_, work) => void tests.push(work);
  const watchedSource = <Setup extends { source: EntrySource }>(setup: Setup) => ({
    ...setup,
    source: calls.watch('EntrySource', setup.source),
  });
  suites.testEntrySource(() => watchedSource(sourceSetup()), test);
  suites.testEntrySource(() => watchedSource(fullPartitionHost()), test);
  suites.testCursorStore(() => {
    const setup = cursorSetup();
    return { ...setup, store: calls.watch('CursorStore', setup.store) };
  }, test);
  for (const dedup of ['window', 'readBack'] as const) {
    suites.testRemoteTopic(() => {
      const setup = remoteSetup({ dedup });
      const { pin } = setup.remote;
      const remote = { ...setup.remote, ...(pin && { pin: { ...pin, release: async () => false } }) };
      const another = async () => calls.watch('RemoteTopic', await setup.another());
      return { ...setup, remote: calls.watch('RemoteTopic', remote), another };
    }, test);
  }
  suites.testCopyStore(() => {
    const setup = copySetup();
    const store: typeof setup.copies.store = (segmentId, entries, window) => {
      noteWindow(calls, window);
      return setup.copies.store(segmentId, entries, window);
    };
    return { ...setup, copies: { ...setup.copies, store } };
  }, test);
  for (const host of [() => newTopic().layoutHost(), () => planningHost(newTopic())])
    for (const suite of [suites.testLayoutStore, suites.testSegmentHost])
      suite(() => ({ host: watchedHost(calls, host()) }), test);
  suites.testAuditedTopic(() => {
    const topic = newTopic();
    const append: suites.AuditedTopicSetup['append'] = ({ segmentId }, entries) => {
      for (const entry of entries) topic.append(segmentId, entry);
    };
    const { split, trim } = remoteSetup({}, topic);
    return { topic: calls.watch('AuditedTopic', topic.audited()), append, split, ...(trim && { trim }) };
  }, test);
  for (const work of tests) {
    calls.forgetPositions();
    await work({ skip: () => undefined });
  }
  return calls.kinds;
}

it('the suites make each kind of call that the runtime makes in the simulators', { timeout: 600_000 }, async () => {
  const [byRuntime, bySuites] = [await askedBySimulators(), await askedBySuites()];
  expect([...byRuntime].filter((kind) => !bySuites.has(kind) && !UNREAD.test(kind)).sort()).toEqual([]);
  // The recording must not have failed in silence.
  expect([...byRuntime]).toEqual(
    expect.arrayContaining([
      'AuditedTopic.read with after',
      'CopyStore with a window that has floors',
      'CursorStore.write with lastCopies.range',
      'EntrySource.read that reaches the end',
      'EntrySource.claim',
      'RemoteProducer.send with previous',
      'RemoteTopic.pin.move',
      'SegmentHost.seal',
    ]),
  );
});
