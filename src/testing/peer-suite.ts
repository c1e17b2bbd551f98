/** Acceptance suite for `PeerChannel`. `setup` connects cluster `a` to cluster `b`; the suite plays the role of `b`. */

import type { PeerState } from '../modules/merge-rule/internal.js';
import type { ExchangeRequest, ExchangeResult } from '../replication/convergence/index.js';
import type { ExchangeHandler, ExchangeReply, PeerChannel } from '../supervisor/ports/index.js';
import { check, checkEqual, type RegisterTest, type SuiteSetup, sameValue, testsOf } from './suite/index.js';

/** The channel of cluster `a` to its only peer `b`. */
export interface PeerChannelSetup extends SuiteSetup {
  readonly channel: PeerChannel;
  /** Cuts the connection between the two clusters, or restores it. */
  setReachable(isReachable: boolean): Promise<void> | void;
}

/** Creates a channel from cluster `a` to cluster `b`. Pass the requests that reach `b` to `peer`, which answers them. */
export type PeerChannelFactory = (peer: ExchangeHandler) => Promise<PeerChannelSetup> | PeerChannelSetup;

/** Registers the acceptance tests of a `PeerChannel`. `setup` connects cluster `a` to cluster `b`, which the suite plays. */
export function testPeerChannel(setup: PeerChannelFactory, test: RegisterTest): void {
  const setupWithPeer = async () => {
    const peer = new Peer();
    return { ...(await setup(peer)), peer };
  };
  const it = testsOf('PeerChannel', setupWithPeer, test);

  it("the peer gets every state unchanged with the caller's name, and the answers return in order", async (made) => {
    const { channel, peer } = made;
    const requests = STATES.map((state, i) => ({ topic: `t${i}`, state }));
    const { results } = answered(await call(channel, requests));
    const [seen] = peer.calls;
    check(peer.calls.length === 1, `one call about several topics arrives as ${peer.calls.length} calls`);
    check(seen?.from === 'a', `the peer gets ${String(seen?.from)} as the caller's name`);
    checkEqual(seen?.requests, requests, 'the peer gets a changed state');
    check(
      sameValue(results, requests.map(peer.answer)),
      'the results are not those of the peer, in the order of the topics',
    );
  });

  it('an error of one topic does not affect the others in the call', async (made) => {
    const { channel, peer } = made;
    const error = { code: 'wrongTerm', message: 'the term is another' } as const;
    peer.errors.set('u', error);
    for (const topics of [['t', 'u', 'v'], ['u']]) {
      const { results } = answered(await call(channel, topics.map(requestOf)));
      check(results.length === topics.length, `${topics.length} topics have ${results.length} results`);
      const failed = results.find(({ topic }) => topic === 'u');
      checkEqual(failed?.error, error, 'the error of a topic differs from the one that the peer returned');
      check(failed?.state !== undefined, 'an error arrives without the state that the peer returned with it');
      const isAlone = results.every((result) => result.topic === 'u' || result.error === undefined);
      check(isAlone, 'the error of one topic is reported for another one too');
    }
  });

  it('each of several concurrent calls gets its own answer', async ({ channel }) => {
    const topics = Array.from({ length: 8 }, (_, i) => `t${i}`);
    const replies = await Promise.all(topics.map((topic) => call(channel, [requestOf(topic)])));
    const got = replies.map((reply) =>
      answered(reply)
        .results.map(({ topic }) => topic)
        .join(),
    );
    check(sameValue(got, topics), `calls of ${topics.join()} are answered with ${got.join()}`);
  });

  it('a call without topics gets an empty answer', async ({ channel }) => {
    checkEqual(answered(await call(channel, [])).results.length, 0, 'a call without topics has results');
  });

  it('a call to an unreachable peer returns a failure, and succeeds once the peer is reachable again', async (made) => {
    const { channel, setReachable, eventually } = made;
    const nobody = await call(channel, [requestOf('t')], 'nobody');
    check(nobody.type === 'failed', `a call to an unknown peer is ${nobody.type}`);
    await setReachable(false);
    const cut = await call(channel, [requestOf('t')]);
    check(cut.type === 'failed', `a call to an unreachable peer is ${cut.type}`);
    await setReachable(true);
    // A channel may need some time to reconnect.
    const isAnswered = async () => (await call(channel, [requestOf('t')])).type === 'answered';
    await eventually(isAnswered, 'a call to a peer that is reachable again is failed, also after `patienceMs`');
  });
}

/** A fake peer cluster that records requests, and answers each with a controller state or an injected error. */
class Peer implements ExchangeHandler {
  readonly calls: { readonly from: string; readonly requests: readonly ExchangeRequest[] }[] = [];
  readonly errors = new Map<string, NonNullable<ExchangeResult['error']>>();

  async exchange(from: string, requests: readonly ExchangeRequest[]): Promise<readonly ExchangeResult[]> {
    this.calls.push({ from, requests });
    return requests.map(this.answer);
  }

  readonly answer = ({ topic, state }: ExchangeRequest): ExchangeResult => {
    const error = this.errors.get(topic);
    return { topic, state: { ...state, cluster: 'b' }, ...(error === undefined ? {} : { error }) };
  };
}

const PLAIN: PeerState = {
  cluster: 'a',
  epoch: 0,
  revision: 1,
  shape: { cells: [{ range: { start: 0, end: 0xffff }, entryBucketSplits: [] }] },
  caps: { maxSegments: 1, maxEntryBucketsPerSegment: 1 },
  protocolVersion: 1,
  sentAtMs: 0,
};

/** Sample controller states: a typical one, one with all fields and maximum values, and one with empty cold marks. */
const STATES: readonly PeerState[] = [
  PLAIN,
  {
    ...PLAIN,
    term: Number.MAX_SAFE_INTEGER,
    epoch: Number.MAX_SAFE_INTEGER,
    revision: Number.MAX_SAFE_INTEGER,
    shape: {
      cells: [
        { range: { start: 0, end: 0x7fff }, entryBucketSplits: [1, 0x8000, 0xffff] },
        { range: { start: 0x8000, end: 0xffff }, entryBucketSplits: [0x8000] },
      ],
    },
    base: [0x5555, 0xaaaa],
    coldMarks: { segments: [0x8000], buckets: [{ range: { start: 0, end: 0x7fff }, boundaries: [1] }] },
    caps: { maxSegments: Number.MAX_SAFE_INTEGER, maxEntryBucketsPerSegment: 65_536 },
    equalWidth: true,
    sentAtMs: 1_700_000_000_000,
    receiverTerm: 0,
  } satisfies Required<PeerState>,
  { ...PLAIN, coldMarks: { segments: [], buckets: [] }, equalWidth: false },
];

export function requestOf(topic: string): ExchangeRequest {
  return { topic, state: PLAIN };
}

async function call(channel: PeerChannel, requests: readonly ExchangeRequest[], peer = 'b'): Promise<ExchangeReply> {
  try {
    return await channel.exchange(peer, requests, new AbortController().signal);
  } catch (error) {
    throw new Error(`a call rejects instead of returning a failure (${String(error)})`);
  }
}

function answered(reply: ExchangeReply): Extract<ExchangeReply, { type: 'answered' }> {
  if (reply.type === 'answered') return reply;
  throw new Error(`a call to a peer that answers is ${reply.type}: ${reply.reason}`);
}
