/** Acceptance suite for `ClusterMembers`. The suite plays member `n2`, and your `setup` connects member `n1` to it. */

import {
  check,
  checkEqual,
  type RegisterTest,
  rejects,
  type SuiteSetup,
  testsOf,
  watched,
} from '../../testing/suite/index.js';
import type { ClusterMembers, MemberQuestion } from '../ports/index.js';

/** The fixture that you supply: a cluster with the nodes `n1` and `n2`, as `n1` sees it. */
export interface ClusterMembersSetup extends SuiteSetup {
  readonly members: ClusterMembers;
  /** Cuts or restores the network connection between the test cluster's two nodes, `n1` and `n2`. */
  setReachable(isReachable: boolean): Promise<void> | void;
}

/** Creates a two-member cluster for one test. It must route all queries for member `n2` to the callback `answer`. */
export type ClusterMembersFactory = (
  answer: (question: MemberQuestion) => Promise<unknown>,
) => Promise<ClusterMembersSetup> | ClusterMembersSetup;

/** Registers the acceptance tests of `ClusterMembers`. `setup` connects member `n1` to member `n2`, which the suite plays. */
export function testClusterMembers(setup: ClusterMembersFactory, test: RegisterTest): void {
  const itWhen = (answer: (question: MemberQuestion) => Promise<unknown>) =>
    testsOf('ClusterMembers', () => setup(answer), test);

  itWhen(never)(
    'names() and releases() contain every member once, also the calling member and unreachable members',
    async (made) => {
      const { members, setReachable } = made;
      for (const isUp of [true, false]) {
        await setReachable(isUp);
        const state = isUp ? 'all are reachable' : 'n2 is unreachable';
        checkEqual([...members.names()].sort(), ['n1', 'n2'], `names() must return n1 and n2 when ${state}`);
        const releases = (await members.releases()).map(({ node }) => node);
        checkEqual(releases.sort(), ['n1', 'n2'], `releases() must return n1 and n2 when ${state}`);
      }
    },
  );

  const received: MemberQuestion[] = [];
  const counted = async (question: MemberQuestion) => ({ ...ANSWER, number: received.push(question) });
  itWhen(counted)('ask() delivers each question once and returns the answer, both unchanged', async ({ members }) => {
    received.length = 0;
    for (const [at, question] of QUESTIONS.entries()) {
      const answer = await members.ask('n2', question, signal());
      checkEqual(received[at], question, 'the other member must receive the same question');
      checkEqual(answer, { ...ANSWER, number: at + 1 }, 'ask() must return the current answer of the other member');
    }
    checkEqual(received.length, QUESTIONS.length, 'the other member must receive each question once');
  });

  const answered = itWhen(async () => ANSWER);
  answered(
    'a question to an unknown or unreachable member rejects, and succeeds once it is reachable again',
    async (made) => {
      const { members, setReachable } = made;
      const fails = (member: string) => rejects(members.ask(member, QUESTIONS[0], signal()));
      check(await fails('nobody'), 'a question to an unknown member does not reject');
      await setReachable(false);
      check(await fails('n2'), 'a question to an unreachable member does not reject');
      await setReachable(true);
      check(!(await fails('n2')), 'a question to a member that is reachable again rejects');
    },
  );

  const refused = itWhen(() => Promise.reject(new Error('out of order')));
  refused('a question rejects if the other member fails', async ({ members }) => {
    const hasFailed = await rejects(members.ask('n2', QUESTIONS[0], signal()));
    check(hasFailed, 'ask() does not reject if the other member fails');
  });

  itWhen(never)('a question rejects when its signal aborts, even if the other member never answers', async (made) => {
    const stop = new AbortController();
    const asking = watched(rejects(made.members.ask('n2', QUESTIONS[0], stop.signal)));
    stop.abort();
    await made.eventually(asking.isSettled, 'a question does not end when its signal aborts');
    check(await asking.promise, 'a question does not reject when its signal aborts');
  });
}

const QUESTIONS: readonly [MemberQuestion, ...MemberQuestion[]] = [
  { type: 'posture' },
  {
    type: 'check',
    remote: 'far-away',
    topic: 'orders-there',
    parent: {
      name: 'orders',
      id: '00000000000000bb',
      createdAt: 1_600_000_000,
      schema: '{"type":"record","name":"Größe"}',
      retentionMs: 0,
      children: 1,
      remoteChildren: 1,
      isChild: false,
    },
    credentialVersion: Number.MAX_SAFE_INTEGER,
  },
  { type: 'lags', parent: 'orders' },
];

const ANSWER = { text: 'Größe', list: [0, 12_345.5, ''], isTrue: true };

const never = () => new Promise<never>(() => undefined);
const signal = () => new AbortController().signal;
