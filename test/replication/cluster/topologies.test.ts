import { describe, expect, it } from 'vitest';
import type { Peer } from '../../../src/replication/index.js';
import { newStage, type StageCluster } from './stage.js';

describe('a hub that passes requests on', () => {
  it('brings each spoke the messages of the other, also those of a topic that the hub does not get', async () => {
    const { east, hub, north, settle } = newStage(['east', 'hub', 'north']);
    const throughHub = (from: StageCluster, to: string): Record<string, Peer<string>> => ({
      hub: from.peer('hub', { topics: (name) => name === 'orders' }),
      [to]: { send: (request) => hub.to(to).send(request) },
    });
    hub.start();
    east.start({}, throughHub(east, 'north'));
    north.start({}, throughHub(north, 'east'));
    for (const spoke of [east, north]) {
      for (const topic of ['orders', 'private']) {
        spoke.create(topic);
        for (let n = 0; n < 100; n++) spoke.produce(topic, `${spoke.name}=${n}`);
      }
    }
    const clusters = [east, hub, north];
    await settle(Promise.all([east, north].map(({ replication }) => replication.untilAllCopied())));
    await settle(hub.replication.untilAllCopied());

    expect(clusters.map(({ store }) => new Set(store.data('orders')).size)).toEqual([200, 200, 200]);
    expect([east, north].map(({ store }) => store.data('private').length)).toEqual([200, 200]);
    expect(hub.store.names()).toEqual(['orders']);
    expect(clusters.map(({ replication }) => replication.status().health)).toEqual(['healthy', 'healthy', 'healthy']);
    for (const cluster of clusters) cluster.stop();
  });
});
