/** Connects a `BrokerStorage` to the acceptance suites of all ports. */

import { type BrokerStorage, joinBuffers, writeEntry } from 'isthmus';
import { type BrokerOptions, type Consumer, openBroker } from 'isthmus/adapters/storage';
import {
  type BrokerStorageFactory,
  layoutChanges,
  type RegisterTest,
  testCopyStore,
  testCursorStore,
  testEntrySource,
  testLayoutStore,
  testRemoteTopic,
  testSegmentHost,
} from 'isthmus/testing';
import { storeIn } from '../../src/testing/copy-suite.js';
import { copiesOverHttp } from './copies-over-http.js';

/** Wraps a storage so that each of its calls is one step for the hook `intercept`. */
export function intercepted(inner: BrokerStorage) {
  let step: () => Promise<void> | undefined = () => undefined;
  const stepped =
    <Call extends unknown[], Result>(method: (...call: Call) => Promise<Result>) =>
    async (...call: Call) => {
      await step();
      return method(...call);
    };
  const storage: BrokerStorage = {
    ...inner,
    get: stepped(inner.get),
    read: stepped(inner.read),
    update: stepped(inner.update),
  };
  const intercept = (next: typeof step) => {
    step = next;
  };
  return { storage, intercept };
}

const ENTRY = joinBuffers(writeEntry([{ payload: new Uint8Array(3) }], { producerName: 'p', publishTimeMs: 0 }));

export function testPortsOn(newStorage: BrokerStorageFactory, test: RegisterTest): void {
  const setup = async () => {
    const { storage, reopen, ...common } = await newStorage();
    let failures = 0;
    const update: BrokerStorage['update'] = (...call) =>
      failures-- > 0 ? Promise.reject(new Error('the disk is full')) : storage.update(...call);
    const open = async (on: BrokerStorage) => {
      const broker = await openBroker(on, { cluster: 'a', remotes: [], maxEntryBytes: 2_000, pollMs: 10 });
      return broker.createTopic('orders', { segments: 2 });
    };
    const topic = await open({ ...storage, update });
    const failNextWrite = () => {
      failures = 1;
    };
    const again = async () => open(await reopen());
    const other = await again();
    const stored = async (segmentId: number) => {
      const source = other.source('reader');
      if ((await source.backlog(segmentId)) === 0) return [];
      const limits = { maxEntries: 1_000, maxBytes: 1e9, signal: new AbortController().signal };
      return (await source.read(segmentId, undefined, limits)).entries.map(({ bytes }) => bytes);
    };
    return { ...common, topic, again, stored, failNextWrite, ...layoutChanges(topic.layoutHost()) };
  };
  const host = async () => {
    const made = await setup();
    return { ...made, host: made.topic.layoutHost(), reopen: async () => (await made.again()).layoutHost() };
  };
  testLayoutStore(host, test);
  testSegmentHost(host, test);
  testCursorStore(async () => {
    const { topic, again, ...made } = await setup();
    const reopen = async () => (await again()).cursors('b');
    return { ...made, store: topic.cursors('b'), reopen, otherRemote: () => topic.cursors('c') };
  }, test);
  testEntrySource(async () => {
    const { topic, again, ...made } = await setup();
    const append = async (segmentId: number, count: number) => {
      await storeIn(topic.copyStore(), segmentId, Array(count).fill(ENTRY), { producers: {} });
    };
    const reopen = async () => (await again()).source('b');
    const trim = async () => {
      await drain(await topic.subscribe('s'));
      await topic.prune();
    };
    return { ...made, source: topic.source('b'), append, trim, reopen, otherRemote: () => topic.source('c') };
  }, test);
  testCopyStore(async () => {
    const { topic, again, ...made } = await setup();
    return { ...made, copies: topic.copyStore(), reopen: async () => (await again()).copyStore() };
  }, test);
  testRemoteTopic(async () => {
    const made = await setup();
    return { ...made, ...copiesOverHttp(made.topic.copyStore()) };
  }, test);
}

export const brokerOn = (storage: BrokerStorage, options: Partial<BrokerOptions> = {}) =>
  openBroker(storage, { cluster: 'east', remotes: [], pollMs: 10, ...options });

/** Messages whose payload is their number. */
export function numbered(from: number, count: number, keys = 50) {
  return Array.from({ length: count }, (_, i) => ({
    partitionKey: `key ${(from + i) % keys}`,
    payload: Buffer.from(`${from + i}`),
  }));
}

/** Receives and acknowledges all messages that a consumer has not received yet. Returns their numbers. */
export async function drain(consumer: Consumer): Promise<number[]> {
  const numbers: number[] = [];
  while ((await consumer.backlog()) > 0) {
    const { messages, acknowledge } = await consumer.receive();
    numbers.push(...messages.map(({ payload }) => Number(Buffer.from(payload))));
    await acknowledge();
  }
  return numbers;
}

/** Sorts the numbers of `numbered` by key, and keeps their order within each key. */
export const byKey = (numbers: readonly number[], keys = 50) => numbers.toSorted((a, b) => (a % keys) - (b % keys));
export const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);
