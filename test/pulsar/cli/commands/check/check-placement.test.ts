/** Tests the setting `nearCluster`, and what `check` says about the places of the processes. */
import { expect, it } from 'vitest';
import { changeOf, parseConfig } from '../../../../../src/pulsar/cli/config/index.js';
import { placementFindings } from '../../../../../src/supervisor/runtime/operations/check-placement.js';

function configOf(more: object) {
  const cluster = (name: string) => [name, { serviceUrls: `pulsar://${name}:6650`, adminUrls: `http://${name}:8080` }];
  const clusters = Object.fromEntries(['a', 'b', 'c'].map(cluster));
  return parseConfig(JSON.stringify({ clusters, topics: ['t/n/*'], ...more }), 'isthmus.yaml');
}

const BOTH = { defaults: { directions: ['a -> b', 'b -> a'] } };

it.each<[object, string[], string[]]>([
  [BOTH, [], []],
  [{ ...BOTH, nearCluster: 'a' }, [], ['direction b -> a']],
  [{ ...BOTH, nearCluster: 'a' }, ['b'], []],
  [BOTH, ['c'], ['direction a -> b', 'direction b -> a']],
  [{ defaults: { directions: ['a -> b'] }, nearCluster: 'c' }, ['b'], []],
])('with %j and processes beside %j, check advises on %j, once for all topics', (settings, running, places) => {
  const selection = configOf(settings);
  const near = [selection.nearCluster ?? [], running].flat();
  const findings = placementFindings({ selection, selected: ['t/n/x', 't/n/y'] }, near);
  expect(findings.map(({ where, code, severity }) => [where, code, severity])).toEqual(
    places.map((where) => [where, 'farFromSource', 'advice']),
  );
});

it('a nearCluster that is not among the clusters is refused', () => {
  expect(() => configOf({ nearCluster: 'd' })).toThrow(/nearCluster.*"d".*one of the clusters a, b, c/);
});

it('a changed nearCluster applies after a restart', () => {
  expect(changeOf(configOf({ nearCluster: 'a' }), configOf({ nearCluster: 'b' })).waiting).toEqual(['nearCluster']);
});
