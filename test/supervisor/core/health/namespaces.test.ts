import { expect, it } from 'vitest';
import {
  type Condition,
  judgeHealth,
  listedAmong,
  type PlacedFinding,
  problemsOfFindings,
} from '../../../../src/supervisor/core/health/index.js';

const NOTHING = { nowMs: 0, clusters: [], obstacles: [], directions: [], topics: [], reported: [] };
const places = (count: number, namespace = 'shop/eu') =>
  Array.from({ length: count }, (_, i) => ({ topic: `${namespace}/t${i}`, cluster: 'west' }));
const missing = (count: number, more: Partial<Condition> = {}, namespace?: string) =>
  places(count, namespace).map((place): Condition => ({ code: 'topicMissing', place, cause: 'no namespace', ...more }));
const judged = (reported: readonly Condition[], before = new Map()) => judgeHealth(before, { ...NOTHING, reported }, 0);

it('the same finding about 129 topics of a namespace is one problem, which begins once and ends once', () => {
  const first = judged(missing(129));
  expect(first.began).toMatchObject([
    { place: { namespace: 'shop/eu', cluster: 'west' }, cause: 'no namespace (129 topics, such as shop/eu/t0)' },
  ]);
  const fewer = judged(missing(100), new Map(first.state));
  expect([fewer.began, fewer.ended, fewer.problems[0]?.topics?.length]).toEqual([[], [], 100]);
  expect(judged([], new Map(fewer.state)).ended).toHaveLength(1);
});

it.for<[string, readonly Condition[], number]>([
  ['three topics', missing(3), 3],
  ['two namespaces', [...missing(4), ...missing(4, {}, 'shop/us')], 2],
  ['a topic with another cause', [...missing(1, { cause: 'refused' }), ...missing(5)], 2],
  ['two causes with many topics each', [...missing(4, { cause: 'refused' }), ...missing(9)], 6],
  ['topics that each need a command', missing(5, { command: ['end'] }), 5],
  ['a code that no namespace causes', missing(5, { code: 'messagesLost' }), 5],
])('the findings about %s are not all joined', ([, conditions, count]) => {
  expect(judged(conditions).problems).toHaveLength(count);
});

it('the obstacles of such a problem count as listed', () => {
  const obstacles = places(5).map(
    (place) => ({ step: 'createTopic', severity: 'fault', place, what: 'no namespace', remedy: '' }) as const,
  );
  const { problems } = judgeHealth(new Map(), { ...NOTHING, obstacles }, 0);
  expect([problems.length, obstacles.every(listedAmong(problems))]).toEqual([1, true]);
});

it('a check has one problem for each policy of a namespace', () => {
  const findings = ['a time to live', 'a quota'].flatMap((what) =>
    places(129).map(
      (place): PlacedFinding => ({ severity: 'advice', code: 'policyLimits', place, where: '', what, remedy: '' }),
    ),
  );
  expect(problemsOfFindings(findings, 0).map(({ topics }) => topics?.length)).toEqual([129, 129]);
});
