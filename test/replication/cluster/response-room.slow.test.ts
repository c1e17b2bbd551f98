import { describe, expect, it } from 'vitest';
import { shapeOf } from '../../../src/modules/join-lattice/index.js';
import { receiverWith } from '../../../src/replication/cluster/receiver/index.js';
import { formatRequest, parseResponse } from '../../../src/replication/cluster/wire/index.js';
import { createLayout } from '../../../src/replication/index.js';
import { describeJob } from './jobs.js';
import { MemoryStore } from './memory-store.js';
import { newStage } from './stage.js';

describe('the room in a response', () => {
  it('a sender retries the topics that a response had no room for, and reports nothing', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    const names = Array.from({ length: 14 }, (_, i) => `topic-${i}`);
    const wide = createLayout({ segments: 4, buckets: 65_536, nowMs: 1 });
    for (const name of names) {
      west.create(name, wide);
      east.create(name);
      east.produce(name, 'a');
    }
    let fullResponses = 0;
    const send: typeof west.receive = async (request) => {
      const response = await west.receive(request);
      if (response.includes('has no room')) fullResponses++;
      return response;
    };
    const replication = east.start({}, { west: { send } });
    await pass(2_000);

    expect(fullResponses).toBeGreaterThan(0);
    expect(names.map((name) => west.store.data(name))).toEqual(names.map(() => ['a']));
    expect(east.reports).toEqual([]);
    expect(replication.status().health).toBe('healthy');
  });

  it('the exchanges of a request stop once their answers have filled the response', async () => {
    const store = new MemoryStore<string>();
    store.create('t');
    const caps = { maxSegments: 1, maxEntryBucketsPerSegment: 1 };
    const stateWith = (buckets: number) => {
      const shape = shapeOf(createLayout({ buckets, nowMs: 1 }));
      return { cluster: 'east', epoch: 0, revision: 1, shape, caps, protocolVersion: 1, sentAtMs: 1 };
    };
    const result = { topic: 't', state: stateWith(65_536) };
    const receive = receiverWith(store, { cluster: 'west', now: () => 0 }, { onExchange: async () => result });
    const jobs = Array.from({ length: 100 }, () => describeJob('t', { kind: 'exchange', state: stateWith(1) }));
    const answers = parseResponse(await receive(formatRequest('east', 'west', jobs)), jobs);

    const fitting = Math.ceil(2 ** 24 / JSON.stringify(result).length);
    expect(answers.map(({ type }) => type).lastIndexOf('exchanged')).toBe(fitting - 1);
    expect(answers.slice(fitting)).toMatchObject(Array(100 - fitting).fill({ type: 'failed', isBusy: true }));
  });
});
