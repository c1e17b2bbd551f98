import { expect, it } from 'vitest';
import { moveOf, retryTopicFinder } from '../../../../src/supervisor/core/selection/index.js';

it('the retry and dead-letter topics of all clients are found, each once', () => {
  const own = ['orders-app-RETRY', 'app-RETRY', 'orders-app-DLQ', 'orders-partition-3-app-DLQ', 'orders-DLQ'];
  const find = retryTopicFinder([...own, 'orders-RETRY', 'orders-other-DLQ', 'mails-DLQ'].map((name) => `t/n/${name}`));
  expect(find('t/n/orders', ['app', 'audit'])).toEqual(own.map((name) => `t/n/${name}`));
  expect(find('t/n/orders', [])).toEqual([]);
});

it.each([
  ['t/n/orders', 't/n/orders-v2', 't/n/orders-v2-DLQ'],
  ['t/n/*', 't/m/*', 't/m/orders-DLQ'],
  ['t/n/*', 't/n/*-v2', 't/n/orders-DLQ-v2'],
])('the move of %s to %s takes the dead-letter topic of client 5 to %s', (entry, as, expected) => {
  const moves = new Map([[entry, { from: 'a', to: 'b', as }]]);
  expect(moveOf(moves, 't/n/orders-DLQ', (name) => name === 't/n/orders')?.as).toBe(expected);
});
