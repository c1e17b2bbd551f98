import { type CopyStore, createExchangeHandler, createLayout } from 'isthmus';
import { createHttpExchangeHandler, createHttpRemoteTopic } from 'isthmus/adapters/http';
import { MemoryTopic } from 'isthmus/adapters/memory';
import {
  layoutChanges,
  type RegisterTest,
  testCopyStore,
  testCursorStore,
  testEntrySource,
  testLayoutStore,
  testRemoteTopic,
  testSegmentHost,
} from 'isthmus/testing';

/** Each test gets a fresh topic with two segments. Use your own class here. */
const newTopic = () => new MemoryTopic({ cluster: 'west', layout: createLayout({ segments: 2, nowMs: 0 }) });

/** Returns an HTTP client for the topic. Its requests go directly to the handler, without a network. */
function remoteTopic(copies: CopyStore) {
  const answer = createHttpExchangeHandler({
    cluster: 'west',
    credentials: { east: 'token' },
    handler: createExchangeHandler(() => undefined),
    copies: () => copies,
  });
  const fetch = async (url: string | URL | Request, call?: RequestInit) => answer(new Request(url, call));
  const peer = { url: 'http://west', token: 'token' };
  return () => createHttpRemoteTopic({ cluster: 'west', topic: 'orders', peer, fetch });
}

/** Registers the acceptance tests for the broker's adapters. Pass the `it` or `test` function of your test runner. */
export function testBroker(test: RegisterTest): void {
  testLayoutStore(() => {
    const topic = newTopic();
    return { host: topic.layoutHost(), reopen: () => topic.layoutHost() };
  }, test);
  testSegmentHost(() => ({ host: newTopic().layoutHost() }), test);
  testCursorStore(() => {
    const topic = newTopic();
    return {
      store: topic.cursors('east'),
      reopen: () => topic.cursors('east'),
      otherRemote: () => topic.cursors('north'),
    };
  }, test);
  testEntrySource(() => {
    const topic = newTopic();
    const entry = { head: new Uint8Array(2), payload: new Uint8Array(1) };
    return {
      source: topic.source('east'),
      reopen: () => topic.source('east'),
      otherRemote: () => topic.source('north'),
      append: (segmentId, count) => Array.from({ length: count }).forEach(() => void topic.append(segmentId, entry)),
      split: layoutChanges(topic.layoutHost()).split,
    };
  }, test);
  const copySetup = () => {
    const topic = newTopic();
    return {
      copies: topic.copyStore(),
      reopen: () => topic.copyStore(),
      stored: (segmentId: number) => topic.entries(segmentId).map(({ bytes }) => bytes),
      failNextWrite: (segmentId: number) => topic.failNextWrite(segmentId),
      ...layoutChanges(topic.layoutHost()),
    };
  };
  testCopyStore(copySetup, test);
  testRemoteTopic(() => {
    const setup = copySetup();
    const another = remoteTopic(setup.copies);
    return { ...setup, remote: another(), another };
  }, test);
}
