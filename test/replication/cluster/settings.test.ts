import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import {
  type ClusterStore,
  createReceiver,
  raiseGeneration,
  type TopicWrites,
} from '../../../src/replication/index.js';
import { MemoryStore } from './memory-store.js';
import { newStage } from './stage.js';

const invalid = (text: string) =>
  expect.objectContaining({ code: 'invalidArgument', message: expect.stringContaining(text) });

describe('the name of a cluster', () => {
  it.each([
    ['NUL', 'a\0b'],
    ['a lone surrogate', 'a\ud800'],
    ['901 characters', 'x'.repeat(901)],
  ])('a name with %s is refused by replicateCluster, addPeer and createReceiver', async (_, name) => {
    const { east } = newStage(['east', 'west']);
    const refusal = invalid('1..900 characters, without NUL or a lone surrogate');
    expect(() => east.start({ cluster: name })).toThrow(refusal);
    expect(() => east.start({}, { [name]: east.peer('west') })).toThrow(refusal);
    expect(() => createReceiver(east.store, { cluster: name, now: () => 0 })).toThrow(refusal);
    await expect(east.start().addPeer(name, east.peer('west'))).rejects.toThrow(refusal);
  });

  it('a cluster with the longest name and the longest life copies its messages', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.store.life = 'l'.repeat(64);
    east.create('orders', createLayout({ buckets: 1, nowMs: Number.MAX_SAFE_INTEGER }));
    east.produce('orders', 'a');
    east.start({ cluster: '🌍'.repeat(900) });
    await pass(5_000);
    expect(west.store.data('orders')).toEqual(['a']);
  });
});

describe('an unknown field', () => {
  const CAPS = { maxSegments: 4, maxEntryBucketsPerSegment: 4 };

  it.each([
    ['createTopics', { createTopic: false }],
    ['createTopics', { create_topics: false }],
    ['maxReplicaLagMs', { maxReplicaLag: 1 }],
    ['maxBytesInFlight', { maxBytesInflight: 1 }],
    ['signal', { singal: new AbortController().signal }],
    ['caps', { cap: CAPS }],
    ['maxSegments', { caps: { ...CAPS, maxSegment: 2 } }],
  ])('a field of the options that nearly spells %s is refused', (meant, fields) => {
    const { east } = newStage(['east', 'west']);
    expect(() => east.start(fields as object)).toThrow(invalid(`nearly spells "${meant}"`));
    expect(east.store.callCount).toBe(0);
  });

  it.each([
    ['startAt', { startat: 'latest' }],
    ['startAt', { start: 'latest' }],
    ['startAt', { startAt: 'earliest', startsAt: 'latest' }],
    ['maxBytesPerSecond', { maxBytesPerSec: 1 }],
    ['maxBytesPerSecond', { max_bytes_per_second: 1 }],
  ])('a field of a peer that nearly spells %s is refused, also by addPeer', async (meant, fields) => {
    const { east } = newStage(['east', 'west']);
    const peer = east.peer('west', fields as object);
    expect(() => east.start({}, { west: peer })).toThrow(invalid(`nearly spells "${meant}"`));
    await expect(east.start({}, {}).addPeer('west', peer)).rejects.toThrow(invalid(`nearly spells "${meant}"`));
  });

  it('the ordinary fields of a host are allowed in the options and in a peer', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    const work = () => undefined;
    const texts = ['name', 'url', 'host', 'clusterId', 'bucket', 'signer', 'state', 'ca', 'started', 'constructor'];
    const fields: object = {
      ...Object.fromEntries(texts.map((name) => [name, 'text'])),
      ...{ peers: {}, store: {}, apps: {}, clusters: [], port: 1, max: 1, maxBytes: 1, startedAt: 1, create: true },
      ...{ end: work, start: work, error: work, createTopic: work },
    };
    east.create('orders');
    east.produce('orders', 'a');
    east.start(fields, { west: { now: work, ...east.peer('west', fields) } as never });
    await pass(5_000);
    expect(west.store.data('orders')).toEqual(['a']);
  });
});

describe('a wrong topic of the store', () => {
  it.each<[string, (topic: TopicWrites<string>) => unknown]>([
    ['the topic that transaction gives to its work is undefined', () => undefined],
    ['the topic of the store.facts is undefined', (topic) => ({ ...topic, facts: undefined })],
    ['the topic of the store.keys is undefined', (topic) => ({ ...topic, keys: undefined })],
    ['the topic of the store.get is 7', (topic) => ({ ...topic, keys: async (key: string) => [key], get: 7 })],
    ['the result of keys("segment/0/progress/") is undefined', (topic) => ({ ...topic, keys: async () => undefined })],
    ['must be a text with that prefix', (topic) => ({ ...topic, keys: async () => [{ key: 'row' }] })],
    ['must be a text with that prefix', (topic) => ({ ...topic, keys: async () => ['convergence'] })],
  ])('a call rejects with "%s"', async (text, spoil) => {
    const store = new MemoryStore<string>({ savesGenerations: true });
    store.create('orders');
    const transaction: ClusterStore<string>['transaction'] = (name, work) =>
      store.transaction(name, (topic) => work(spoil(topic) as never));
    await expect(raiseGeneration({ transaction } as ClusterStore<string>, 'orders', 1)).rejects.toThrow(invalid(text));
  });
});
