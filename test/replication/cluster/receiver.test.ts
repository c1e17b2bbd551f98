import { setImmediate as turn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { shapeOf } from '../../../src/modules/join-lattice/index.js';
import {
  createLayout,
  formatLayout,
  type Layout,
  parseLayout,
  splitSegment,
} from '../../../src/modules/layout/index.js';
import { type ReceiverHooks, receiverWith } from '../../../src/replication/cluster/receiver/index.js';
import { layoutOf } from '../../../src/replication/cluster/records.js';
import {
  creationOf,
  formatRequest,
  type LoadedJob,
  parseResponse,
  runOf,
} from '../../../src/replication/cluster/wire/index.js';
import { ALL_KEYS, copiesOf, describeJob, PRODUCER, runsOf, storeJob } from './jobs.js';
import { MemoryStore, type MemoryStoreOptions } from './memory-store.js';

function west(options: MemoryStoreOptions<string> = {}, hooks: ReceiverHooks = {}) {
  const store = new MemoryStore<string>(options);
  const time = { nowMs: 5_000 };
  const receive = receiverWith(store, { cluster: 'west', now: () => time.nowMs }, hooks);
  const ask = async (...jobs: LoadedJob<string>[]) => {
    return parseResponse(await receive(formatRequest('east', 'west', jobs)), jobs);
  };
  return { store, time, receive, ask };
}

const failure = (text: string) => ({ type: 'failed', reason: expect.stringContaining(text) });
const busy = (text: string) => ({ ...failure(text), isBusy: true });
const unwritable = (text: string) => ({ ...failure(text), isUnwritable: true });
const never = () => new Promise(() => {});
const WINDOW = `segment/0/window/${PRODUCER}`;

describe('the copies at a receiver', () => {
  it('a run has one offer, is stored once, and leaves the window of its last batch', async () => {
    const { store, ask } = west();
    store.create('t');
    const job = storeJob('t', copiesOf(['a', 'b', 'c']));
    expect(await ask(job, job)).toEqual([
      { type: 'stored', answers: ['stored'] },
      { type: 'stored', answers: ['duplicate'], lastCopy: '1:2' },
    ]);
    expect(store.batches('t')).toMatchObject(['a', 'b', 'c'].map((data) => ({ data, isCopy: true, origin: 'east' })));
    expect(JSON.parse(store.records('t').get(WINDOW) ?? '')).toEqual({
      producers: { [PRODUCER]: '1:2' },
      sourceRanges: { [PRODUCER]: { start: 0, end: 0xffff } },
    });
  });

  it('a run that the window holds in part is refused, and so is a run after a gap', async () => {
    const { store, ask } = west();
    store.create('t');
    await ask(storeJob('t', copiesOf(['a', 'b'])));
    const answers = await ask(storeJob('t', copiesOf(['b', 'c'], 1)), storeJob('t', copiesOf(['d', 'e'], 3)));
    expect(answers).toMatchObject([{ answers: ['partial'] }, { answers: ['gap'] }]);
    expect(store.data('t')).toEqual(['a', 'b']);
  });

  it('the first copies of a segment are refused until the last copy of its ancestor is there', async () => {
    const { store, ask } = west();
    store.create('t');
    const ancestors = [{ producer: PRODUCER, range: ALL_KEYS, upTo: '1:1' }];
    const copies = copiesOf(['c', 'd']).map((copy, i) =>
      i > 0 ? copy : { ...copy, offer: { ...copy.offer, ancestors } },
    );
    const ofChild = storeJob('t', copies, { request: { producer: 'pulsar.repl.east.1' } });
    await ask(storeJob('t', copiesOf(['a'])));
    expect(await ask(ofChild)).toMatchObject([{ answers: ['gap'] }]);
    await ask(storeJob('t', copiesOf(['b'], 1)));
    expect(await ask(ofChild)).toMatchObject([{ answers: ['stored'] }]);
    expect(store.data('t')).toEqual(['a', 'b', 'c', 'd']);
  });

  it('a store whose record names another cluster is neither described nor written, even without a probe', async () => {
    const { store, ask } = west();
    store.create('t');
    store.state = JSON.stringify({ version: 1, cluster: 'east' });
    const jobs = [describeJob('t'), storeJob('t', copiesOf(['a']))];
    expect(await ask(...jobs)).toEqual(jobs.map(() => failure('the store belongs to the cluster "east"')));
    expect(store.data('t')).toEqual([]);
    store.state = undefined;
    await ask(...jobs);
    await ask(...jobs);
    expect([store.data('t'), store.calls.get('loadState')]).toEqual([['a'], 2]);
  });

  it('any order of overlapping runs stores the beginning of the source, each batch once', async () => {
    const source = [...'abcdefgh'];
    const spans = fc.array(fc.tuple(fc.nat(7), fc.integer({ min: 1, max: 4 })), { maxLength: 20 });
    await fc.assert(
      fc.asyncProperty(spans, async (runs) => {
        const { store, ask } = west();
        store.create('t');
        let count = 0;
        for (const [first, length] of runs) {
          const batches = source.slice(first, first + length);
          await ask(storeJob('t', copiesOf(batches, first)));
          if (first === count) count += batches.length;
          expect(store.data('t')).toEqual(source.slice(0, count));
        }
      }),
    );
  });

  it('a sealed segment, an unknown segment and a reused id take no copies', async () => {
    const { store, ask } = west();
    store.create('t', splitSegment(createLayout({ nowMs: 0 }), 0, { nowMs: 7 }));
    const jobs = [0, 9, 1].map((segmentId) => storeJob('t', copiesOf(['a', 'b'], 0, { segmentId })));
    expect(await ask(...jobs)).toEqual(jobs.map(() => ({ type: 'stored', answers: ['sealed'] })));
    expect(store.data('t')).toEqual([]);
  });

  it('the runs before a rejected batch are stored, and a stored batch is never rejected', async () => {
    const { store, ask } = west();
    store.create('t');
    store.reasonToReject = (batch) => (batch === 'c' ? 'too ugly' : undefined);
    const runs = [...runsOf(copiesOf(['a', 'b'])), ...runsOf(copiesOf(['c', 'd'], 2))].map(runOf);
    expect(await ask(storeJob('t', copiesOf([...'abcd']), { runs }))).toEqual([
      { type: 'stored', answers: ['stored'], rejected: { index: 2, reason: 'too ugly' } },
    ]);
    expect(store.data('t')).toEqual(['a', 'b']);
    store.reasonToReject = () => 'all are ugly';
    expect(await ask(storeJob('t', copiesOf(['a', 'b'])))).toEqual([
      { type: 'stored', answers: ['duplicate'], lastCopy: '1:1' },
    ]);
  });

  it.each(['__proto__', 'constructor', '', 'a/b\0\ud800'])('the topic %j is created and takes copies', async (name) => {
    const { store, ask } = west();
    await ask(describeJob(name, { create: {} }), storeJob(name, copiesOf(['a'])));
    expect(store.data(name)).toEqual(['a']);
  });
});

describe('the generations at a receiver', () => {
  it('a missing topic gets the generation, the shape and the base of the source, also once its layout is stored', async () => {
    const split = (layout: Layout, id: number) => splitSegment(layout, id, { nowMs: 2 });
    const three = createLayout({ segments: 3, buckets: 2, nowMs: 1 });
    for (const source of [three, split(three, 1), split(split(createLayout({ nowMs: 1 }), 0), 1)]) {
      const created: unknown[] = [];
      const { store, ask } = west({}, { onCreated: (topic) => created.push(topic) });
      const job = describeJob('t', { generation: 3, create: creationOf(source) });
      expect(await ask(job, job)).toMatchObject([{ type: 'described', canConverge: true }, { type: 'described' }]);
      const layout = parseLayout(formatLayout(store.factsOf('t')?.layout as Layout));
      expect([shapeOf(layout), layout.base]).toEqual([shapeOf(source), source.base]);
      expect(created).toEqual([{ name: 't', generation: 3 }]);
    }
  });

  it.each([
    ['a store without layouts', false, createLayout({ segments: 4, nowMs: 1 })],
    ['a source with fixed partitions', true, createLayout({ partitions: 4, nowMs: 1 })],
  ])('with %s, the created topic has one segment with one bucket', async (_, hasLayouts, layout) => {
    const answers = await west({ hasLayouts }).ask(describeJob('t', { create: creationOf(layout) }));
    expect(answers).toMatchObject([{ segments: [{ segmentId: 0, entryBucketSplits: [] }], canConverge: hasLayouts }]);
  });

  it('a topic stays missing if the sender does not ask for it, the store cannot create it, or only copies arrive', async () => {
    const missing = { type: 'missing', generation: 0 };
    expect(await west().ask(describeJob('t'), storeJob('t', copiesOf(['a'])))).toEqual([missing, missing]);
    expect(await west({ without: ['createTopic'] }).ask(describeJob('t', { create: {} }))).toEqual([missing]);
  });

  it('late requests bring no deleted message back, before or after the topic is created again', async () => {
    const { store, ask } = west();
    const late = [describeJob('t', { create: {} }), storeJob('t', copiesOf(['a']))];
    await ask(...late);
    store.delete('t');
    expect(await ask(...late)).toEqual(late.map(() => ({ type: 'deleted', generation: 1 })));
    await ask(describeJob('t', { generation: 1, create: {} }));
    expect(await ask(...late)).toEqual(late.map(() => ({ type: 'otherGeneration', generation: 1 })));
    expect(await ask(describeJob('t', { generation: 2, create: {} }))).toEqual([
      { type: 'otherGeneration', generation: 1 },
    ]);
    expect(store.data('t')).toEqual([]);
  });

  it.each(['transaction', 'commit'])('a deletion just before the %s wins over creation and copies', async (moment) => {
    for (const job of [describeJob('t', { create: {} }), storeJob('t', copiesOf(['a']))]) {
      const { store, ask } = west();
      if (job.job.kind === 'store') store.create('t');
      store.before = (call) => {
        if (call !== moment) return;
        store.before = undefined;
        if (job.job.kind !== 'store') store.create('t');
        store.delete('t');
      };
      expect(await ask(job)).toEqual([{ type: 'deleted', generation: 1 }]);
      expect(store.factsOf('t')?.exists).toBe(false);
    }
  });

  it('a check takes two reads, and a deletion between them does not look like a restore', async () => {
    const { store, ask } = west();
    store.create('t');
    await ask(storeJob('t', copiesOf(['a'])));
    store.calls.clear();
    await ask(describeJob('t'));
    expect(Object.fromEntries(store.calls)).toEqual({ facts: 1, get: 1 });
    store.before = (call) => call === 'get' && store.delete('t');
    expect(await ask(describeJob('t'))).toEqual([{ type: 'deleted', generation: 1 }]);
  });

  it('each generation of a topic without a layout has its own creation time', () => {
    const times = [0, 1, 500].map((generation) => layoutOf({ generation }).active.map((one) => one.createdAtMs));
    expect(times).toEqual([[0], [1], [500]]);
  });
});

describe('the failures at a receiver', () => {
  const good = storeJob('good', copiesOf(['a']));
  const STORED = { type: 'stored', answers: ['stored'] };
  const request = formatRequest('east', 'west', [good]);
  const withHeader = (fields: object) => ({ header: JSON.stringify({ ...JSON.parse(request.header), ...fields }) });

  it.each([
    ['is for the cluster "north"', withHeader({ to: 'north' })],
    ['A later version', withHeader({ version: 2 })],
    ['the version in', withHeader({ version: undefined })],
    ['has 4097 jobs', withHeader({ jobs: Array(4097).fill({ kind: 'probe' }) })],
    ['jobs[0] is null', withHeader({ jobs: [null] })],
    ['must be JSON', { header: '{' }],
    ['must be the unchanged text', { header: {} }],
    ['characters in its header', { header: ' '.repeat(2 ** 25 + 1) }],
    ['must carry all batches', { batches: [] }],
    ['must carry all batches', { batches: ['a', 'b'] }],
    ['batches[0] is null', { batches: [null] }],
    ['has 1048577 batches', { batches: Array(2 ** 20 + 1) }],
    ['another cluster', { from: 'west' }],
  ])('a request is refused with "%s" before any call of the store', async (text, fields) => {
    const { store, receive } = west();
    await expect(receive({ ...request, ...fields } as typeof request)).rejects.toThrow(text);
    expect(store.callCount).toBe(0);
  });

  it.each([
    ['does not know the job "compact"', { kind: 'compact' }],
    ['the topic of the job is 7', { topic: 7 }],
    ['the generation of the job is -1', { generation: -1 }],
    ['its runs have 0', { runs: [] }],
    ['a producer key', { request: {} }],
    ['a position before 1:1', { runs: [{ ...runsOf(copiesOf(['x', 'y'])).map(runOf)[0], first: '1:1' }] }],
  ])('a job fails alone with "%s"', async (text, fields) => {
    const { store, ask } = west();
    for (const name of ['good', 'bad']) store.create(name);
    expect(await ask(storeJob('bad', copiesOf(['x', 'y']), fields), good)).toEqual([failure(text), STORED]);
    expect([store.data('bad'), store.data('good')]).toEqual([[], ['a']]);
  });

  it('a malformed describe creates no topic', async () => {
    const { store, ask } = west();
    expect(await ask(describeJob('t', { create: {}, request: {} }))).toEqual([failure('the sources')]);
    expect(store.factsOf('t')).toBeUndefined();
  });

  it.each([
    ['`exists` in the result of facts', { facts: async () => ({ exists: 1, generation: 0 }) }, unwritable],
    ['`generation` in the result of facts', { facts: async () => ({ exists: true, generation: '0' }) }, unwritable],
    [
      '`layout` in the result of facts',
      { facts: async () => ({ exists: true, generation: 0, layout: {} }) },
      unwritable,
    ],
    ['the text that put has stored', { get: async () => ({ producers: {} }) }, failure],
    ['is damaged', { get: async () => 'null' }, failure],
    ['A later version', { get: async () => '{"version":2,"producers":{}}' }, failure],
    ['the result of reasonToReject', { reasonToReject: () => true }, failure],
    ['disk full', { put: () => Promise.reject(new Error('disk full')) }, unwritable],
  ])('a wrong function of the host fails the job with "%s", and nothing is stored', async (text, wrong, answer) => {
    const { store, ask } = west();
    store.create('good');
    const transaction = store.transaction.bind(store);
    store.transaction = (name, work) => transaction(name, (topic) => work({ ...topic, ...wrong } as typeof topic));
    expect(await ask(good)).toEqual([answer(text)]);
    expect(store.data('good')).toEqual([]);
  });

  it('a transaction that swallows an error confirms nothing, and neither does a createTopic that does nothing', async () => {
    const { store, ask } = west();
    store.create('good');
    const transaction = store.transaction.bind(store);
    store.transaction = (name, work) => transaction(name, (topic) => work({ ...topic, createTopic: async () => {} }));
    expect(await ask(describeJob('new', { create: {} }))).toEqual([failure('after createTopic')]);
    store.before = (call) => call === 'put' && Promise.reject(new Error('disk full'));
    store.transaction = (name, work) => transaction(name, work).catch(() => undefined as never);
    expect(await ask(good)).toEqual([unwritable('must await its work')]);
  });

  it('an exchange needs a handler and the same generation', async () => {
    const caps = { maxSegments: 4, maxEntryBucketsPerSegment: 4 };
    const shape = shapeOf(createLayout({ nowMs: 1 }));
    const state = { cluster: 'east', epoch: 0, revision: 1, shape, caps, protocolVersion: 1, sentAtMs: 1 };
    const job = (generation: number) => describeJob('t', { kind: 'exchange', generation, state });
    expect(await west().ask(job(0))).toEqual([failure('runs no replicateCluster')]);
    const { store, ask } = west({}, { onExchange: async ({ name }, heard) => ({ topic: name, state: heard }) });
    store.create('t');
    expect(await ask(job(0), job(1))).toEqual([
      { type: 'exchanged', result: { topic: 't', state } },
      { type: 'otherGeneration', generation: 0 },
    ]);
  });

  it('a repeated request passes a topic whose transaction hangs, which gets another try after a minute', async () => {
    const { store, time, ask } = west();
    for (const name of ['good', 'hung']) store.create(name);
    store.before = (call, topic) => call === 'transaction' && topic === 'hung' && never();
    const hung = storeJob('hung', copiesOf(['x']));
    void ask(hung, good);
    await turn();
    expect(store.data('good')).toEqual(['a']);
    time.nowMs += 1_000;
    expect(await ask(hung, good)).toEqual([
      busy('has not ended'),
      { type: 'stored', answers: ['duplicate'], lastCopy: '1:0' },
    ]);
    store.before = undefined;
    time.nowMs += 60_000;
    expect(await ask(hung)).toEqual([STORED]);
  });

  it('a store that hangs gets 8 transactions at first, and never more than 32', async () => {
    const { store, time, ask } = west();
    store.before = (call) => call !== 'loadState' && never();
    const jobs = Array.from({ length: 100 }, (_, i) => storeJob(`t${i}`, copiesOf(['a'])));
    const first = ask(...jobs);
    expect(await Promise.race([first, turn('open')])).toBe('open');
    expect(store.calls.get('transaction')).toBe(8);
    for (let second = 0; second < 10; second++) {
      time.nowMs += 1_000;
      void ask(...jobs);
      await turn();
    }
    expect(store.calls.get('transaction')).toBeLessThanOrEqual(32);
    expect(await ask(good)).toEqual([busy('many topics')]);
  });
});
