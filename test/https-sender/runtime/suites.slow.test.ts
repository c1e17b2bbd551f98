/** Runs the acceptance suites for the sender's storage interfaces against the built-in single-node store. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openSenderStore, type SenderStore } from 'isthmus/https-sender';
import { type ParentRecord, testLinkCursors, testParentTopics, testRemoteRegistry } from 'isthmus/https-sender/testing';
import { describe, it } from 'vitest';

describe.each(['in memory', 'in a folder'])('the implementations for a single node: %s', (place) => {
  const open = async () => {
    const folder = place === 'in memory' ? undefined : mkdtempSync(join(tmpdir(), 'isthmus-sender-'));
    let store = await openSenderStore(folder);
    return {
      part: <Name extends keyof SenderStore>(name: Name): SenderStore[Name] =>
        new Proxy({} as SenderStore[Name] & object, {
          get: (_, member) => {
            const value: unknown = Reflect.get(store[name], member);
            return typeof value === 'function' ? value.bind(store[name]) : value;
          },
        }),
      reopen: async () => {
        if (folder !== undefined) {
          await store.close();
          store = await openSenderStore(folder);
        }
        return store;
      },
      teardown: async () => {
        await store.close();
        if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
      },
    };
  };

  testRemoteRegistry(async () => {
    const { part, reopen, teardown } = await open();
    const registry = part('registry');
    return {
      ...{ registry, teardown },
      addRemote: (remote) => registry.setRemote(remote),
      detach: (child) => registry.detach(child),
      reopen: async () => (await reopen()).registry,
    };
  }, it);

  testParentTopics(async (partitions) => {
    const { part, teardown } = await open();
    const topics = part('topics');
    await topics.create('orders', partitions.length);
    const append = async (partition: number, record: ParentRecord) =>
      void (await topics.append('orders', partition, record));
    for (const [partition, records] of partitions.entries())
      for (const record of records) await append(partition, record);
    return { parents: topics, parent: 'orders', append, teardown };
  }, it);

  testLinkCursors(async () => {
    const { part, reopen, teardown } = await open();
    return { cursors: part('cursors'), reopen: async () => (await reopen()).cursors, teardown };
  }, it);
});
