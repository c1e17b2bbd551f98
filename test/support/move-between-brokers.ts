/** A setup for the suite of `CutoverPorts`. */
import { type CutoverPorts, type CutoverRecord, createReplicator } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import type { Broker } from 'isthmus/adapters/storage';
import type { CutoverPortsSetup } from 'isthmus/testing';
import { brokerOn, numbered } from './storage.js';

interface Fence {
  record: CutoverRecord | undefined;
  isClosed: boolean;
}
export type CutoverMistake = (inner: CutoverPorts, fence: Fence, destination: Broker) => Partial<CutoverPorts>;

/** A move between two brokers on storages, with a fence that the producer of this test obeys. */
export async function moveBetweenBrokers(mistake: CutoverMistake = () => ({})): Promise<CutoverPortsSetup> {
  const [a, b] = [await brokerOn(memoryStorage(), { cluster: 'a' }), await brokerOn(memoryStorage(), { cluster: 'b' })];
  const [source, destination] = [await a.createTopic('orders'), await b.createTopic('orders')];
  const copying = { source: source.source('b'), cursors: source.cursors('b'), remote: destination.remote('a') };
  const replicator = createReplicator(copying, { codecs: {} });
  replicator.start();
  const fence: Fence = { record: undefined, isClosed: false };
  const names: string[] = [];
  const backlogOf = async (name: string) => (await source.subscribe(name)).backlog();
  const inner: CutoverPorts = {
    source: a.subscriptions('orders'),
    destination: b.subscriptions('orders'),
    compared: await source.audit(destination, 'b'),
    subscriptions: () =>
      Promise.all(names.map(async (name) => ({ name, consumers: 0, backlog: await backlogOf(name) }))),
    createSubscription: async (name) => void (await destination.subscribe(name)),
    load: async () => fence.record,
    enter: async (record) => void Object.assign(fence, { record, isClosed: record !== undefined }),
    whyUnfenced: async () => (fence.isClosed ? undefined : 'there is no fence'),
  };
  const reopen = () => ({ ...inner, ...mistake(inner, fence, b) });
  const send = async () =>
    !fence.isClosed &&
    source
      .producer('app')
      .send(numbered(0, 1))
      .then(() => true);
  const subscribe = async (name: string) => {
    await source.subscribe(name);
    names.push(name);
  };
  return { ports: reopen(), reopen, send, subscribe, teardown: () => replicator.stop() };
}
