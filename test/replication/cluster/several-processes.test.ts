import { describe, expect, it, onTestFinished } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import type { Receive } from '../../../src/replication/index.js';
import { createReceiver, replicateCluster } from '../../../src/replication/index.js';
import { FORMAT, newStage } from './stage.js';

describe('a cluster with several processes', () => {
  it('gets a split once a retry of the exchange reaches the process that runs replicateCluster', async () => {
    const { east, west, pass, settle, time } = newStage(['east', 'west']);
    east.create('orders', createLayout({ buckets: 1, nowMs: 1 }));
    west.start({}, { east: west.peer('east') });
    let receive: Receive<string> = createReceiver(west.store, { cluster: 'west', now: () => time.nowMs });
    east.start({}, { west: { send: (request) => receive(request) } });
    await pass(1_000);
    // West would otherwise learn the split from its own exchange.
    west.to('east').isDown = true;
    await settle(east.replication.changeLayout('orders', { type: 'split', segmentId: 0 }));
    await pass(10_000);
    expect(west.store.factsOf('orders')?.layout?.active.length).toBe(1);
    expect(east.peerStatus('west')?.convergence.failedExchanges).toBeGreaterThan(0);

    receive = west.replication.receive;
    await pass(60_000);
    expect(west.store.factsOf('orders')?.layout?.active.length).toBe(2);
  });

  it('stores each message once and in order if two processes send, and sends few copies twice', async () => {
    const { east, west, pass, time } = newStage(['east', 'west']);
    east.create('orders');
    east.to('west').delayMs = 20;
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const host = { wait: time.wait, now: () => time.nowMs, signal: stop.signal };
    const options = { ...host, cluster: 'east', format: FORMAT, onError: east.reports.push.bind(east.reports) };
    const processes = [east.start(), replicateCluster(east.store, { west: east.peer('west') }, options)];
    for (let i = 0; i < 400; i++) {
      for (let batch = 0; batch < 5; batch++) east.store.produce('orders', `${5 * i + batch}`.padStart(4));
      processes[i % 2]?.wake('orders');
      await pass(30);
    }
    await pass(20_000);
    expect(east.to('west').batchBytes / 4, 'the copies on the link').toBeLessThan(1.2 * 2_000);
    expect(west.store.data('orders')).toEqual(east.store.data('orders'));
    expect(east.codes().filter((code) => code !== 'refused')).toEqual([]);
  });
});
