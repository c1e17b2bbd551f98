import { expect, it } from 'vitest';
import { IsthmusError, NewerVersionError } from '../../../../src/modules/errors.js';
import { stateConditions } from '../../../../src/pulsar/adapter/connection/conditions.js';
import type { StateTopic } from '../../../../src/pulsar/adapter/index.js';
import { defaultSettings, type Selection } from '../../../../src/supervisor/core/selection/index.js';

const selection: Selection = {
  clusters: new Map(),
  defaults: defaultSettings([]),
  topics: new Map([['shop/eu/*', {}]]),
  policies: new Map(),
};
const store = (topic: string) => ({ topic, remote: 'east>west' });

function found(known: Partial<ReturnType<StateTopic['known']>>, isConnected = true) {
  const state = { isConnected, wasJustOvertaken: false, known: () => ({ unreadable: [], unattended: [], ...known }) };
  return Array.from(stateConditions('west', state, selection), ({ code, place }) => ({ code, ...place }));
}

it('a record of a newer version and a damaged cursor are conditions of their direction, and other damage is none', () => {
  const [newer, damaged] = [new NewerVersionError('version 9'), new IsthmusError('invalidState', 'not JSON')];
  const unreadable = [
    { key: '1', name: store('shop/eu/a'), error: newer },
    { key: '2', name: undefined, error: newer },
    { key: '3', name: store('shop/eu/b'), error: damaged },
    { key: '4', name: undefined, error: damaged },
  ];
  expect(found({ unreadable })).toEqual([
    { code: 'newerVersion', topic: 'shop/eu/a', from: 'east', to: 'west' },
    { code: 'newerVersion', cluster: 'west' },
    { code: 'recordUnreadable', topic: 'shop/eu/b', from: 'east', to: 'west' },
  ]);
});

it('cursors that no process uses are a condition only if no entry of the configuration selects their topic', () => {
  expect(found({ unattended: [store('shop/eu/a'), store('shop/us/a')] })).toEqual([
    { code: 'topicRemoved', topic: 'shop/us/a', from: 'east', to: 'west' },
  ]);
});

it('a lost connection to the state topic is a condition of the cluster', () => {
  expect(found({}, false)).toEqual([{ code: 'clusterUnreachable', cluster: 'west' }]);
});

it('an unreadable record stays a condition until the state topic has been read again', () => {
  const unreadable = [{ key: '1', name: undefined, error: new NewerVersionError('version 9') }];
  const state = { isConnected: true, wasJustOvertaken: false, known: () => ({ unreadable, unattended: [] }) };
  const codes = () => Array.from(stateConditions('west', state, selection), ({ code }) => code);
  expect(codes()).toEqual(['newerVersion']);
  unreadable.length = 0;
  Object.assign(state, { isConnected: false, wasJustOvertaken: true });
  expect(codes()).toEqual(['newerVersion']);
  state.isConnected = true;
  expect(codes()).toEqual([]);
});
