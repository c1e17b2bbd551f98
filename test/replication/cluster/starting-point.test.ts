import { describe, expect, it } from 'vitest';
import { createLayout, pruneSegment, splitSegment } from '../../../src/modules/layout/index.js';
import type { TopicReads } from '../../../src/replication/index.js';
import { fail, hang, MINUTE, operatorStage, SECOND } from './operator-stage.js';

const LATEST = { startAt: 'latest' } as const;

describe("a peer with startAt: 'latest'", () => {
  it.each([
    ['has', []],
    ['lacks', ['lastPosition']],
  ] as const)('gets only later messages and all of a later topic, if the store %s lastPosition', async (_, without) => {
    const { start, peer, produce, run, pass, east: store, west, codes } = operatorStage({ without });
    produce('long', ...Array<string>(2_500).fill('old'));
    store.trim(produce('trimmed', 'old').topic.name);
    store.create('empty');
    const east = start({});
    await run(east.addPeer('west', peer('west', LATEST)));
    const topics = ['long', 'trimmed', 'empty', 'later'];
    for (const name of topics) produce(name, 'new');
    await pass(10 * SECOND);
    expect(topics.map((name) => west.data(name))).toEqual(topics.map(() => ['new']));
    expect([codes(), east.status().health]).toEqual([[], 'healthy']);
  });

  it('gets nothing of a sealed segment, and no report of it', async () => {
    const { start, peer, run, pass, east: store, sent, now, codes } = operatorStage();
    const layout = createLayout({ segments: 1, buckets: 1, nowMs: now() });
    store.create('a', layout);
    store.produce('a', 'old');
    store.setLayout('a', splitSegment(layout, 0, { nowMs: now() }));
    store.produce('a', 'old', 1);
    const east = start({});
    await run(east.addPeer('west', peer('west', LATEST)));
    store.produce('a', 'new', 1);
    await pass(2 * MINUTE);
    expect([sent, codes(), east.statusOf().pinnedSegments]).toEqual([['new'], [], 0]);
  });

  it('gets what was written while no process ran, and all of a topic that was created again', async () => {
    const { start, peer, produce, pass, east: store, west } = operatorStage({ keepsRecords: true });
    produce('a', 'old');
    produce('b', 'old');
    const first = start({ west: peer('west', LATEST) });
    await pass(10 * SECOND);
    first.crash();
    for (const side of [store, west]) side.delete('b');
    for (const name of ['a', 'b', 'c']) produce(name, 'new');
    start({ west: peer('west', LATEST) });
    await pass(10 * SECOND);
    expect(['a', 'b', 'c'].map((name) => west.data(name))).toEqual([['new'], ['new'], ['new']]);
  });

  it.each(['first', 'second'])('keeps the starts that were fixed before a crash in its %s join', async (join) => {
    const { start, peer, produce, run, pass, east: store, sent } = operatorStage();
    const first = start({});
    if (join === 'second') await run(first.addPeer('west', peer('west')).then(() => first.removePeer('west')));
    const { topic } = produce('a', 'old');
    produce('b', 'old');
    store.before = (call, name) => call === 'transaction' && name === 'b' && hang();
    const joining = first.addPeer('west', peer('west', LATEST));
    await pass(SECOND);
    expect([first.status().health, first.deletableUpTo(topic)]).toEqual(['unknown', undefined]);
    first.crash();
    await expect(run(joining)).rejects.toThrow('has ended');
    store.before = undefined;
    produce('a', 'after the start of a');
    start({ west: peer('west') });
    await pass(10 * SECOND);
    expect(sent).toEqual(['after the start of a']);
  });

  it('names a topic whose start cannot be stored, and fixes the other starts meanwhile', async () => {
    const { start, peer, produce, pass, east: store, sent } = operatorStage();
    for (let i = 0; i < 20; i++) produce(`bad${i}`, 'old');
    produce('good', 'old');
    store.before = (call, name) => call === 'put' && name !== 'good' && fail('read only');
    const east = start({ west: peer('west', LATEST) });
    await pass(SECOND);
    produce('good', 'new');
    expect(east.status()).toMatchObject({
      health: 'unhealthy',
      problems: [expect.stringMatching(/"bad0".*read only/)],
    });
    store.before = undefined;
    await pass(10 * SECOND);
    expect([sent, east.status().health]).toEqual([['new'], 'healthy']);
  });

  it.each([
    ['fails', () => fail('read only')],
    ['hangs', hang],
  ])('gets the other topics while the start of one topic %s, also after a restart', async (_, fault) => {
    const { start, peer, produce, run, pass, east: store, sent } = operatorStage();
    const { topic } = produce('bad', 'old');
    produce('good', 'old');
    store.before = (call, name) => call === 'transaction' && name === 'bad' && fault();
    const latest = peer('west', LATEST);
    const first = start({ west: latest });
    const joining = expect(first.addPeer('west', latest)).rejects.toThrow('has ended');
    await pass(10 * SECOND);
    await run(first.untilCopied(produce('good', '1')));
    expect(first.status().problems).toEqual([expect.stringMatching(/cannot finish its join.*"bad"/)]);
    expect(first.deletableUpTo(topic)).toBeUndefined();
    first.crash();
    await run(joining);
    produce('later', '2');
    store.before = undefined;
    const east = start();
    await run(east.addPeer('west', latest));
    await pass(SECOND);
    await run(east.untilCopied(produce('bad', '3')));
    expect([sent, east.status().health]).toEqual([['1', '2', '3'], 'healthy']);
  });

  it.each(['is fixed', 'leaves listTopics'])('finishes a second join when a topic that fails %s', async (remedy) => {
    const { start, peer, produce, run, pass, east: store, sent } = operatorStage();
    const east = start();
    await run(east.untilCopied(produce('bad', '1')));
    await run(east.removePeer('west'));
    produce('bad', 'while removed');
    store.before = (call) => call === 'put' && fail('read only');
    const joining = east.addPeer('west', peer('west', LATEST));
    await pass(20 * SECOND);
    if (remedy === 'is fixed') store.before = undefined;
    else store.listTopics = async () => [];
    await run(joining);
    await pass(5 * SECOND);
    expect([sent, east.status().health]).toEqual([['1'], 'healthy']);
  });

  it('does not get the history after its own failover to before the first copy', async () => {
    const { start, peer, produce, run, pass, west, sent } = operatorStage();
    produce('a', 'old');
    const empty = west.snapshot();
    const east = start({ west: peer('west', LATEST) });
    await pass(2 * MINUTE);
    await run(east.untilCopied(produce('a', 'new')));
    west.restore(empty);
    await pass(30 * SECOND);
    expect([west.data('a'), sent]).toEqual([['new'], ['new', 'new']]);
  });

  it.each([0, 300, 2 * MINUTE])(
    'does not get the history after a failover of the source to %i ms back, before the join',
    async (ms) => {
      const { start, peer, produce, run, pass, east: store, west, sent } = operatorStage();
      for (const name of ['a', 'quiet']) produce(name, 'old');
      const first = start({});
      await pass(SECOND);
      const replica = store.snapshot();
      await run(first.addPeer('west', peer('west', LATEST)));
      if (ms > 0) await pass(ms);
      store.restore(replica);
      const write = produce('a', 'new');
      expect(await run(first.untilCopied(write).then(() => west.data('a')))).toEqual(['new']);
      await pass(10 * SECOND);
      first.crash();
      produce('quiet', 'later');
      start({ west: peer('west', LATEST) });
      await pass(10 * SECOND);
      expect([...new Set(sent)]).toEqual(['new', 'later']);
    },
  );

  it.each([0, 5 * SECOND])(
    'does not get the history if the source restarts, and fails over %i ms later',
    async (ms) => {
      const { start, peer, produce, run, pass, east: store, sent } = operatorStage();
      produce('a', 'old');
      const first = start({});
      await pass(SECOND);
      const replica = store.snapshot();
      await run(first.addPeer('west', peer('west', LATEST)));
      first.crash();
      store.before = (call) => {
        if (call === 'listTopics' && ms === 0) store.restore(replica);
        if (call === 'listTopics' && ms === 0) store.before = undefined;
      };
      start({ west: peer('west', LATEST) });
      await pass(ms);
      if (ms > 0) store.restore(replica);
      else await pass(SECOND);
      produce('a', 'new');
      await pass(20 * SECOND);
      expect(sent).toEqual(['new']);
    },
  );

  it.each(['first', 'second'])(
    'does not get the history if a write of the state hides the failover that undoes its %s join',
    async (join) => {
      const { start, peer, produce, run, pass, east: store, sent } = operatorStage();
      const east = start({ north: peer('north') });
      if (join === 'second') {
        await run(east.addPeer('west', peer('west')));
        await run(east.untilCopied(produce('a', 'copied')));
        await pass(10 * SECOND);
        await run(east.removePeer('west'));
        sent.length = 0;
      }
      for (const name of ['a', 'quiet']) produce(name, 'old');
      await pass(SECOND);
      const replica = store.snapshot();
      await run(east.addPeer('west', peer('west', LATEST)));
      await pass(2 * MINUTE);
      store.before = (call) => call === 'saveState' && store.restore(replica);
      await run(east.pause('north'));
      store.before = undefined;
      await run(east.untilCopied(produce('a', 'new'), { peer: 'west' }));
      await pass(10 * SECOND);
      east.crash();
      produce('quiet', 'later');
      start({ west: peer('west', LATEST) });
      await pass(10 * SECOND);
      expect(sent).toEqual(['new', 'later']);
    },
  );

  it('draws no report of deleted history when a failover of the source has undone the join', async () => {
    const { start, peer, produce, run, pass, east: store, sent, codes } = operatorStage();
    store.trim(produce('a', 'old').topic.name);
    const east = start({});
    await pass(SECOND);
    const replica = store.snapshot();
    await run(east.addPeer('west', peer('west', LATEST)));
    await pass(SECOND);
    store.restore(replica);
    east.wake('a');
    await pass(SECOND);
    produce('a', 'new');
    await pass(20 * SECOND);
    expect([sent, codes()]).toEqual([['new'], ['sourceRestored']]);
  });

  it('does not get the history if the process crashes before it has repaired a join that a failover has undone', async () => {
    const { start, peer, produce, run, pass, east: store, sent } = operatorStage();
    produce('a', 'old');
    const east = start({});
    await pass(SECOND);
    const replica = store.snapshot();
    await run(east.addPeer('west', peer('west', LATEST)));
    await pass(SECOND);
    store.restore(replica);
    store.before = (call) => call === 'put' && fail('the disk is full');
    await pass(10 * SECOND);
    east.crash();
    store.before = undefined;
    await run(start({}).addPeer('west', peer('west', LATEST)));
    produce('a', 'new');
    await pass(10 * SECOND);
    expect(sent).toEqual(['new']);
  });

  it('gets nothing of a pruned segment that a failover of the source brings back', async () => {
    const { start, peer, run, pass, east: store, sent, now } = operatorStage();
    const first = createLayout({ segments: 1, buckets: 1, nowMs: now() });
    store.create('a', first);
    store.produce('a', 'old');
    store.setLayout('a', splitSegment(first, 0, { nowMs: now() }));
    const east = start({});
    await pass(SECOND);
    const replica = store.snapshot();
    expect(await run(east.pruneSegments('a', () => true))).toEqual([0]);
    await run(east.addPeer('west', peer('west', LATEST)));
    await pass(SECOND);
    store.restore(replica);
    store.produce('a', '1', 1);
    await pass(20 * SECOND);
    expect(sent).toEqual(['1']);
  });

  it('names a store that keeps no record of a topic, and retries the start with a backoff', async () => {
    const { start, peer, produce, pass, east: store, sent } = operatorStage();
    produce('a', 'old');
    const commits = () => store.calls.get('committed') ?? 0;
    store.before = (call) => {
      // Without a backoff, the calls would never let the time pass.
      if (call === 'committed' && commits() < 1_000) store.records('a').clear();
    };
    const east = start({ west: peer('west', LATEST) });
    await pass(MINUTE);
    expect(commits()).toBeLessThan(50);
    expect(east.status().problems).toEqual([expect.stringContaining('get does not return the record "start/west"')]);

    store.before = undefined;
    produce('a', 'new');
    await pass(MINUTE);
    expect(sent).toEqual(['new']);
  });

  it('reports no failed call if a failover has removed a topic, which is created again during the repair', async () => {
    const { start, peer, produce, run, pass, east: store, sent, codes } = operatorStage();
    const east = start({});
    await pass(SECOND);
    const replica = store.snapshot();
    produce('a', 'old');
    await run(east.addPeer('west', peer('west', LATEST)));
    await pass(SECOND);
    store.restore(replica);
    store.before = (call, topic) => {
      if (call === 'committed' && topic === 'a' && store.factsOf('a') === undefined) store.create('a');
    };
    await pass(20 * SECOND);
    expect(store.names()).toEqual(['a']);
    produce('a', 'new');
    await pass(20 * SECOND);
    expect([sent, codes()]).toEqual([['new'], ['sourceRestored']]);
  });

  it('takes no excluded batch for a new one when a failover has removed the batch of its starting point', async () => {
    const { start, peer, produce, run, pass, east: store, sent, codes } = operatorStage();
    produce('a', 'old');
    const first = start({});
    await pass(SECOND);
    const replica = store.snapshot();
    produce('a', 'undone');
    await run(first.addPeer('west', peer('west', LATEST)));
    store.restore(replica);
    await pass(10 * SECOND);
    first.crash();
    start({ west: peer('west', LATEST) });
    await pass(10 * SECOND);
    expect(codes()).not.toContain('reusedPositions');
    expect(sent).toEqual([]);
  });

  it('does not get the history after a failover of the source in the middle of the join', async () => {
    const { start, peer, produce, pass, east: store, sent } = operatorStage();
    for (const name of ['a', 'b']) produce(name, 'old');
    let replica: ReturnType<typeof store.snapshot> | undefined;
    store.before = (call, name) => {
      if (call === 'transaction') replica ??= store.snapshot();
      if (call === 'transaction' && name === 'b') fail('the primary is down');
    };
    start({ west: peer('west', LATEST) });
    await pass(SECOND);
    store.restore(replica ?? fail('the join has not begun'));
    store.before = undefined;
    produce('a', 'new');
    await pass(10 * SECOND);
    expect(sent).toEqual(['new']);
  });

  it.each([
    ['stays deleted', 'saveState'],
    ['stays deleted', 'transaction'],
    ['is created again', 'transaction'],
  ])(
    'gets no history that a failover brings back during the join, of a topic that %s at its first %s',
    async (fate, moment) => {
      const { start, peer, produce, pass, east: store, sent } = operatorStage();
      for (const name of ['a', 'b']) produce(name, 'old');
      let replica: ReturnType<typeof store.snapshot> | undefined;
      store.before = (call, name) => {
        if (call === moment && replica === undefined) {
          replica = store.snapshot();
          store.delete('a');
          if (fate === 'is created again') store.create('a');
        }
        if (call === 'transaction' && name === 'b') fail('the primary is down');
      };
      start({ west: peer('west', LATEST) });
      await pass(SECOND);
      store.restore(replica ?? fail('the join has not begun'));
      store.before = undefined;
      // Only a failover that has undone the join makes a new topic look like an old one.
      const ofNewTopic = moment === 'saveState' ? [] : ['first'];
      for (const batch of ofNewTopic) produce('created meanwhile', batch);
      await pass(10 * SECOND);
      produce('a', 'new');
      await pass(10 * SECOND);
      expect(sent).toEqual([...ofNewTopic, 'new']);
    },
  );

  it('keeps the backlog of a topic that has progress from before the first join', async () => {
    const { start, peer, produce, run, pass, east: store, west } = operatorStage();
    const first = start();
    await run(first.untilCopied(produce('a', '1')));
    await pass(10 * SECOND);
    first.crash();
    store.state = undefined;
    produce('a', '2');
    start({ west: peer('west', LATEST) });
    await pass(10 * SECOND);
    expect(west.data('a')).toEqual(['1', '2']);
  });

  it('gets a new start when it joins again', async () => {
    const { start, peer, produce, run, pass, west, codes } = operatorStage();
    const east = start();
    await run(east.untilCopied(produce('a', '1')));
    await pass(10 * SECOND);
    await run(east.removePeer('west'));
    produce('a', 'while removed');
    await run(east.addPeer('west', peer('west', LATEST)));
    await run(east.untilCopied(produce('a', '3')));
    expect([west.data('a'), codes()]).toEqual([['1', '3'], []]);
  });

  it('gets the history when it joins again, empty and at the earliest message', async () => {
    const { start, peer, produce, run, pass, west } = operatorStage();
    const empty = west.snapshot();
    produce('a', 'old');
    const east = start({});
    await run(east.addPeer('west', peer('west', LATEST)));
    await run(east.untilCopied(produce('a', 'new')));
    await run(east.removePeer('west'));
    west.restore(empty);
    await run(east.addPeer('west', peer('west')));
    await pass(10 * SECOND);
    expect(west.data('a')).toEqual(['old', 'new']);
  });

  it('gets no duplicate, and a report of a gap, when it joins again with its data and at the earliest message', async () => {
    const { start, peer, produce, run, pass, east: store, west, codes } = operatorStage();
    for (const name of ['a', 'b']) produce(name, 'old');
    const east = start({});
    await run(east.addPeer('west', peer('west', LATEST)));
    for (const name of ['a', 'b']) await run(east.untilCopied(produce(name, '1')));
    await run(east.removePeer('west'));
    store.trim('b', produce('b', '2').position);
    for (const name of ['a', 'b']) produce(name, '3');
    await run(east.addPeer('west', peer('west')));
    await pass(10 * SECOND);
    expect([west.data('a'), west.data('b'), codes()]).toEqual([['1', '3'], ['1', '3'], ['trimmed']]);
  });

  it('can be removed during its join, whose late transaction then changes nothing', async () => {
    const { start, peer, produce, run, pass, east: store, west } = operatorStage();
    produce('a', 'old');
    const east = start({});
    store.before = (call) => call === 'transaction' && new Promise((resolve) => late.push(resolve));
    const late: ((value: unknown) => void)[] = [];
    const joining = expect(east.addPeer('west', peer('west', LATEST))).rejects.toThrow('removed before it had joined');
    await pass(SECOND);
    store.before = undefined;
    await run(Promise.all([east.removePeer('west'), joining]));
    await run(Promise.all([east.addPeer('west', peer('west')), east.pause('west')]));
    for (const resolve of late) resolve(undefined);
    await pass(SECOND);
    await run(east.resume('west'));
    await pass(10 * SECOND);
    expect(west.data('a')).toEqual(['old']);
  });
});

describe('a new peer at the earliest message', () => {
  it('gets what exists, and only a deletion after its join is a loss', async () => {
    const { start, produce, pass, east: store, west, network, reports } = operatorStage();
    store.trim('a', produce('a', 'deleted').position);
    produce('a', '1');
    const lost = produce('b', 'lost');
    network.isDown = true;
    const east = start();
    await pass(SECOND);
    store.trim('b', lost.position);
    network.isDown = false;
    await pass(20 * SECOND);
    const losses = reports.filter(({ code }) => code === 'trimmed').map(({ topic }) => topic);
    expect([west.data('a'), losses, east.statusOf().losses]).toEqual([['1'], ['b'], 1]);
  });

  it('gets no report of a segment that was pruned before its join', async () => {
    const { start, pass, east: store, sent, now, codes } = operatorStage();
    const first = createLayout({ segments: 1, buckets: 1, nowMs: now() });
    store.create('a', pruneSegment(splitSegment(first, 0, { nowMs: now() }), 0));
    store.produce('a', '1', 1);
    start();
    await pass(10 * SECOND);
    expect([sent, codes()]).toEqual([['1'], []]);
  });

  it.each(['read', 'put'])('gets no report of earlier deletions although %s fails during its join', async (failing) => {
    const { start, produce, pass, east: store, sent, codes } = operatorStage();
    store.trim('a', produce('a', 'deleted').position);
    produce('a', '1');
    store.before = (call) => call === failing && fail('timeout');
    start();
    await pass(SECOND);
    store.before = undefined;
    await pass(10 * SECOND);
    expect([sent, codes()]).toEqual([['1'], ['callFailed']]);
  });

  it('gets a report only of the deletions after its join when a failover of the source has undone that join', async () => {
    const { start, produce, pass, east: store, west, network, reports } = operatorStage();
    store.trim('a', produce('a', 'deleted').position);
    store.trim('b', produce('b', 'deleted').position);
    const lost = produce('b', 'lost');
    produce('a', '1');
    const replica = store.snapshot();
    network.isDown = true;
    start();
    await pass(SECOND);
    store.restore(replica);
    store.trim('b', lost.position);
    network.isDown = false;
    await pass(20 * SECOND);
    const losses = reports.filter(({ code }) => code === 'trimmed').map(({ topic }) => topic);
    expect([west.data('a'), losses]).toEqual([['1'], ['b']]);
  });

  it('gets the other topics after a second if the reads of one topic fail', async () => {
    const { start, produce, pass, east: store, sent } = operatorStage();
    for (const name of ['bad', 'good']) produce(name, name);
    store.before = (call, topic) => call === 'read' && topic === 'bad' && fail('no table');
    start();
    await pass(1_200);
    expect(sent).toEqual(['good']);
  });

  it('gets a batch that lies before a deleted one', async () => {
    const { start, produce, pass, east: store, sent } = operatorStage();
    produce('a', '1');
    const deleted = produce('a', 'deleted').position;
    produce('a', '3');
    const { topic, transaction } = { topic: store.topic.bind(store), transaction: store.transaction.bind(store) };
    const compacted = <Reads extends TopicReads<string>>(reads: Reads): Reads => ({
      ...reads,
      async read(segmentId, after, limit) {
        const { batches } = await reads.read(segmentId, after, { ...limit, maxBatches: 3 });
        const kept = batches.filter(({ data }) => data !== 'deleted');
        return { batches: kept.slice(0, limit.maxBatches), deletedUpTo: deleted };
      },
    });
    store.topic = (name) => compacted(topic(name));
    store.transaction = (name, work) => transaction(name, (writes) => work(compacted(writes)));
    start();
    await pass(10 * SECOND);
    expect(sent).toEqual(['1', '3']);
  });

  it.each([
    ['fail', 200, () => fail('no table')],
    ['hang', 10, hang],
  ])('joins although the reads of many topics %s', async (_, count, fault) => {
    const { start, peer, run, east: store } = operatorStage();
    for (let i = 0; i < count; i++) store.create(`bad${i}`);
    store.before = (call) => call === 'read' && fault();
    const east = start({});
    await run(east.addPeer('west', peer('west')));
    expect(east.status().problems.join()).not.toContain('join');
  });
});
