/** A topic that fell asleep before its search for copies would keep its pin, and with it all later entries of the remote. */
import { createLayout, createReplicator, type RemoteTopic } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { expect, it, onTestFinished } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { Process, type ProcessHost } from '../../../../src/testing/simulator/process.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';

it('after a crash, a replicator may rest only when its lanes have searched', async () => {
  const timeline = new Timeline(true);
  const { clock } = new Process({ clock: timeline.clock, nowMs: () => timeline.clock.nowMs } as ProcessHost, 1);
  const layout = createLayout({ segments: 1, nowMs: 1 });
  const source = new MemoryTopic({ cluster: 'a', layout }).source('b');
  const destination = new MemoryTopic({ cluster: 'b', layout });
  const cursors = destination.cursors('a');
  const remote = destination.remote('a', { dedup: 'readBack' });
  const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1 };
  destination.append(0, encodeMessage(new Uint8Array(1), { outer }));
  const crashed = { session: 1, createdAtMs: 1, drained: false, skipped: [], checkpoints: new Map() };
  await cursors.write(new Map([[0, crashed]]));
  const open: RemoteTopic['open'] = async (...args) => {
    await clock.sleep(5_000, new AbortController().signal);
    return remote.open(...args);
  };
  const replicator = createReplicator({ source, remote: { ...remote, open }, cursors, clock }, { codecs: {} });
  onTestFinished(() => void replicator.stop());
  replicator.start();

  await timeline.advance(2_000);
  expect(await replicator.proveRest?.()).toBe(false);
  await timeline.advance(10_000);
  expect(await replicator.proveRest?.()).toBe(true);
});
