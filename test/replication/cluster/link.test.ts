import { setImmediate as turn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Tasks } from '../../../src/modules/tasks/index.js';
import { type DestinationEvents, type LinkOptions, PeerLink } from '../../../src/replication/cluster/link/index.js';
import { layoutOf } from '../../../src/replication/cluster/records.js';
import { type ClusterRequest, createReceiver, type Receive } from '../../../src/replication/index.js';
import { replicateTopic } from '../../../src/replication/send-queue/index.js';
import { cases } from '../../support/cases.js';
import { VirtualTime } from '../../support/virtual-time.js';
import { copiesOf, PRODUCER, runsOf, SOURCES } from './jobs.js';
import { MemoryStore } from './memory-store.js';

class Clock extends Tasks<never, object> {
  get elapsedMs(): number {
    return this.nowMs;
  }

  report(): never {
    throw new Error('a link makes no reports through its clock');
  }

  protected failAlone(): void {}
}

const never = () => new Promise<never>(() => {});
const bytesOf = ({ header, batches }: ClusterRequest<string>) => header.length + batches.join('').length;
const jobsOf = ({ header }: ClusterRequest<string>): { kind: string; topic: string }[] => JSON.parse(header).jobs;
const names = (count: number) => Array.from({ length: count }, (_, i) => `t${i}`);
const filler = (count: number, bytes: number) => names(count).map((name) => name.padEnd(bytes));

/** A link to a real receiver. A test replaces `stage.transport`. Time is virtual. */
function linked(options: Partial<LinkOptions<string>> = {}) {
  const time = new VirtualTime();
  const clock = new Clock({ wait: time.wait, onError: () => {} });
  clock.keepTime();
  const store = new MemoryStore<string>();
  const receive: Receive<string> = createReceiver(store, { cluster: 'west', now: () => time.nowMs });
  const requests: ClusterRequest<string>[] = [];
  const states: string[] = [];
  const reports: unknown[] = [];
  const link: PeerLink<string> = new PeerLink({
    ...{ from: 'east', to: 'west', clock, maxRequestBytes: 2.5 * 2 ** 20 },
    now: () => time.nowMs,
    send: (request) => {
      requests.push(request);
      return stage.transport(request);
    },
    onState: () => states.push(link.state),
    onUnreachable: (cause) => reports.push(cause),
    ...options,
  });

  function topic(name: string, events?: DestinationEvents) {
    store.create(name);
    const destination = link.destination({ name, generation: 0 }, events);
    const copy = (batches: readonly string[], first = 0) => {
      return destination.store({ producer: PRODUCER, runs: runsOf(copiesOf(batches, first)) });
    };
    return { destination, copy };
  }

  /** A pipe that carries one request after the other. */
  function slow(bytesPerSecond: number, roundTripMs = 40): Receive<string> {
    let freeAtMs = 0;
    return async (request) => {
      freeAtMs = Math.max(freeAtMs, time.nowMs) + (1000 * bytesOf(request)) / bytesPerSecond;
      await time.wait(Math.ceil(freeAtMs - time.nowMs) + roundTripMs);
      return receive(request);
    };
  }

  /** Topics that always have more to send. */
  function backlogs(count: number, batches: readonly string[]): void {
    for (const name of names(count)) {
      const { copy } = topic(name);
      clock.start(async () => {
        for (let first = 0; ; first += batches.length) await copy(batches, first);
      });
    }
  }

  const run = <Result>(work: Promise<Result>) => time.run(Promise.race([work, clock.done.then(never)]));
  const pass = (ms: number) => run(time.wait(ms));
  const stage = { transport: receive, link, store, receive, time, requests, states, reports };
  return Object.assign(stage, { topic, slow, backlogs, run, pass });
}

describe('the requests of a link', () => {
  it('an idle link sends without a timer, and joins the jobs of one burst', async () => {
    const { topic, store, requests, link } = linked();
    await Promise.all(names(20).map((name) => topic(name).copy(['a', 'b'])));
    expect(names(20).map((name) => store.data(name))).toEqual(names(20).map(() => ['a', 'b']));
    expect(requests.map((request) => jobsOf(request).length)).toEqual([1, 20]);
    expect(link.state).toBe('connected');
  });

  it('a large call travels in runs that grow up to maxRequestBytes, and each copy gets its answer', async () => {
    const { topic, store, requests } = linked({ maxRequestBytes: 100_000 });
    const batches = filler(1_000, 744);
    expect(await topic('t').copy(batches)).toEqual([{ segmentId: 0, answers: batches.map(() => 'stored') }]);
    expect(store.data('t')).toEqual(batches);
    expect(Math.max(...requests.map((request) => request.batches.length))).toBe(100);
    expect(Math.max(...requests.map(({ header }) => header.length))).toBeLessThan(400);
  });

  it('a call stops at its first unconfirmed slice', async () => {
    const { topic, requests } = linked();
    const batches = filler(100, 1_000);
    expect(await topic('t').copy(batches, 5)).toEqual([{ segmentId: 0, answers: batches.map(() => 'gap') }]);
    expect(requests).toHaveLength(2);
  });

  it('a rejection within a run names its position, after the earlier batches are stored', async () => {
    const { topic, store } = linked();
    const rejected: unknown[] = [];
    store.reasonToReject = (batch) => (batch === 'c' ? 'too ugly' : undefined);
    const { copy } = topic('t', { onRejected: (one) => rejected.push([one, store.data('t')]) });
    expect(await copy([...'abcd'])).toEqual([{ segmentId: 0, answers: ['stored', 'stored', 'gap', 'gap'] }]);
    expect(rejected).toEqual([[{ producer: PRODUCER, position: '1:2', reason: 'too ugly' }, ['a', 'b']]]);
  });

  it('a destination creates its topic, and tells of its deletion', async () => {
    const { link, store } = linked();
    const events: unknown[] = [];
    const destination = link.destination(
      { name: 't', generation: 0 },
      { creation: () => ({}), onDescribed: ({ type }) => events.push(type), onRefused: (one) => events.push(one) },
    );
    const look = () => destination.describe({ cluster: 'west', sources: SOURCES });
    expect(await look()).toMatchObject([{ segmentId: 0, windows: [] }]);
    store.delete('t');
    await expect(look()).rejects.toThrow('the peer has deleted generation 0');
    expect(events).toEqual(['described', { type: 'deleted', generation: 1 }]);
  });

  it('a paused link sends nothing, a withdrawn job is never sent, and a closed link fails its jobs', async () => {
    const { link, topic, requests, store, pass } = linked();
    link.pause();
    const [kept, withdrawn] = [topic('kept'), topic('withdrawn')];
    const calls = Promise.allSettled([kept.copy(['a']), withdrawn.copy(['b'])]);
    await pass(60_000);
    expect(requests).toEqual([]);
    withdrawn.destination.close();
    link.resume();
    expect(await calls).toMatchObject([{ status: 'fulfilled' }, { status: 'rejected' }]);
    expect([store.data('kept'), store.data('withdrawn')]).toEqual([['a'], []]);

    const count = requests.length;
    const waiting = link.check({ name: 'kept', generation: 0 }, SOURCES);
    link.close();
    link.resume();
    await expect(kept.copy(['c'], 1)).rejects.toThrow('withdrawn');
    expect(await waiting).toMatchObject({ type: 'failed' });
    await pass(1_000);
    expect(requests).toHaveLength(count);
  });
});

describe('the turns on a link', () => {
  it.each([
    [100_000, 1_000, undefined],
    [1_000_000, 10_000, undefined],
    [10_000_000, 100_000, undefined],
    [100_000_000, 1_000, 100_000],
  ])('at %i B/s with batches of %i B and the rate %s, a quiet topic passes 100 backlogs', async (speed, size, rate) => {
    const stage = linked({ maxBytesPerSecond: rate });
    stage.transport = stage.slow(speed);
    stage.backlogs(100, filler(Math.floor(600_000 / size), size));
    const { destination, copy } = stage.topic('quiet');
    for (let i = 0; i < 20; i++) {
      await stage.pass(530);
      const look = destination.describe({ cluster: 'west', sources: SOURCES });
      const sent = look.then(() => copy(['hello'], i));
      await stage.pass(1_000);
      expect(stage.store.data('quiet')).toHaveLength(i + 1);
      await stage.run(sent);
    }
    const bytes = names(100).map((name) => stage.store.data(name).length * size);
    const carried = bytes.reduce((sum, one) => sum + one) / (stage.time.nowMs / 1000);
    expect(carried / (rate ?? speed)).toBeGreaterThan(0.85);
    expect(carried / (rate ?? speed)).toBeLessThan(1.02);
    expect(Math.min(...bytes)).toBeGreaterThan(0);
    expect(stage.link.rateLimitedMs > stage.time.nowMs / 2).toBe(rate !== undefined);
    expect(stage.states).toEqual(['connected']);
  });

  it('a small job passes large requests that are in flight, and a quiet topic gets several turns in one round', async () => {
    const stage = linked();
    stage.transport = (request) => (request.batches.length > 1 ? never() : stage.receive(request));
    stage.backlogs(100, filler(100, 1_000));
    await turn();
    const { copy } = stage.topic('quiet');
    for (let i = 0; i < 4; i++) {
      void copy(filler(1, 10_000), i);
      await turn();
    }
    expect(stage.store.data('quiet')).toHaveLength(4);
  });

  it('requests grow on a long and fast link, also after its round trip has become longer', async () => {
    const stage = linked();
    stage.transport = stage.slow(1e9, 10);
    stage.backlogs(3, filler(50, 100_000));
    await stage.pass(200);
    stage.transport = stage.slow(1e9, 800);
    await stage.pass(30_000);
    expect(stage.requests.at(-1)?.batches.length).toBeGreaterThan(10);
  });

  it('checks and copies both advance, with at most five requests in flight', async () => {
    const stage = linked();
    const pipe = stage.slow(1_000_000);
    let [inFlight, most, checked] = [0, 0, 0];
    await turn();
    stage.transport = (request) => {
      most = Math.max(most, ++inFlight);
      return pipe(request).finally(() => inFlight--);
    };
    stage.backlogs(100, filler(100, 1_000));
    for (const name of names(20_000)) void stage.link.check({ name, generation: 0 }, SOURCES).then(() => checked++);
    await stage.pass(4_000);
    void stage.topic('quiet').copy(['hello']);
    await stage.pass(1_000);
    expect(stage.store.data('quiet')).toEqual(['hello']);
    expect(checked).toBeGreaterThan(2_000);
    expect(names(100).flatMap((name) => stage.store.data(name)).length).toBeGreaterThan(2_000);
    expect(most).toBeLessThanOrEqual(5);
  });
});

describe('the failures of a link', () => {
  type Stage = ReturnType<typeof linked>;
  const down = () => Promise.reject(new Error('down'));

  it.each<[string, (stage: Stage) => unknown]>([
    ['down', (stage) => Object.assign(stage, { transport: down })],
    ['has not answered', (stage) => Object.assign(stage, { transport: never })],
    ['must be JSON', (stage) => Object.assign(stage, { transport: async () => '<html>' })],
    ['the peer has failed: down', ({ store }) => Object.assign(store, { before: down })],
  ])('an outage with "%s" costs few requests and reports for 1,000 topics, and fails no call', async (text, begin) => {
    const stage = linked();
    await turn();
    begin(stage);
    const calls = Promise.all(names(1_000).map((name) => stage.topic(name).copy(['a'])));
    for (let minute = 0; minute < 3; minute++) {
      await stage.pass(60_000);
      expect(stage.requests.splice(0).length).toBeLessThanOrEqual(60);
      expect([1, 2]).toContain(stage.reports.splice(0).length);
    }
    expect(stage.link.failure).toContain(text);
    stage.transport = stage.receive;
    stage.store.before = undefined;
    await stage.run(calls);
    expect(names(1_000).flatMap((name) => stage.store.data(name))).toHaveLength(1_000);
    expect([stage.states, stage.link.failure]).toEqual([['connected', 'unreachable', 'connected'], undefined]);
  });

  it("a proxy's limit fails only the batch that exceeds it, and few requests", async () => {
    const stage = linked();
    let refused = 0;
    stage.transport = (request) => {
      if (bytesOf(request) <= 50_000) return stage.receive(request);
      refused++;
      return Promise.reject(new Error('413'));
    };
    const batches = filler(500, 1_000);
    const huge = stage.topic('huge').copy(['a', 'b'.repeat(60_000)]);
    const results = await Promise.allSettled([huge, ...names(20).map((name) => stage.topic(name).copy(batches))]);
    expect(results.filter(({ status }) => status === 'rejected')).toHaveLength(1);
    await expect(huge).rejects.toThrow('413');
    expect(stage.store.data('huge')).toEqual(['a']);
    for (const name of names(20)) expect(stage.store.data(name)).toEqual(batches);
    expect(refused / stage.requests.length).toBeLessThan(0.2);
  });

  it('a call that hangs for its size is divided after its second try', async () => {
    const stage = linked();
    const { copy } = stage.topic('t');
    await stage.run(copy(filler(1_000, 1_000)));
    stage.transport = (request) => (bytesOf(request) > 50_000 ? never() : stage.receive(request));
    void copy(filler(60, 1_000), 1_000);
    await stage.pass(10_000);
    expect(stage.store.data('t')).toHaveLength(1_060);
  });

  it('a late response to an earlier slice leaves a held job in its line', async () => {
    const stage = linked();
    const { copy } = stage.topic('t');
    // The first slice is sent twice. Its first response comes while the link holds the second slice, and asks whether the topic is free.
    const responseMs = [5_000, 0, 60_000];
    stage.transport = async (request) => {
      const isQuestion = jobsOf(request).some(({ kind }) => kind === 'describe');
      if (isQuestion && responseMs.length === 0) await stage.time.wait(1_900);
      const response = await stage.receive(request);
      if (request.batches.length > 0) await stage.time.wait(responseMs.shift() ?? 0);
      return response;
    };
    const batches = filler(3, 20_000);
    let isCopied = false;
    void copy(batches).then(() => (isCopied = true));
    await stage.pass(20_000);
    expect([isCopied, stage.store.data('t')]).toEqual([true, batches]);
  });

  it('a copy whose first response is lost counts as a duplicate, and the response names the retry', async () => {
    const stage = linked();
    let isFirst = true;
    stage.transport = async (request) => {
      const response = await stage.receive(request);
      if (request.batches.length === 0 || !isFirst) return response;
      isFirst = false;
      return never();
    };
    const { copy } = stage.topic('t');
    expect(await stage.run(copy(['a']))).toEqual([{ segmentId: 0, answers: ['duplicate'], wasRetried: true }]);
    expect(await stage.run(copy(['a']))).toEqual([{ segmentId: 0, answers: ['duplicate'] }]);
  });

  it('a topic that has failed shares requests again once its copies are confirmed', async () => {
    const stage = linked();
    stage.transport = (request) => (request.batches.includes('bad') ? down() : stage.receive(request));
    const [failing, other] = [stage.topic('failing'), stage.topic('other')];
    await expect(failing.copy(['bad'])).rejects.toThrow('down');
    await failing.copy(['a']);
    stage.requests.length = 0;
    await Promise.all([failing.copy(['b'], 1), other.copy(['c'])]);
    expect(stage.requests.map(({ batches }) => batches.toSorted())).toEqual([['b', 'c']]);
  });

  it('a batch that the transport cannot carry fails only its own call, and then travels alone', async () => {
    const stage = linked();
    stage.transport = (request) => {
      if (request.batches.includes('bad')) throw new Error('cannot serialise');
      return stage.receive(request);
    };
    const bad = stage.topic('bad');
    const others = names(30).map((name) => stage.topic(name));
    for (const first of [0, 1]) {
      stage.requests.length = 0;
      const failing = expect(bad.copy(['bad'])).rejects.toThrow('cannot serialise');
      await Promise.all([failing, ...others.map(({ copy }) => copy(['a'], first))]);
    }
    expect(stage.requests.filter(({ batches }) => batches.includes('bad'))).toHaveLength(1);
    expect(stage.states).toEqual(['connected']);
  });

  it.each([
    ['fails', down, 'down'],
    ['hangs', never, 'has not ended'],
  ])('a topic whose transaction %s fails alone', async (_, fault, text) => {
    const stage = linked();
    stage.store.before = (call, topic) => call === 'transaction' && topic === 'bad' && fault();
    const results: string[] = [];
    for (const name of ['bad', ...names(20)]) {
      const call = stage.topic(name).copy(['a']);
      void call.then(
        () => results.push('confirmed'),
        (error) => results.push(error.message),
      );
    }
    await stage.pass(2_500);
    expect(results.filter((result) => result === 'confirmed').length).toBe(20);
    await stage.pass(40_000);
    expect(results.filter((result) => result !== 'confirmed')).toEqual([expect.stringContaining(text)]);
    expect([results.length, stage.states]).toEqual([21, ['connected']]);
  });

  it('a request that hangs once is repeated, a slow batch gets more time, and a batch that always hangs fails', async () => {
    const stage = linked();
    let isFirst = true;
    stage.transport = async (request) => {
      const [batch] = request.batches;
      if (batch === 'slow') await stage.time.wait(20_000);
      if (batch === 'always') await never();
      if (batch === 'once' && isFirst) {
        isFirst = false;
        await never();
      }
      return stage.receive(request);
    };
    for (const batch of ['once', 'slow']) {
      await stage.run(stage.topic(batch).copy([batch]));
      expect(stage.store.data(batch)).toEqual([batch]);
    }
    await expect(stage.run(stage.topic('always').copy(['always']))).rejects.toThrow('send has not answered');
  });

  it.each([
    { type: 'stored', answers: ['fine'] },
    { type: 'stored', answers: ['stored', 'stored'] },
    { type: 'stored', answers: [], rejected: { index: 2, reason: 'no' } },
    { type: 'described', segments: [] },
    null,
  ])('the answer %j confirms no copy', async (answer) => {
    const stage = linked();
    const response = JSON.stringify({ version: 1, answers: [answer] });
    stage.transport = async (request) => (request.batches.length > 0 ? response : stage.receive(request));
    await expect(stage.topic('t').copy(['a', 'b'])).rejects.toThrow('must be');
  });
});

it('loops on a link that loses, repeats and delays requests store each batch once and in order', async () => {
  const fates = fc.array(fc.constantFrom('fine', 'fine', 'lost', 'unanswered', 'hung', 'late', 'twice'), {
    minLength: 30,
    maxLength: 80,
  });
  const batches = filler(60, 900);
  const unused = () => {
    throw new Error('all copies are verbatim');
  };
  const course = async (list: readonly string[]) => {
    const stage = linked();
    const { time, receive } = stage;
    const left = list.values();
    stage.transport = async (request) => {
      const fate = left.next().value;
      await time.wait(fate === 'late' ? 3_000 : 10);
      if (fate === 'hung') await never();
      if (fate === 'twice') void time.wait(500).then(() => receive(request));
      const response = fate === 'lost' ? undefined : await receive(request);
      if (response === undefined || fate === 'unanswered') throw new Error('reset');
      return response;
    };
    const east = new MemoryStore<string>();
    const codes = new Set<string>();
    const loops = names(5).map((name) => {
      east.create(name);
      for (const batch of batches) east.produce(name, batch);
      const destination = stage.link.destination({ name, generation: 0 }, { creation: () => ({}) });
      return replicateTopic<string, never>(
        {
          cluster: 'east',
          layout: async () => layoutOf({ generation: 0 }),
          read: async (_, after, maxBatches) => {
            return (await east.topic(name).read(0, after, { maxBatches, maxBytes: Infinity })).batches;
          },
          loadProgress: async () => undefined,
          saveProgress: async () => {},
        },
        {
          describe: (request) => destination.describe(request),
          store: ({ producer, copies }) => destination.store({ producer, runs: runsOf(copies) }),
        },
        {
          destinationCluster: 'west',
          format: { sizeOf: (data) => data.length, decode: unused, encode: unused },
          wait: time.wait,
          onError: ({ code }) => codes.add(code),
        },
      );
    });
    do await stage.pass(1_000);
    while (!loops.every((loop) => loop.status().isCaughtUp));
    expect(names(5).map((name) => stage.store.data(name))).toEqual(loops.map(() => batches));
    expect([...codes].filter((code) => !code.startsWith('call'))).toEqual([]);
  };
  await fc.assert(fc.asyncProperty(fates, course), { numRuns: cases(20) });
});
