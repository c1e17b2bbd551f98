/** What `check` and the status say about whole namespaces of a protected tenant. */
import { expect, it } from 'vitest';
import { NAMESPACE, onStage, pass } from './stage.js';

const ALL = { subscriptions: ['*'], active: 'a' };

it('check names a replicated namespace that no entry covers, and neither a local one nor one of another tenant', () =>
  onStage({}, async (stage) => {
    const { namespaces } = stage.broker('a').disk;
    for (const name of ['geo/new', 'geo/excused', 'other/new']) namespaces.set(name, { replication: ['a', 'b'] });
    namespaces.set('geo/local', {});
    const classicTopics = { [`${NAMESPACE}/*`]: ALL, 'geo/excused/*': { subscriptions: [] } };
    const text = (await stage.call('check', { classicTopics })).said.join('\n');
    expect(text).toMatch(/no entry covers: geo\/new(?!,)/);
  }));

it('check says so if its role may not read the other namespaces', () =>
  onStage({ settings: { hasTokens: true } }, async (stage) => {
    for (const name of ['a', 'b']) {
      stage.broker(name).disk.namespaces.set('public/isthmus', {}).set('geo/new', {});
      stage.broker(name).setRights('public/isthmus', 'reader', ['produce', 'consume']);
    }
    const { said } = await stage.call('check', { classicTopics: { [`${NAMESPACE}/*`]: ALL } });
    expect(said.join()).toContain('namespaces of geo are covered: the role may not list them');
  }));

it('an empty namespace is no warning, unlike a missing one and a pattern that selects nothing', () =>
  onStage({}, async (stage) => {
    for (const name of ['a', 'b']) stage.broker(name).disk.namespaces.set('geo/empty', { replication: ['a', 'b'] });
    const file = { classicTopics: { 'geo/empty/*': ALL, 'geo/emtpy/*': ALL, [`${NAMESPACE}/x*`]: ALL } };
    const program = stage.program('one', file);
    await pass(30_000);
    const checked = JSON.parse((await stage.call('check --json', file)).said.at(-1) ?? '') as ReturnType<
      typeof program.status
    >;
    for (const { problems = [] } of [program.status(), checked]) {
      const empty = problems.flatMap(({ code, place }) => (code === 'patternEmpty' ? place.topic : []));
      expect(empty).toEqual(['geo/emtpy/*', `${NAMESPACE}/x*`]);
    }
  }));
