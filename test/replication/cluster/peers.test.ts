import { describe, expect, it } from 'vitest';
import { fail, hang, MINUTE, operatorStage, SECOND } from './operator-stage.js';

const storedPeers = (state: string | undefined): { name: string }[] => JSON.parse(state ?? '').peers;

describe('the peers of a cluster', () => {
  it('a peer that is added at run time gets all messages, and a removed one gets no more', async () => {
    const { start, peer, produce, run, pass, west } = operatorStage();
    produce('a', '1');
    const east = start({});
    await run(east.addPeer('west', peer('west')));
    await run(east.untilAllCopied());
    await run(east.removePeer('west'));
    produce('a', '2');
    await pass(10 * SECOND);
    expect(west.data('a')).toEqual(['1']);
    expect(east.status()).toEqual({
      cluster: 'east',
      health: 'healthy',
      problems: [],
      peers: [],
      removedPeers: ['west'],
      senders: [],
    });
  });

  it.each(['addPeer', 'removePeer'])('a stored peer that is not given holds back deletion until %s', async (way) => {
    const { start, peer, produce, run, pass } = operatorStage();
    const first = start({ west: peer('west'), north: peer('north') });
    await pass(SECOND);
    first.crash();
    const { topic, position } = produce('a', '1');
    const east = start();
    expect(east.deletableUpTo(topic)).toBeUndefined();
    await pass(2 * MINUTE);
    expect(east.deletableUpTo(topic)).toBeUndefined();
    expect(east.statusOf('north')).toMatchObject({ state: 'absent', lagMs: undefined });
    expect(east.status()).toMatchObject({ health: 'unhealthy', problems: [expect.stringContaining('"north"')] });

    await run(way === 'addPeer' ? east.addPeer('north', peer('north')) : east.removePeer('north'));
    await pass(2 * MINUTE);
    expect(east.deletableUpTo(topic)).toEqual(position);
    expect(east.status().health).toBe('healthy');
  });

  it('a peer holds back deletion from the call of addPeer, although it is not stored yet', async () => {
    const { start, peer, produce, pass, run } = operatorStage();
    const { topic } = produce('a', '1');
    const east = start({});
    await pass(SECOND);
    expect(east.deletableUpTo(topic)).toBeDefined();
    const adding = east.addPeer('west', peer('west'));
    expect(east.deletableUpTo(topic)).toBeUndefined();
    await run(adding);
  });

  it('addPeer replaces the transport of a peer, and a wait for a write outlasts that', async () => {
    const { start, peer, produce, run, pass, west } = operatorStage();
    const write = produce('a', '1');
    const east = start({ west: { send: () => fail('wrong address') } });
    const copied = east.untilCopied(write).then(() => west.data('a'));
    await pass(5 * SECOND);
    await run(east.addPeer('west', peer('west')));
    expect(await run(copied)).toEqual(['1']);
  });

  it('a peer that joins again goes on where it was, and what was deleted meanwhile is reported', async () => {
    const { start, peer, produce, run, pass, east: store, west, sent, codes } = operatorStage();
    produce('a', '1');
    const east = start();
    await pass(2 * MINUTE);
    await run(east.removePeer('west'));
    store.trim('a', produce('a', '2').position);
    produce('a', '3');
    await run(east.addPeer('west', peer('west')));
    await pass(10 * SECOND);
    expect([west.data('a'), sent, codes()]).toEqual([['1', '3'], ['1', '3'], ['trimmed']]);
  });

  it('a peer that joins again with an empty store gets all messages', async () => {
    const { start, peer, produce, run, pass, west } = operatorStage();
    const empty = west.snapshot();
    produce('a', '1', '2');
    const east = start();
    await pass(2 * MINUTE);
    await run(east.removePeer('west'));
    west.restore(empty);
    await run(east.addPeer('west', peer('west')));
    await run(east.untilAllCopied());
    expect(west.data('a')).toEqual(['1', '2']);
  });

  it('wrong arguments are refused by name, and change nothing', async () => {
    const { start, peer, run, pass, east: store } = operatorStage();
    expect(() => start(new Map() as never)).toThrow('peers is of the type Map: must be an object');
    expect(() => start({ west: peer('west'), east: peer('north') })).toThrow('the name of another cluster');
    await pass(SECOND);
    expect(store.state).toBeUndefined();
    const east = start();
    await pass(SECOND);
    const before = store.state;
    await expect(run(east.addPeer('north', {} as never))).rejects.toThrow('send');
    await expect(run(east.removePeer('wets'))).rejects.toThrow('"wets": must be one of the peers ["west"]');
    await expect(run(east.pause('wets'))).rejects.toThrow('"wets": must be one of the peers ["west"]');
    await expect(run(east.pause('west', 5 as never))).rejects.toThrow('the topic is 5: must be its name');
    expect(store.state).toBe(before);
  });
});

describe('a pause', () => {
  it.each([
    ['a peer', undefined, []],
    ['a topic', 'a', ['2']],
  ])('of %s lasts through a restart, and ends with resume', async (_, topic, others) => {
    const { start, produce, run, pass, west } = operatorStage();
    const write = produce('a', '1');
    produce('b', '2');
    const first = start();
    await run(first.pause('west', topic));
    await pass(10 * SECOND);
    first.crash();
    const east = start();
    await pass(2 * MINUTE);
    expect([west.data('a'), west.data('b'), east.deletableUpTo(write.topic)]).toEqual([[], others, undefined]);
    expect(east.status().health).toBe('unhealthy');
    expect(east.status().problems).toContainEqual(expect.stringContaining('Call resume'));
    await run(east.resume('west', topic));
    await pass(5 * SECOND);
    expect([west.data('a'), west.data('b'), east.status().health]).toEqual([['1'], ['2'], 'healthy']);
  });

  it('of a topic outlasts the pause of its peer, and holds for a topic that comes later', async () => {
    const { start, produce, run, pass, west } = operatorStage();
    const east = start();
    await run(Promise.all([east.pause('west', 'a'), east.pause('west'), east.resume('west')]));
    produce('a', '1');
    produce('b', '2');
    await pass(10 * SECOND);
    expect([west.data('a'), west.data('b')]).toEqual([[], ['2']]);
  });

  it('is refused for the 1,001st topic', async () => {
    const { start, run } = operatorStage();
    const east = start();
    await run(Promise.all(Array.from({ length: 1_000 }, (_, i) => east.pause('west', `t${i}`))));
    await run(east.pause('west', 't0'));
    await expect(run(east.pause('west', 'more'))).rejects.toMatchObject({ code: 'tooLarge' });
  });
});

describe('the record of a cluster', () => {
  it('is written by one call at a time, in the order of the operations, and until it is stored', async () => {
    const { start, run, pass, east: store, codes } = operatorStage();
    const east = start();
    await pass(SECOND);
    let failures = 3;
    store.before = (call) => call === 'saveState' && failures-- > 0 && fail('disk full');
    const first = east.pause('west', 'a');
    await pass(10);
    expect(east.status()).toMatchObject({ health: 'unhealthy', problems: [expect.stringContaining('disk full')] });
    await run(Promise.all([first, east.resume('west', 'a'), east.pause('west', 'b')]));
    expect(storedPeers(store.state)).toMatchObject([{ pausedTopics: ['b'] }]);
    expect(codes()).toEqual(['callFailed']);
  });

  it('is not written while nothing changes', async () => {
    const { start, pass, east: store } = operatorStage();
    const first = start();
    await pass(SECOND);
    const writes = store.calls.get('saveState');
    await pass(MINUTE);
    first.crash();
    start();
    await pass(MINUTE);
    expect(store.calls.get('saveState')).toBe(writes);
  });

  it('makes the health bad if it does not answer, and the end then rejects an operation', async () => {
    const { start, run, pass, east: store } = operatorStage();
    const east = start();
    await pass(SECOND);
    store.before = (call) => call === 'loadState' && hang();
    const pausing = east.pause('west');
    await pass(MINUTE + SECOND);
    expect(east.status()).toMatchObject({ health: 'unhealthy', problems: [expect.stringContaining('not answer')] });
    east.crash();
    await expect(run(pausing)).rejects.toThrow('has ended');
  });

  it('is written again after a failover has undone a pause', async () => {
    const { start, produce, run, pass, east: store, sent, codes } = operatorStage();
    const east = start();
    await pass(SECOND);
    const replica = store.snapshot();
    await run(east.pause('west'));
    store.restore(replica);
    produce('a', '1');
    await pass(10 * SECOND);
    expect([storedPeers(store.state), sent, codes()]).toMatchObject([[{ isPaused: true }], [], ['sourceRestored']]);
  });

  it('is retried with a backoff if the store loses each write during a join at the latest message', async () => {
    const { start, peer, produce, pass, east: store, west, codes } = operatorStage();
    produce('a', 'old');
    const loads = () => store.calls.get('loadState') ?? 0;
    store.before = (call) => {
      // Without a backoff, the calls would never let the time pass.
      if (call === 'loadState' && loads() < 1_000) store.state = undefined;
    };
    start({ west: peer('west', { startAt: 'latest' }) });
    await pass(MINUTE);
    expect(loads()).toBeLessThan(50);
    expect(codes()).toContain('sourceRestored');

    store.before = undefined;
    produce('a', 'new');
    await pass(MINUTE);
    expect(west.data('a')).toEqual(['new']);
  });

  it.each([
    ['its first write', ['a']],
    ['its second write', ['a', 'b']],
  ])('is written again, without a report, if the late write of a crashed process replaces %s', async (_, topics) => {
    const { start, run, pass, east: store, codes } = operatorStage();
    const old = start();
    await pass(SECOND);
    const late: ((value: unknown) => void)[] = [];
    store.before = (call) => call === 'saveState' && new Promise((resolve) => late.push(resolve));
    old.pause('west', 'late').catch(() => 'the process has crashed');
    await pass(SECOND);
    old.crash();
    store.before = undefined;
    const east = start();
    for (const topic of topics) await run(east.pause('west', topic));
    for (const resolve of late) resolve(undefined);
    await pass(10 * SECOND);
    expect([storedPeers(store.state), codes()]).toMatchObject([[{ pausedTopics: topics }], []]);
  });

  it('is written again if a crashed process has repaired a failover late, with a higher revision', async () => {
    const { start, peer, produce, run, pass, east: store, west, codes } = operatorStage();
    const replica = store.snapshot();
    const old = start({ north: peer('north') });
    await pass(SECOND);
    store.restore(replica);
    const late: ((value: unknown) => void)[] = [];
    store.before = (call) => call === 'saveState' && new Promise((resolve) => late.push(resolve));
    old.addPeer('west', peer('west')).catch(() => 'the process has crashed');
    await pass(SECOND);
    old.crash();
    store.before = undefined;
    const east = start({ west: peer('west'), north: peer('north') });
    await pass(SECOND);
    for (const resolve of late) resolve(undefined);
    await pass(10 * SECOND);
    expect(east.status().problems).toEqual([]);
    await run(east.untilCopied(produce('a', '1')));
    expect([west.data('a'), codes()]).toEqual([['1'], ['sourceRestored']]);
  });

  it('keeps what a second process has written, and the first process follows it', async () => {
    const { start, peer, run, pass, east: store } = operatorStage();
    const old = start();
    await pass(SECOND);
    const next = start({ west: peer('west'), north: peer('north') });
    await pass(SECOND);
    await run(old.pause('west', 'a'));
    expect(storedPeers(store.state).map(({ name }) => name)).toEqual(['west', 'north']);
    await run(next.removePeer('west'));
    await pass(6 * SECOND);
    expect(old.status().peers).toMatchObject([{ peer: 'north', state: 'absent' }]);
  });

  it('may have unknown fields', async () => {
    const { start, produce, run, east: store, west } = operatorStage();
    const member = { name: 'west', isPaused: false, pausedTopics: [], skippedBatches: 2, losses: 3, colour: 'red' };
    store.state = JSON.stringify({ version: 1, cluster: 'east', revision: 7, peers: [member], formerPeers: [], x: 1 });
    const east = start();
    await run(east.untilCopied(produce('a', '1')));
    expect([west.data('a'), east.statusOf()]).toMatchObject([['1'], { skippedBatches: 2, losses: 3 }]);
  });

  it.each([
    ['has a later version', '{"version":2}', 'upgrade this process'],
    ['is no JSON', '{"vers', 'is damaged'],
    ['lacks its peers', '{"cluster":"east","revision":1}', 'peers is undefined: must be a list'],
    ['names another cluster', '{"cluster":"south"}', 'belongs to the cluster "south"'],
  ])('stops all sending and deletion while it %s, and stays as it is', async (_, text, problem) => {
    const { start, produce, pass, east: store, sent, reports } = operatorStage();
    const { topic } = produce('a', '1');
    store.state = text;
    const east = start();
    await pass(2 * MINUTE);
    expect([store.state, sent, east.deletableUpTo(topic)]).toEqual([text, [], undefined]);
    expect(east.status()).toMatchObject({ health: 'unhealthy', problems: [expect.stringContaining(problem)] });
    expect(reports[0]?.message).toContain(problem);
    store.state = undefined;
    await pass(10 * SECOND);
    expect([sent, east.status().health]).toEqual([['1'], 'healthy']);
  });

  it('stops a running process when the store begins to name another cluster', async () => {
    const { start, produce, pass, east: store, sent } = operatorStage();
    start();
    await pass(SECOND);
    store.state = '{"cluster":"south"}';
    await pass(6 * SECOND);
    produce('a', '1');
    await pass(10 * SECOND);
    expect(sent).toEqual([]);
  });

  it('lets a cluster that was renamed on purpose go on without a duplicate, by the steps in its error', async () => {
    const { start, peer, produce, run, pass, east: store, west } = operatorStage();
    const old = start();
    await run(old.untilCopied(produce('a', '1')));
    await pass(10 * SECOND);
    old.crash();
    const latest = peer('west', { startAt: 'latest' });
    const renamed = start({ west: latest }, 'south');
    await pass(10 * SECOND);
    expect(renamed.status().problems[0]).toMatch(/startAt: 'latest'.* delete the record of saveState/);
    store.state = undefined;
    await run(renamed.addPeer('west', latest));
    await run(renamed.untilCopied(produce('a', '2')));
    expect(west.data('a')).toEqual(['1', '2']);
  });

  it('makes a peer unreachable whose receiver has the store of another cluster', async () => {
    const { start, produce, pass, west } = operatorStage();
    west.state = '{"cluster":"south"}';
    produce('a', '1');
    const east = start();
    await pass(10 * SECOND);
    expect(east.statusOf()).toMatchObject({ state: 'unreachable', failure: expect.stringContaining('"south"') });
    expect(west.data('a')).toEqual([]);
  });
});

describe('the stored counts', () => {
  it('a rejected batch is named, and its skip is counted once and lasts through a restart', async () => {
    const { start, produce, run, pass, west } = operatorStage();
    west.reasonToReject = (batch) => (batch === 'poison' ? 'no schema' : undefined);
    produce('a', '1', 'poison', '3');
    const first = start();
    await pass(10 * SECOND);
    expect(first.status().problems).toEqual([expect.stringMatching(/"a" at \d+:1: .*no schema.*skip/)]);
    const batch = first.statusOf().blocked[0] ?? fail('no batch is blocked');
    await run(Promise.all([first.skip(batch), first.skip(batch)]));
    await run(first.skip(batch));
    first.crash();
    const east = start();
    await pass(10 * SECOND);
    expect([west.data('a'), east.statusOf().skippedBatches, east.status().health]).toEqual([['1', '3'], 1, 'healthy']);
  });

  it('a loss makes the health bad for 15 minutes, and its count lasts through a restart', async () => {
    const { start, produce, run, pass, east: store, network } = operatorStage();
    const first = start();
    await run(first.untilCopied(produce('a', '1')));
    network.isDown = true;
    store.trim('a', produce('a', '2').position);
    produce('a', '3');
    await pass(10 * SECOND);
    network.isDown = false;
    await pass(14 * MINUTE);
    expect(first.status()).toMatchObject({ health: 'unhealthy', peers: [{ losses: 1 }] });
    await pass(2 * MINUTE);
    expect(first.status().health).toBe('healthy');
    first.crash();
    const east = start();
    await pass(10 * SECOND);
    expect(east.statusOf().losses).toBe(1);
  });
});

describe('the status', () => {
  it('is unknown at the start, unhealthy in an outage, and unhealthy after the end', async () => {
    const { start, produce, pass, network } = operatorStage();
    produce('a', '1');
    const east = start();
    expect(east.status()).toMatchObject({ health: 'unknown', peers: [{ state: 'starting', lagMs: undefined }] });
    await pass(5 * SECOND);
    expect(east.status()).toMatchObject({ health: 'healthy', peers: [{ state: 'connected', lagMs: 0 }] });
    network.isDown = true;
    await pass(20 * SECOND);
    expect(east.status()).toMatchObject({ health: 'unhealthy', problems: [expect.stringContaining('west is down')] });
    network.isDown = false;
    await pass(20 * SECOND);
    expect(east.status().health).toBe('healthy');
    east.crash();
    expect(east.status()).toMatchObject({ health: 'unhealthy', problems: [expect.stringContaining('has ended')] });
  });

  it('has the same problems and size for 200 and for 900 topics that wait or are blocked, and calls no store', async () => {
    const sizes = [];
    for (const count of [200, 900]) {
      const { start, produce, pass, east: store, west } = operatorStage();
      west.reasonToReject = () => 'no';
      for (let i = 0; i < count; i++) {
        const { name } = produce(`t${1000 + i}`, '1').topic;
        if (i % 2 === 0) west.delete(west.create(name).name);
      }
      const east = start();
      await pass(20 * SECOND);
      const calls = store.callCount;
      const status = east.status();
      expect(store.callCount).toBe(calls);
      expect(status.peers[0]?.topics).toMatchObject({ waiting: count / 2, blocked: count / 2 });
      sizes.push(JSON.stringify(status).replace(/\d+/g, '0').length);
      east.crash();
    }
    expect(sizes[1]).toBe(sizes[0]);
  });
});
