/**
 * A host's test with fake timers can open each adapter that needs no server, send, and close it. test/servers has the
 * same test for PostgreSQL, Kafka and Pulsar.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createExchangeHandler, createLayout, type SendResult, writeEntry } from 'isthmus';
import { createHttpExchangeHandler, createHttpRemoteTopic, nodeListener } from 'isthmus/adapters/http';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { MemoryTopic, memoryStorage } from 'isthmus/adapters/memory';
import { openBroker } from 'isthmus/adapters/storage';
import { describe, expect, it, onTestFinished } from 'vitest';
import { BUT_IMMEDIATES, bothVersions, sendThrough, stopTimers } from '../support/fake-timers.js';
import { storeFolder } from '../support/lmdb.js';

const today = {
  ...{ createHttpExchangeHandler, createHttpRemoteTopic, nodeListener },
  ...{ lmdbStorage, MemoryTopic, memoryStorage, openBroker },
};
const folders = ['http', 'lmdb', 'memory', 'storage'].map((name) => `adapters/${name}`);
const layout = createLayout({ segments: 1, nowMs: 1 });
const buffers = writeEntry([{ payload: Uint8Array.of(1) }], { producerName: 'shop', publishTimeMs: 1 });

function newPath(): string {
  const { path, remove } = storeFolder();
  onTestFinished(remove);
  return path;
}

describe.each(await bothVersions(today, folders))('%s', (_, sdk) => {
  it('a broker in memory', async () => {
    stopTimers();
    expect(await sendThrough(sdk, sdk.memoryStorage())).toEqual([0, 1, 2]);
  });

  it('a broker on lmdbStorage', async () => {
    stopTimers();
    const storage = await sdk.lmdbStorage(newPath());
    expect(await sendThrough(sdk, storage)).toEqual([0, 1, 2]);
    await storage.close();
  });

  it('a copy over HTTP into a topic in memory', async () => {
    stopTimers(BUT_IMMEDIATES);
    const copies = new sdk.MemoryTopic({ cluster: 'west', layout }).copyStore();
    const handler = sdk.createHttpExchangeHandler({
      cluster: 'west',
      credentials: { east: 'token' },
      handler: createExchangeHandler(() => undefined),
      copies: () => copies,
    });
    const server = createServer(sdk.nodeListener(handler)).listen(0, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const remote = sdk.createHttpRemoteTopic({ cluster: 'west', topic: 'orders', peer: { url, token: 'token' } });
    const stop = new AbortController();
    await remote.layouts(stop.signal)[Symbol.asyncIterator]().next();
    const sent = Promise.withResolvers<SendResult>();
    const opened = await remote.open({ segmentId: 0, createdAtMs: 1 }, 0, sent.resolve);
    if (opened.type !== 'opened') throw new Error(opened.type);
    opened.producer.send({ position: { ledgerId: 1n, entryId: 0n }, previous: undefined, buffers });
    expect(await sent.promise).toMatchObject({ type: 'stored' });
    await opened.producer.close();
    stop.abort();
  });
});
