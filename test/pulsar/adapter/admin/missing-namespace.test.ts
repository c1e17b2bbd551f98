import { expect, it } from 'vitest';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/index.js';
import { serve } from '../../../support/http.js';

it.each([
  [404, '{"reason":"Namespace does not exist"}', 'notFound'],
  [404, '404 page not found', 'unauthorized'],
  [503, '', 'unauthorized'],
  [200, '{}', 'unauthorized'],
])(
  'if the tenant admin gets %s %s for a namespace, the refusal of another role counts as %s',
  async (status, text, type) => {
    const url = await serve(({ headers }, response) => {
      if (headers.authorization === 'Bearer owner') response.writeHead(status).end(text);
      else response.writeHead(403).end('{"reason":"Unauthorized"}');
    });
    const admin = new PulsarAdmin({ urls: [url], token: () => 'reader', layoutToken: () => 'owner' });
    expect([await admin.persistentTopics('t/n'), await admin.persistentStats('t/n/x')]).toMatchObject([
      { type },
      { type },
    ]);
  },
);
