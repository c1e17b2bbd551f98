import { expect, it } from 'vitest';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

const route = (url: string) => JSON.stringify({ message: 'Not Found', url, status: '404' });

it.each([
  ['a missing topic', 'notFound', '{"reason":"Topic persistent://t/n/x not found"}'],
  ['a route that Pulsar 3 or 4 lacks', 'notFound', route('/admin/v2/scalable/t/n')],
  ['a route that Pulsar 5 lacks', 'notFound', route('http://broker:8080/admin/v2/topic/t/n/x/retention')],
  ['a prefix that a gateway has not removed', 'unavailable', route('/east/admin/v2/scalable/t/n')],
  ['a gateway with plain text', 'unavailable', '404 page not found'],
  ['a gateway with HTML', 'unavailable', '<html><h1>404 Not Found</h1></html>'],
  ['a gateway with JSON', 'unavailable', '{"message":"no route"}'],
  ['a gateway with a reason of its own', 'unavailable', '{"kind":"Status","reason":"NotFound","code":404}'],
  ['a gateway without a body', 'unavailable', ''],
])('the status 404 of %s is %s', (_, type, text) =>
  onModel(async (broker) => {
    broker.serve = (_request, _process, answer) => answer({ status: 404, text });
    expect(await new PulsarAdmin({ urls: [ADDRESSES.adminUrl] }).scalableTopics('t/n')).toMatchObject({ type });
  }),
);
