import { describe, expect, it } from 'vitest';
import { formatRequest } from '../../../src/replication/cluster/wire/index.js';
import { createLayout, createReceiver } from '../../../src/replication/index.js';
import { copiesOf, storeJob } from './jobs.js';
import { MemoryStore } from './memory-store.js';
import { MINUTE, SECOND } from './operator-stage.js';
import { newStage } from './stage.js';

const PROBE = [{ job: { kind: 'probe' }, batches: [] }] as const;

function newReceiver() {
  const store = new MemoryStore<string>();
  const time = { nowMs: 5_000 };
  return { store, time, receive: createReceiver(store, { cluster: 'west', now: () => time.nowMs }) };
}

describe('the status of a receiver', () => {
  it('has the time of the last request and of the last new copy, and counts a repeated copy once', async () => {
    const { store, time, receive } = newReceiver();
    store.create('t');
    const request = formatRequest('east', 'west', [storeJob('t', copiesOf(['a', 'b', 'c']))]);
    await receive(request);
    time.nowMs = 7_000;
    await receive(request);
    time.nowMs = 10_000;
    expect(receive.status()).toEqual({
      cluster: 'west',
      senders: [
        {
          sender: 'east',
          lastHeardAtMs: 7_000,
          silentMs: 3_000,
          storedCopies: 3,
          lastStoredAtMs: 5_000,
          refusals: 0,
          lastRefusal: undefined,
          hasTwoStores: false,
        },
      ],
    });
  });

  it.each<[string, (store: MemoryStore<string>) => void, string]>([
    ['the store rejects a batch', (store) => Object.assign(store, { reasonToReject: () => 'no schema' }), 'no schema'],
    [
      'the store fails',
      (store) => Object.assign(store, { before: (call: string) => call === 'append' && Promise.reject('disk full') }),
      'disk full',
    ],
    ['the topic is deleted', (store) => store.delete('t'), 'this cluster is at generation 1'],
  ])('counts each refusal, and names the topic and the reason, if %s', async (_, change, reason) => {
    const { store, receive } = newReceiver();
    store.create('t');
    change(store);
    for (let i = 0; i < 2; i++) await receive(formatRequest('east', 'west', [storeJob('t', copiesOf(['a']))]));
    const lastRefusal = { atMs: 5_000, topic: 't', reason: expect.stringContaining(reason) };
    expect(receive.status().senders).toMatchObject([{ storedCopies: 0, refusals: 2, lastRefusal }]);
  });

  it('shows a request for another cluster as refused, and its sender as not heard', async () => {
    const { receive } = newReceiver();
    await expect(receive(formatRequest('east', 'north', PROBE))).rejects.toThrow('is for the cluster "north"');
    const lastRefusal = { topic: undefined, reason: expect.stringContaining('is for the cluster "north"') };
    expect(receive.status().senders).toMatchObject([{ sender: 'east', lastHeardAtMs: undefined, lastRefusal }]);
  });

  it('remembers the 1,000 senders that were heard last', async () => {
    const { receive } = newReceiver();
    for (let i = 0; i < 1_200; i++) {
      for (const from of ['east', `edge${i}`]) await receive(formatRequest(from, 'west', PROBE));
    }
    const names = receive.status().senders.map(({ sender }) => sender);
    expect(names).toHaveLength(1_000);
    expect(names).toEqual(expect.arrayContaining(['east', 'edge1199']));
  });

  it('shows no refusal while topics are created, copied and split', async () => {
    const { east, west, pass, settle } = newStage(['east', 'west']);
    east.create('split', createLayout({ buckets: 1, nowMs: 1 }));
    east.start();
    await pass(SECOND);
    await settle(east.replication.changeLayout('split', { type: 'split', segmentId: 0 }));
    for (let i = 0; i < 50; i++) east.produce(east.create(`t${i}`).name, 'a');
    await pass(20 * SECOND);
    expect(west.receiver.status().senders).toMatchObject([{ storedCopies: 50, refusals: 0 }]);
  });

  it('shows for how long an ended sender has been silent, which does not change the health', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    for (const cluster of [east, west]) cluster.start();
    east.produce(east.create('orders').name, 'a');
    await pass(10 * SECOND);
    east.stop();
    await pass(5 * MINUTE);
    const { senders, health } = west.replication.status();
    expect(senders).toMatchObject([{ sender: 'east', storedCopies: 1 }]);
    expect(senders[0]?.silentMs).toBeGreaterThanOrEqual(5 * MINUTE);
    expect(health).toBe('healthy');
  });
});

describe('a running sender', () => {
  it.each(['no topic', 'a quiet topic', 'a paused topic'])('is heard every few seconds if it has %s', async (what) => {
    const { east, west, pass, settle } = newStage(['east', 'west']);
    if (what !== 'no topic') east.create('t');
    east.start();
    if (what === 'a paused topic') await settle(east.replication.pause('west', 't'));
    for (let second = 0; second < 40; second++) {
      await pass(SECOND);
      expect(west.receiver.status().senders[0]?.silentMs).toBeLessThanOrEqual(6 * SECOND);
    }
  });

  it('is heard again after a probe has hung', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.start();
    await pass(SECOND);
    east.to('west').before = () => new Promise(() => {});
    await pass(10 * SECOND);
    east.to('west').before = undefined;
    await pass(30 * SECOND);
    expect(west.receiver.status().senders[0]?.silentMs).toBeLessThanOrEqual(6 * SECOND);
  });

  it.each(['pause', 'removePeer'] as const)('sends no request after %s', async (operation) => {
    const { east, pass, settle } = newStage(['east', 'west']);
    east.start();
    await pass(SECOND);
    await settle(east.replication[operation]('west'));
    const { requests } = east.to('west');
    await pass(30 * SECOND);
    expect(east.to('west').requests).toBe(requests);
  });
});
