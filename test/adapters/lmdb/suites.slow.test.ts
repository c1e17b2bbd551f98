/** Runs the acceptance suites on the LMDB store. Each test uses a new folder. */
import type { CursorStore } from 'isthmus';
import type { LmdbTopic } from 'isthmus/adapters/lmdb';
import {
  layoutChanges,
  testCursorStore,
  testEntrySource,
  testLayoutStore,
  testLockedSubscription,
  testRemoteTopic,
  testSegmentHost,
} from 'isthmus/testing';
import { describe, it } from 'vitest';
import type { TopicState } from '../../../src/adapters/lmdb/topic-state.js';
import { openTopic, storeFolder } from '../../support/lmdb.js';
import { batchOf } from '../../support/rebatch.js';

async function freshTopic() {
  const folder = storeFolder();
  const topic = await openTopic(await folder.open());
  return { folder, topic, teardown: () => folder.remove() };
}

const tablesOf = (topic: LmdbTopic) => (topic as unknown as { readonly state: TopicState }).state.environment.tables;

/** Makes the next transaction that stores an entry throw. */
function failNextWrite(topic: LmdbTopic): void {
  const { entries } = tablesOf(topic);
  const { put } = entries;
  entries.put = () => {
    entries.put = put;
    throw new Error('the disk is full');
  };
}

/** A folder can be open only once in a process. So `reopen` closes it first, and `current` returns the open topic. */
async function reopenedTopic() {
  const folder = storeFolder();
  let step: () => unknown = () => undefined;
  const open = async () => {
    const opened = await openTopic(await folder.open());
    for (const table of Object.values(tablesOf(opened))) {
      const put = table.put.bind(table);
      table.put = (...call: unknown[]) => {
        step();
        return put(...call);
      };
    }
    return opened;
  };
  let topic = await open();
  const intercept = (next: typeof step) => {
    step = next;
  };
  const failNextWrite = () =>
    intercept(() => {
      intercept(() => undefined);
      throw new Error('the disk is full');
    });
  const reopen = async () => {
    topic = await open();
  };
  return { current: () => topic, reopen, intercept, failNextWrite, teardown: () => folder.remove() };
}

describe('layouts in the embedded store', () => {
  const setup = async () => {
    const { current, reopen, ...hooks } = await reopenedTopic();
    const now = () => current().layoutHost();
    const host: ReturnType<typeof now> = {
      store: {
        load: () => now().store.load(),
        watch: (signal) => now().store.watch(signal),
        commit: (...call) => now().store.commit(...call),
      },
      get segments() {
        return now().segments;
      },
    };
    return { ...hooks, host, reopen: () => reopen().then(() => host) };
  };
  testLayoutStore(setup, it);
  testSegmentHost(setup, it);
});

describe('embedded store as the source', () => {
  testEntrySource(async () => {
    const { folder, topic, teardown } = await freshTopic();
    return {
      source: topic.source('b'),
      reopen: async () => (await openTopic(await folder.open())).source('b'),
      otherRemote: () => topic.source('c'),
      async append(segmentId, count) {
        const entry = { head: Uint8Array.of(1, 2), payload: Uint8Array.of(3) };
        for (let i = 0; i < count; i++) await topic.append(segmentId, entry);
      },
      split: layoutChanges(topic.layoutHost()).split,
      teardown,
    };
  }, it);
});

describe('subscription in the embedded store', () => {
  testLockedSubscription(async () => {
    const { topic, teardown } = await freshTopic();
    return {
      segmentIds: [0, 1],
      lock: () => topic.lockSubscription('orders'),
      async append(segmentId, messages) {
        const { bytes } = batchOf(Array.from({ length: messages }, () => undefined));
        await topic.append(segmentId, { head: bytes, payload: new Uint8Array() });
      },
      split: layoutChanges(topic.layoutHost()).split,
      teardown,
    };
  }, it);
});

describe('embedded store as the destination', () => {
  testRemoteTopic(async () => {
    const { topic, teardown } = await freshTopic();
    return {
      remote: topic.remote('s'),
      another: () => topic.remote('s'),
      stored: (segmentId) => [...topic.entries(segmentId)].map(({ bytes }) => bytes),
      ...layoutChanges(topic.layoutHost()),
      failNextWrite: () => failNextWrite(topic),
      teardown,
    };
  }, it);
});

describe('cursors in the embedded store', () => {
  testCursorStore(async () => {
    const { current, reopen, ...hooks } = await reopenedTopic();
    const store: CursorStore = {
      load: () => current().cursors('b').load(),
      write: (records) => current().cursors('b').write(records),
    };
    return { ...hooks, store, reopen: () => reopen().then(() => store), otherRemote: () => current().cursors('c') };
  }, it);
});
