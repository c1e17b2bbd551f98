/** Tests how a client gets tokens from an OAuth2 server on this machine. */
import { type OAuth2Options, oauth2Token, PulsarAdmin } from 'isthmus/adapters/pulsar';
import { afterEach, expect, it } from 'vitest';
import { HandClock } from '../../support/hand-clock.js';
import { serve } from '../../support/http.js';
import { startTokenServer, type TokenServer } from '../../support/token-server.js';
import { until } from '../../support/until.js';
import { clientOf, nothing, scriptedBroker } from './protocol/scripted-broker.js';

const servers: TokenServer[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) await server.stop();
});

async function open(
  answer: Parameters<typeof startTokenServer>[0],
  more: Partial<OAuth2Options> = {},
  description = {},
) {
  const server = await startTokenServer(answer, description);
  servers.push(server);
  const clock = new HandClock();
  const credentials = () => ({ clientId: 'isthmus', clientSecret: 'a secret & more' });
  return { server, clock, token: oauth2Token({ issuerUrl: server.url, credentials, clock, ...more }) };
}

it('an OAuth2 token is requested as Pulsar’s own clients do it, and replaced after 80 % of its lifetime', async () => {
  let count = 0;
  const answer = () => ({ body: { access_token: `token ${++count}`, expires_in: 100 } });
  const { server, clock, token } = await open(answer, { audience: 'urn:pulsar', scope: 'a b' });
  expect(await Promise.all([token(), token()])).toEqual(['token 1', 'token 1']);
  clock.advance(79_999);
  expect(await token()).toBe('token 1');
  clock.advance(1);
  await until(async () => (await token()) === 'token 2');
  const form = {
    grant_type: 'client_credentials',
    client_id: 'isthmus',
    client_secret: 'a secret & more',
    audience: 'urn:pulsar',
    scope: 'a b',
  };
  expect(server.requests).toEqual([form, form]);
});

it('while the OAuth2 server fails, the last token is used until it expires', async () => {
  let isUp = true;
  const refused = { status: 401, body: { error: 'invalid_client', error_description: 'unknown client' } };
  const { clock, token, server } = await open(() =>
    isUp ? { body: { access_token: 'old', expires_in: 100 } } : refused,
  );
  await token();
  isUp = false;
  clock.advance(99_999);
  expect(await token()).toBe('old');
  clock.advance(1);
  await expect(token()).rejects.toThrow(
    `no token from ${server.url}: ${server.url}/token answered with status 401 (invalid_client: unknown client)`,
  );
  isUp = true;
  expect(await token()).toBe('old');
});

it('the OAuth2 secret is never sent to the target of a redirect, nor to a token endpoint with another protocol than the issuer URL', async () => {
  const other = await open(() => ({ body: { access_token: 'stolen' } }));
  const { token } = await open(() => ({ status: 307, headers: { location: `${other.server.url}/token` }, body: {} }));
  await expect(token()).rejects.toThrow(/redirect/);
  const { token: crossed } = await open(
    () => ({ body: {} }),
    {},
    { token_endpoint: 'https://elsewhere.example/token' },
  );
  await expect(crossed()).rejects.toThrow('a URL with the protocol of the issuer is needed');
  expect(other.server.requests).toEqual([]);
});

it('while the OAuth2 server hangs, callers get the valid token without waiting for it', async () => {
  let count = 0;
  const { clock, token, server } = await open(() =>
    count++ === 0 ? { body: { access_token: 'old', expires_in: 100 } } : new Promise(() => undefined),
  );
  await token();
  clock.advance(90_000);
  const nextTurn = () => new Promise((resolve) => setImmediate(resolve, 'waited'));
  expect(await Promise.race([token(), nextTurn()])).toBe('old');
  await until(() => server.requests.length === 2);
  expect(await Promise.race([token(), nextTurn()])).toBe('old');
});

/** Opens a server that numbers its tokens, and gets the first one. */
async function numbered() {
  let count = 0;
  const opened = await open(() => ({ body: { access_token: `token-${++count}`, expires_in: 3_600 } }));
  await opened.token();
  return opened;
}

it('a token that a broker refuses is replaced, but not within 5 s after it was requested', async () => {
  const { clock, token } = await numbered();
  const broker = await scriptedBroker({
    connect: () => ({ error: { requestId: 2n ** 64n - 1n, error: 3, message: 'Failed to authenticate' } }),
  });
  const client = clientOf(broker.url, { token });
  for (const passedMs of [0, 4_999, 1]) {
    clock.advance(passedMs);
    await client.watchTopics('t/n', { onUpdate: nothing, onClosed: nothing });
  }
  const sent = broker.of('connect').map(({ authData = new Uint8Array() }) => Buffer.from(authData).toString());
  expect(sent).toEqual(['token-1', 'token-1', 'token-2']);
});

it.each([
  ['is replaced if the admin REST does not accept it', { message: 'Authentication required' }, 'token-2'],
  ['is kept if its role only lacks a permission', { reason: 'Unauthorized to validateTenantOperation' }, 'token-1'],
])('a token %s', async (_, body, next) => {
  const { clock, token } = await numbered();
  clock.advance(5_000);
  const url = await serve((_request, response) => response.writeHead(401).end(JSON.stringify(body)));
  expect(await new PulsarAdmin({ urls: [url], token }).tenants()).toMatchObject({ type: 'unauthorized' });
  expect(await token()).toBe(next);
});

it.each([
  ['offers only that method', { token_endpoint_auth_methods_supported: ['client_secret_basic'] }, 1],
  ['refuses the secret in the form', {}, 2],
])('the secret is sent with HTTP Basic if the OAuth2 server %s', async (_, description, requests) => {
  const basic = `Basic ${Buffer.from('isthmus:a%20secret%20%26%20more').toString('base64')}`;
  const { token, server } = await open(
    (_form, authorization) =>
      authorization === basic ? { body: { access_token: 'good' } } : { status: 401, body: { error: 'invalid_client' } },
    {},
    description,
  );
  expect(await token()).toBe('good');
  expect(server.requests).toHaveLength(requests);
  expect(server.requests.at(-1)).toEqual({ grant_type: 'client_credentials' });
});
