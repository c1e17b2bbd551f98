import { describe, expect, it } from 'vitest';
import { type HealthFacts, verdictOf } from '../../../src/replication/cluster/health/verdict.js';
import type { Membership } from '../../../src/replication/cluster/peers/index.js';
import type { SenderStatus } from '../../../src/replication/cluster/topics/index.js';

const TOPICS = { starting: 0, caughtUp: 5, copying: 1, waiting: 0, blocked: 0, paused: 0 };
const BATCH = { peer: 'west', topic: { name: 'a', generation: 0 }, segmentId: 0, position: '7:0', reason: 'too old' };

interface Changes extends Partial<Omit<HealthFacts, 'peers' | 'topics'>> {
  readonly topics?: Partial<HealthFacts['topics']>;
  readonly member?: Partial<Membership>;
  readonly sender?: Partial<SenderStatus> | 'none';
}

/** The verdict on a healthy cluster with one peer, after these changes. */
function verdictAfter({ member, sender, topics, ...cluster }: Changes) {
  const stored = { name: 'west', isGiven: true, openTopics: [], skippedBatches: 0, losses: 0 };
  const connected = { state: 'connected', lagMs: 0, topics: TOPICS, blocked: [], failing: { count: 0 } };
  const peer = {
    member: { ...stored, ...member } as Membership,
    sender: sender === 'none' ? undefined : ({ ...connected, ...sender } as SenderStatus),
  };
  const record = { isLoaded: true, failure: undefined };
  return verdictOf({
    isOver: false,
    record,
    topics: { hasListed: true, failure: undefined, sinceRestoreMs: undefined, ...topics },
    peers: [peer],
    twins: [],
    forgotten: { senders: [], hasOwnMessages: undefined },
    ...cluster,
  });
}

describe('the verdict on a replication', () => {
  it.each<[string, Changes]>([
    ['all peers keep up', {}],
    ['a peer is a minute behind', { sender: { lagMs: 60_000, knownLagMs: 60_000 } }],
    ['a loss is 15 minutes old', { member: { losses: 1, sinceLossMs: 900_000 } }],
    ['a restore of its store is 15 minutes old', { topics: { sinceRestoreMs: 900_000 } }],
    ['an operator has skipped a batch', { member: { skippedBatches: 1 } }],
  ])('is healthy if %s', (_, changes) => {
    expect(verdictAfter(changes)).toEqual({ health: 'healthy', problems: [] });
  });

  it.each([
    [1, false],
    [2, true],
  ])('with %i blocked topics, points to the store of the peer before a skip: %s', (blocked, namesStore) => {
    const { problems } = verdictAfter({ sender: { topics: { ...TOPICS, blocked }, blocked: [BATCH] } });
    expect(/store of the peer can write.*skip/.test(problems.join())).toBe(namesStore);
  });

  it('takes a topic whose start is not stored for no pause of an operator', () => {
    const { problems } = verdictAfter({ member: { openTopics: ['a'] }, sender: { topics: { ...TOPICS, paused: 1 } } });
    expect(problems).toEqual([expect.stringContaining('cannot finish its join')]);
  });

  it.each<[string, Changes, string]>([
    ['the record is not loaded', { record: { isLoaded: false, failure: undefined } }, 'is not loaded'],
    ['the topics are not listed', { topics: { hasListed: false, failure: undefined } }, 'are not listed'],
    ['a peer joins', { sender: 'none' }, '"west" has not finished its join'],
    ['a peer has not answered', { sender: { state: 'starting' } }, '"west" has not answered'],
    ['a topic is not compared', { sender: { topics: { ...TOPICS, starting: 2 } } }, 'for 2 topics'],
    ['a lag is unknown', { sender: { lagMs: undefined } }, 'lag of the peer "west" is not known'],
  ])('is unknown if %s', (_, changes, text) => {
    expect(verdictAfter(changes)).toEqual({ health: 'unknown', problems: [expect.stringContaining(text)] });
  });

  it.each<[string, Changes, RegExp]>([
    ['the replication has ended', { isOver: true }, /has ended.*Call replicateCluster/],
    ['the record fails', { record: { isLoaded: true, failure: 'disk full' } }, /until this is fixed: disk full\.$/],
    ['the store fails', { topics: { hasListed: true, failure: 'timeout' } }, /timeout\. Fix the store/],
    ['a peer is absent', { sender: 'none', member: { isGiven: false } }, /not given.*addPeer or removePeer/],
    ['a join fails', { sender: 'none', member: { joinFailure: 'a is damaged' } }, /a is damaged\. Fix that topic/],
    ['a peer is paused', { sender: { state: 'paused', lagMs: undefined } }, /is paused.*Call resume/],
    ['a topic is paused', { sender: { topics: { ...TOPICS, paused: 1 } } }, /keeps 1 topic from.*Call resume/],
    ['a peer is unreachable', { sender: { state: 'unreachable', failure: 'refused', lagMs: 1e6 } }, /refused\. Check/],
    [
      'a batch blocks',
      { sender: { topics: { ...TOPICS, blocked: 1 }, blocked: [BATCH] } },
      /"a" at 7:0: too old.*skip/,
    ],
    [
      'a topic waits',
      { sender: { topics: { ...TOPICS, waiting: 3 }, waitingExample: 'a: gone' } },
      /a: gone\..*by mistake.*saveGeneration.*the lower one.*raiseGeneration.*save the messages.*deleteTopic/,
    ],
    ['calls fail', { sender: { failing: { count: 2, example: 'no table' } } }, /for 2 topics.*no table/],
    ['a peer is far behind', { sender: { lagMs: 61_500, knownLagMs: 61_500 } }, /is 61 s behind.*maxBytesPerSecond/],
    ['its store was restored', { topics: { sinceRestoreMs: 899_900 } }, /lost its last writes.*sourceRestored/],
    ['a loss is recent', { member: { losses: 1, sinceLossMs: 899_900 } }, /were deleted.*deletableUpTo/],
  ])('is unhealthy, and names the cause, if %s', (_, changes, text) => {
    expect(verdictAfter(changes)).toEqual({ health: 'unhealthy', problems: [expect.stringMatching(text)] });
  });

  it.each<[string, Partial<SenderStatus>]>([
    ['a batch blocks', { topics: { ...TOPICS, blocked: 1 } }],
    ['a topic waits', { topics: { ...TOPICS, waiting: 1 } }],
    ['calls fail', { failing: { count: 1, example: 'no table' } }],
  ])('does not blame the link for the lag while %s', (_, sender) => {
    const { problems } = verdictAfter({ sender: { ...sender, lagMs: 61_500, knownLagMs: 61_500 } });
    expect(problems.slice(1)).toEqual(['The peer "west" is 61 s behind. First solve the other problems of this peer.']);
  });

  it('puts a fault before what is unknown', () => {
    expect(verdictAfter({ topics: { hasListed: false, failure: undefined }, sender: { state: 'paused' } })).toEqual({
      health: 'unhealthy',
      problems: [expect.stringContaining('is paused'), expect.stringContaining('not listed')],
    });
  });
});
