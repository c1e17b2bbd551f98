/** The state topic on a cluster that is restored from a backup, and on one that no direction uses. */
import { type CursorRecord, createSupervisor } from 'isthmus';
import { createPulsarClient, pulsarCluster } from 'isthmus/adapters/pulsar';
import { parseSourcePosition } from 'isthmus/core';
import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { StateTopic } from '../../../../src/pulsar/adapter/state/index.js';
import { sessionRecord } from '../../../../src/supervisor/core/replication/index.js';
import { claimIdOf } from '../../../../src/supervisor/runtime/recovery/sessions.js';
import { CODECS } from '../../../world/actors/product.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

const TOPIC = 'persistent://public/isthmus/state';
const pause = (ms: number) => systemClock.sleep(ms, new AbortController().signal);

function cursor(settled: string, drained = false): Map<number, CursorRecord> {
  const record = { session: 1, settled: parseSourcePosition(settled), drained, skipped: [], checkpoints: new Map() };
  return new Map([[0, record]]);
}

it('after a restore, a session cannot continue from a lost cursor, but can close the cursor of a deleted segment', () =>
  onModel(async (broker) => {
    broker.disk.namespaces.set('public/isthmus', { compactionThreshold: 1 });
    broker.createTopic(TOPIC);
    const client = createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] });
    const store = new StateTopic({ client, topic: TOPIC, clock: systemClock }).cursors({ topic: 't', remote: 'b>a' });
    const empty = structuredClone(broker.disk);
    await store.write(cursor('7:1'));
    const backup = structuredClone(broker.disk);
    await store.write(cursor('7:5'));
    const restore = (disk: typeof backup) => {
      broker.end('killed');
      broker.disk = structuredClone(disk);
      broker.start();
      return pause(1_000);
    };
    await restore(backup);
    await expect(store.write(cursor('7:6'))).rejects.toThrow('has lost a stored cursor');
    expect(await store.write(cursor('7:1', true))).toEqual({ type: 'written' });
    for (const disk of [backup, empty]) {
      await restore(disk);
      expect(await store.write(cursor('7:1', true))).toEqual({ type: 'written' });
    }
  }));

it('the first cursor of a session fails once if its claim was stored on an earlier connection', () =>
  onModel(async (broker) => {
    broker.disk.namespaces.set('public/isthmus', { compactionThreshold: 1 });
    broker.createTopic(TOPIC);
    const client = createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] });
    const store = new StateTopic({ client, topic: TOPIC, clock: systemClock }).cursors({ topic: 't', remote: 'b>a' });
    await store.write(new Map([[claimIdOf(0), sessionRecord(1)]]));
    broker.end('killed');
    broker.start();
    await pause(1_000);
    await expect(store.write(cursor('7:6'))).rejects.toThrow('has a new connection');
    expect(await store.write(cursor('7:6'))).toEqual({ type: 'written' });
  }));

it('a cluster that answers is not called unreachable while the other cluster of its topics is down', () =>
  onModel(async (broker) => {
    broker.disk.namespaces.set('shop/eu', {});
    const addresses = { serviceUrls: [ADDRESSES.serviceUrl], adminUrls: [ADDRESSES.adminUrl] };
    const down = { serviceUrls: ['pulsar://down.invalid:6650'], adminUrls: ['http://down.invalid:8080'] };
    const [leader, standby] = ['one', 'two'].map((process) =>
      createSupervisor(
        { clusters: [pulsarCluster({ name: 'a', process, ...addresses }), pulsarCluster({ name: 'b', ...down })] },
        { topics: { 'shop/eu/*': {} }, codecs: CODECS },
      ),
    );
    for (const supervisor of [leader, standby]) {
      supervisor?.start();
      await pause(60_000);
    }
    expect(standby?.status().problems.map(({ place }) => place.cluster)).toEqual(['b']);
  }));
