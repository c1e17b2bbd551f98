/**
 * Tests the `ClusterMembers` acceptance suite itself: it must accept a correct implementation, and name the broken rule for a
 * faulty one.
 */
import { type ClusterMembersFactory, type ClusterMembersSetup, testClusterMembers } from 'isthmus/https-sender/testing';
import { describe, expect, it } from 'vitest';
import type { ClusterMembers } from '../../../src/https-sender/ports/index.js';
import { verdictOf } from '../../support/verdict.js';

interface Way {
  isUp: boolean;
}

type Change = (good: ClusterMembers, way: Way) => Partial<ClusterMembers>;

/** A correct in-process implementation of `ClusterMembers`. It serializes queries and replies as JSON, as a network would. */
function inProcess(answer: Parameters<ClusterMembersFactory>[0], change: Change = () => ({})): ClusterMembersSetup {
  const way: Way = { isUp: true };
  const good: ClusterMembers = {
    names: () => ['n1', 'n2'],
    releases: async () => ['n1', 'n2'].map((node) => ({ node, entryTypes: 37 })),
    ask(member, question, signal) {
      if (member !== 'n2' || !way.isUp) return Promise.reject(new Error('no route'));
      const aborted = new Promise<never>((_, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason), { once: true });
      });
      const answered = answer(structuredClone(question)).then((told) => JSON.parse(JSON.stringify(told)) as unknown);
      return Promise.race([answered, aborted]);
    },
  };
  return {
    members: { ...good, ...change(good, way) },
    setReachable(isReachable) {
      way.isUp = isReachable;
    },
    patienceMs: 100,
  };
}

describe('correct members in one process', () => testClusterMembers(inProcess, it));

it.each<[string, Change, RegExp]>([
  ['that omit themselves', () => ({ names: () => ['n2'] }), /all are reachable: expected .*n1.*, found .*n2/],
  ['that name a member twice', () => ({ names: () => ['n1', 'n2', 'n2'] }), /names\(\) must return n1 and n2/],
  [
    'that omit a member that is down',
    (_, way) => ({ names: () => (way.isUp ? ['n1', 'n2'] : ['n1']) }),
    /names\(\) must return n1 and n2 when n2 is unreachable/,
  ],
  [
    'that report only the releases of members that are up',
    ({ releases }, way) => ({
      releases: async () => (way.isUp ? releases() : [{ node: 'n1', entryTypes: 37 }]),
    }),
    /releases\(\) must return n1 and n2 when n2 is unreachable/,
  ],
  [
    'that lose a part of the question',
    ({ ask }) => ({ ask: (member, { type }, signal) => ask(member, { type, parent: 'orders' } as never, signal) }),
    /the other member must receive the same question/,
  ],
  [
    'that lose a part of the answer',
    ({ ask }) => ({ ask: async (...call) => ({ ...((await ask(...call)) as object), list: [] }) }),
    /ask\(\) must return the current answer/,
  ],
  [
    'that send each question twice',
    ({ ask }) => ({
      ask: async (...call) => {
        const answer = await ask(...call);
        await ask(...call);
        return answer;
      },
    }),
    /the other member must receive/,
  ],
  [
    'that cache answers',
    ({ ask }) => {
      let told: Promise<unknown> | undefined;
      return {
        ask: async (...call) => {
          const answer = ask(...call);
          told ??= answer;
          await answer;
          return told;
        },
      };
    },
    /ask\(\) must return the current answer/,
  ],
  [
    'that answer for an unknown member',
    ({ ask }) => ({ ask: (_, ...call) => ask('n2', ...call) }),
    /a question to an unknown member does not reject/,
  ],
  [
    'that answer for a member that is down',
    ({ ask }, way) => ({ ask: (member, ...call) => (way.isUp ? ask(member, ...call) : Promise.resolve({})) }),
    /a question to an unreachable member does not reject/,
  ],
  [
    'that do not retry a member that was down',
    ({ ask }, way) => {
      let isGone = false;
      return {
        ask: async (...call) => {
          isGone ||= !way.isUp;
          if (isGone) throw new Error('it was down');
          return ask(...call);
        },
      };
    },
    /a question to a member that is reachable again rejects/,
  ],
  [
    'that return an error as an answer',
    ({ ask }) => ({
      ask: (...call) =>
        ask(...call).catch((error: Error) => {
          if (error.message !== 'out of order') throw error;
          return { error: error.message };
        }),
    }),
    /ask\(\) does not reject if the other member fails/,
  ],
  [
    'that ignore the abort signal',
    ({ ask }) => ({ ask: (member, question) => ask(member, question, new AbortController().signal) }),
    /a question does not end when its signal aborts/,
  ],
  [
    'that return an answer after an abort',
    ({ ask }) => ({
      ask: (member, question, signal) =>
        ask(member, question, signal).catch((error: unknown) => {
          if (!signal.aborted) throw error;
          return {};
        }),
    }),
    /a question does not reject when its signal aborts/,
  ],
])('the ClusterMembers suite rejects members %s', async (_, change, rule) => {
  expect(await verdictOf((test) => testClusterMembers((answer) => inProcess(answer, change), test))).toMatch(rule);
});

it('the ClusterMembers suite accepts a correct implementation', async () => {
  expect(await verdictOf((test) => testClusterMembers(inProcess, test))).toBe('accepted');
});
