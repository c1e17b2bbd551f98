/** Settings and subscriptions that protect nothing, although nothing fails. */
import { expect, it } from 'vitest';
import { ignoredSettings, judgeHealth } from '../../../../src/supervisor/core/health/index.js';
import {
  defaultSettings,
  type Selection,
  type TopicSettings,
} from '../../../../src/supervisor/core/selection/index.js';

const classic = (settings = {}) => ({ classicTopics: new Map([['t/n/*', settings]]) });
const topics = new Map([['t/n/x', {}]]);
const moves = new Map([['t/n/y', { from: 'a', to: 'b' }]]);

it.each<[string, Partial<TopicSettings>, Partial<Selection>, string[]]>([
  ['an audit beside only classic topics', { audit: true }, classic(), ['fault']],
  ['an audit that scalable topics take', { audit: true }, { ...classic(), topics }, ['advice']],
  ['an audit that the classic entry declines', { audit: true }, { ...classic({ audit: false }), topics }, []],
  ['the interval of a classic audit', { auditIntervalSeconds: 9 }, classic({ audit: true }), []],
  ['an audit of moves', { audit: true }, { moves }, []],
  ['a rate beside only moves', { rate: { bytesPerSecond: 9 } }, { moves }, ['advice']],
  ['a host that adds its topics later', { audit: true }, {}, []],
])('defaults are judged for %s', (_, given, entries, severities) => {
  const selection = { clusters: new Map(), topics: new Map(), policies: new Map(), ...entries };
  const findings = ignoredSettings({ ...selection, defaults: { ...defaultSettings([]), ...given } });
  expect(findings.map(({ severity }) => severity)).toEqual(severities);
});

it.each<[string, boolean, object, (string | undefined)[]]>([
  ['all figures', false, { misses: 0, repeats: 0, skips: 0 }, []],
  ['figures in another process', false, { repeats: 0 }, []],
  ['a smaller backlog, as after a replay', false, { misses: 0, repeats: 0 }, ['resync']],
  ['no position', false, { misses: 0, skips: 0 }, [undefined]],
  ['a classic backlog that cannot be compared', true, { repeats: 0 }, ['switch']],
])('a mirror with %s is judged after a minute', (_, isClassic, figures, commands) => {
  const line = { subscription: 's', from: 'a', to: 'b', state: 'mirror' as const, failure: undefined, ...figures };
  const topic = { topic: 't', isClassic, clusters: [], subscriptions: [line] };
  const facts = { nowMs: 0, clusters: [], obstacles: [], directions: [], topics: [topic], reported: [] };
  const first = judgeHealth(new Map(), facts, 0);
  expect(first.problems).toEqual([]);
  expect(judgeHealth(first.state, facts, 60_000).problems.map(({ command }) => command?.[0])).toEqual(commands);
});
