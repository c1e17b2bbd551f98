/** One file that protects classic topics, and also moves or replicates topics. */
import { expect, it } from 'vitest';
import { statusText } from '../../../src/pulsar/cli/status/index.js';
import { NAMESPACE, onStage, pass, TOPIC } from './stage.js';

const classicTopics = { [TOPIC]: { subscriptions: ['billing'], active: 'a' } };

it('the move of a protected topic becomes up to date, and its subscription keeps the figures of a classic topic', () =>
  onStage({}, async (stage) => {
    stage.broker('a').disk.namespaces.set('geo/new', { replication: ['a'] });
    stage.topic('a').subscribe('billing', 'earliest');
    const moves = { [TOPIC]: { from: 'a', to: 'a', as: 'geo/new/orders', accept: ['replicators'] } };
    const program = stage.program('one', { classicTopics, moves });
    await stage.write('a', 5);
    await pass(40_000);
    await stage.drop(3);
    await stage.write('a', 1);
    await pass(90_000);
    const text = statusText(await program.statusOfAll());
    expect(text).toContain('a -> a  up to date');
    expect(text).toContain('a -> b  up to date');
    expect(text).toContain('would miss 3 messages');
  }));

it.for(['new/web/*', 'new/*/*', `${NAMESPACE}/*`])(
  'the pattern %s asks nothing of a cluster outside its directions',
  (pattern) =>
    onStage({ names: ['a', 'b', 'c'] }, async (stage) => {
      Object.assign(stage.broker('a').settings, { olderVersion: '4.0.8' });
      stage.topic('a').subscribe('billing', 'earliest');
      for (const name of ['b', 'c']) {
        stage.broker(name).disk.namespaces.set('new/web', { replication: [name] });
        for (const namespace of ['new/web', NAMESPACE]) stage.broker(name).controller.create(`${namespace}/clicks`, 1);
      }
      const settings = { classicTopics, topics: { [pattern]: { directions: ['b -> c', 'c -> b'] } } };
      const { said } = await stage.call('check', settings);
      expect(said.filter((line) => line.startsWith('fault'))).toEqual([]);
      const program = stage.program('one', settings);
      await pass(60_000);
      expect(statusText(program.status())).toMatch(/^no problems; 4 directions: 4 up to date/);
    }),
);
