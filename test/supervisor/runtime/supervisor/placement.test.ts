/** Tests what a supervisor does with the cluster beside which it runs. */
import type { SupervisorOptions } from 'isthmus';
import { expect, it } from 'vitest';
import { supervise, TestCluster } from './stage.js';

const TOPIC = 'public/default/t';
const clustersOf = () => ['a', 'b', 'c'].map((name) => new TestCluster(name).ports());

type Directions = NonNullable<SupervisorOptions['defaults']>['directions'];
const FORTH: Directions = [['a', 'b']];
const BOTH: Directions = [
  ['a', 'b'],
  ['b', 'a'],
];

it.each<[string | undefined, Directions, string[]]>([
  [undefined, BOTH, []],
  ['a', FORTH, []],
  ['b', FORTH, []],
  ['b', BOTH, ['a -> b: a process beside b also fetches the copies that a has received, only to drop them']],
  ['c', FORTH, ['a -> b: each entry travels from a to a process beside c, and only then to b']],
])(
  'beside %s, with the directions %j, the status names those that cross a link twice',
  async (nearCluster, directions = [], texts) => {
    const { supervisor, advance } = supervise(clustersOf(), { topics: { [TOPIC]: { directions } }, nearCluster });
    await advance(50_000);
    expect(supervisor.status().problems).toEqual([]);
    await advance(20_000);
    const { problems } = supervisor.status();
    expect(problems.map(({ place, cause }) => `${place.from} -> ${place.to}: ${cause}`)).toEqual(texts);
    expect(problems.map(({ code }) => code)).toEqual(texts.map(() => 'farFromSource'));
    await supervisor.stop();
  },
);

it('the periodic check reports the problem of one topic among healthy ones, without a call of status', async () => {
  const topics = { [TOPIC]: { directions: BOTH }, 'public/default/healthy': { directions: FORTH } };
  const { supervisor, advance, eventsOf } = supervise(clustersOf(), { topics, nearCluster: 'b' });
  await advance(70_000);
  expect(eventsOf('problem')).toMatchObject([
    { change: 'began', problem: { code: 'farFromSource', place: { topic: TOPIC, from: 'a', to: 'b' } } },
  ]);
  await supervisor.stop();
});

it('a nearCluster that is not among the clusters is refused', () => {
  expect(() => supervise(clustersOf(), { topics: {}, nearCluster: 'd' })).toThrow(
    'nearCluster: there is no cluster "d": use a, b, c',
  );
});
