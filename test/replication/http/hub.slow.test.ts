/** East and north reach only the hub, which passes their requests on. */
import { setTimeout as wait } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { httpHandler, httpPeer } from '../../../src/replication/http/index.js';
import { routeByOwner } from '../../../src/replication/index.js';
import { serve } from '../../support/http.js';
import { REQUEST, recorder, startCluster } from './support.js';

describe('a hub', () => {
  it('three clusters get all messages once and in order, although the spokes know only the hub', async () => {
    const [hub, east, north] = [startCluster('hub'), startCluster('east'), startCluster('north')];
    const peerFor = async ({ replication }: typeof east, token: string, other: string) => {
      const handler = httpHandler(replication.receive, { tokens: { hub: token }, hubs: { hub: [other] } });
      return httpPeer(await serve(handler), { token });
    };
    const spokes = { east: await peerFor(east, 'for-east', 'north'), north: await peerFor(north, 'for-north', 'east') };
    const tokens = { east: 'of-east', north: 'of-north' };
    const url = await serve(httpHandler(hub.replication.receive, { tokens, forwardTo: spokes }));
    await Promise.all([
      hub.replication.addPeer('east', spokes.east),
      hub.replication.addPeer('north', spokes.north),
      east.replication.addPeer('hub', httpPeer(url, { token: tokens.east })),
      east.replication.addPeer('north', httpPeer(url, { token: tokens.east, forwardTo: 'north' })),
      north.replication.addPeer('hub', httpPeer(url, { token: tokens.north })),
      north.replication.addPeer('east', httpPeer(url, { token: tokens.north, forwardTo: 'east' })),
    ]);

    const clusters = Object.entries({ hub, east, north });
    const textsOf = (name: string) => Array.from({ length: 100 }, (_, n) => `${name} ${n}`);
    for (const [name, cluster] of clusters) for (const text of textsOf(name)) cluster.produce(text);
    await Promise.all(clusters.map(([, { replication }]) => replication.untilAllCopied()));

    for (const [, { texts, reports }] of clusters) {
      for (const [name] of clusters) expect(texts().filter((text) => text.startsWith(name))).toEqual(textsOf(name));
      expect(reports).toEqual([]);
    }
  });

  it('the hub checks the sender and the destination, and the final cluster checks for whom the hub speaks', async () => {
    const { receive, requests } = recorder();
    const northUrl = await serve(httpHandler(receive, { tokens: { hub: 'of-hub' }, hubs: { hub: ['east'] } }));
    const forwardTo = { north: httpPeer(northUrl, { token: 'of-hub' }) };
    const url = await serve(httpHandler(receive, { tokens: { east: 'of-east', south: 'of-south' }, forwardTo }));
    const send = (token: string, from: string, to: string) =>
      httpPeer(url, { token, forwardTo: to }).send({ ...REQUEST, from });

    await expect(send('of-south', 'east', 'north')).rejects.toThrow('status 403');
    await expect(send('of-east', 'east', 'constructor')).rejects.toThrow('add it to `forwardTo` of the hub');
    await expect(send('of-south', 'south', 'north')).rejects.toThrow(/status 502.*"hub" may not send as "south"/);
    expect(requests).toEqual([]);
    expect(await send('of-east', 'east', 'north')).toBe('{}');
    expect(requests).toEqual([REQUEST]);
  });

  it('routeByOwner reaches a node whose handler takes the other nodes as hubs', async () => {
    const [a, b] = [startCluster('west'), startCluster('west')];
    const urlOfB = await serve(
      httpHandler(b.replication.receive, { tokens: { west: 'inner' }, hubs: { west: ['east'] } }),
    );
    const nodes = { a: a.replication.receive, b: httpPeer(urlOfB, { token: 'inner' }).send };
    const receive = routeByOwner(nodes, { cluster: 'west', ownerOf: () => 'b', wait });
    const url = await serve(httpHandler(receive, { tokens: { east: 'of-east' } }));
    const east = startCluster('east', { west: httpPeer(url, { token: 'of-east' }) });
    east.produce('order');
    await east.replication.untilAllCopied();
    expect([a.texts(), b.texts()]).toEqual([[], ['order']]);
  });
});
