/** Tests how admin calls reach the responsible broker, and where their token may go. All servers are on this machine. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { loadBalancer } from '../../../../scripts/real-brokers/gateways.js';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import { serve } from '../../../support/http.js';

const PEM = readFileSync(new URL('../../../fixtures/tls/rsa.pem', import.meta.url), 'utf8');
const SPLIT = '/admin/v2/scalable/t/n/x/split/0';
const SERVED = `POST ${SPLIT} Bearer secret`;
/** An internal address, which this client cannot reach. */
const INTERNAL = 'http://127.0.0.1:1';

async function serveTls(listener: RequestListener): Promise<string> {
  const server = createServer({ cert: PEM, key: PEM }, listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Starts the broker that controls the topic. */
async function controller(start = serve) {
  const seen: string[] = [];
  const url = await start(({ method, url: path, headers }, response) => {
    seen.push(`${method} ${path} ${headers.authorization}`);
    response.writeHead(204).end();
  });
  return { url, seen };
}

/** Starts a broker that redirects every call. It lists `brokers`, or answers that request with a status. */
async function redirecting(to: string, brokers: readonly string[] | number, start = serve) {
  const cluster = { to, brokers, redirects: 0, lists: 0 };
  const url = await start((request, response) => {
    const { brokers: listed } = cluster;
    if (request.url !== '/admin/v2/brokers') {
      cluster.redirects++;
      return response.writeHead(307, { location: cluster.to }).end();
    }
    cluster.lists++;
    if (typeof listed === 'number') return response.writeHead(listed).end('{"reason":"no"}');
    return response.end(JSON.stringify(listed.map((one) => new URL(one).host)));
  });
  return Object.assign(cluster, { url });
}

const adminOf = (...urls: string[]) => new PulsarAdmin({ urls, token: () => 'secret', ca: () => PEM });
const split = (admin: PulsarAdmin) => admin.split('t/n/x', 0);
const unavailable = (reason: string) => ({ type: 'unavailable', reason: expect.stringContaining(reason) });

it('an admin call follows a redirect to a configured URL, with its method, its query and its token', async () => {
  const owner = await controller();
  const first = await redirecting(`${owner.url}${SPLIT}?authoritative=true`, []);
  expect(await split(adminOf(first.url, owner.url))).toMatchObject({ type: 'ok' });
  expect(owner.seen).toEqual([`POST ${SPLIT}?authoritative=true Bearer secret`]);
});

it.each([
  ['without', serve],
  ['with', serveTls],
])('an admin call follows a redirect to a listed broker %s TLS, also to one that was added later', async (_, start) => {
  const [owner, added] = [await controller(start), await controller(start)];
  const first = await redirecting(owner.url + SPLIT, [owner.url], start);
  const admin = adminOf(first.url);
  await split(admin);
  await split(admin);
  Object.assign(first, { to: added.url + SPLIT, brokers: [owner.url, added.url] });
  expect(await split(admin)).toMatchObject({ type: 'ok' });
  expect([owner.seen, added.seen, first.lists]).toEqual([[SERVED, SERVED], [SERVED], 2]);
});

it('if its role may not list the brokers, an admin call follows the redirect that the cluster has given to it', async () => {
  const owner = await controller();
  const first = await redirecting(owner.url + SPLIT, 401);
  expect(await split(adminOf(first.url))).toMatchObject({ type: 'ok' });
  expect(owner.seen).toEqual([SERVED]);
});

it.each([
  ['is not among the listed brokers', SPLIT, [INTERNAL], 'which the cluster does not list as its broker'],
  ['cannot be checked, because the list fails', SPLIT, 500, 'which the cluster does not list as its broker'],
  ['is a login page', '/login', 401, '/login, which is not the admin REST'],
])('no token goes to the target of a redirect that %s', async (_, path, brokers, reason) => {
  const foreign = await controller();
  const first = await redirecting(foreign.url + path, brokers);
  expect(await split(adminOf(first.url))).toEqual(unavailable(reason));
  expect(foreign.seen).toEqual([]);
});

it('no token follows a redirect from https to http, even to a listed broker', async () => {
  const plain = await controller();
  const first = await redirecting(plain.url + SPLIT, [plain.url], serveTls);
  expect(await split(adminOf(first.url))).toEqual(unavailable('which would leave TLS'));
  expect(plain.seen).toEqual([]);
});

it('if a redirect names an unreachable address, new connections through the load balancer find the broker', async () => {
  const owner = await controller();
  const other = await redirecting(INTERNAL + SPLIT, [INTERNAL]);
  const ports = [other, other, other, owner].map(({ url }) => Number(new URL(url).port));
  const balancer = await loadBalancer(() => ports);
  onTestFinished(() => balancer.close());
  const admin = adminOf(`http://127.0.0.1:${balancer.port}`);
  expect([await split(admin), await split(admin)]).toMatchObject([{ type: 'ok' }, { type: 'ok' }]);
  // The second call knows that the address is useless, and does not examine it again.
  expect([owner.seen, other.lists]).toEqual([[SERVED, SERVED], 1]);
});

it('if a redirect names an unreachable address, the other configured URLs are asked, even if one is down', async () => {
  const owner = await controller();
  const first = await redirecting(INTERNAL + SPLIT, [INTERNAL]);
  expect(await split(adminOf(first.url, 'http://127.0.0.1:2', owner.url))).toMatchObject({ type: 'ok' });
  expect(owner.seen).toEqual([SERVED]);
});

it('if no configured URL leads to the broker of a redirect, the call fails with its address and the cause', async () => {
  const first = await redirecting(INTERNAL + SPLIT, [INTERNAL]);
  expect(await split(adminOf(first.url))).toEqual(
    unavailable(`a redirect to ${INTERNAL}, which cannot be reached: connect ECONNREFUSED`),
  );
  expect(first.redirects).toBe(17);
});

it('an admin call fails if the brokers redirect in a loop', async () => {
  const first = await redirecting(SPLIT, []);
  expect(await split(adminOf(first.url))).toEqual(unavailable('more than 5 redirects'));
});

it.each([
  ['an internal address', `${INTERNAL}${SPLIT}`],
  ['the ingress without the prefix', SPLIT],
  ['the ingress with the prefix', `/pulsar/east${SPLIT}`],
])('behind an ingress, every request keeps the path prefix, also after a redirect to %s', async (_, location) => {
  const seen: string[] = [];
  const ingress = await serve(({ url = '' }, response) => {
    seen.push(url);
    if (url.endsWith('/brokers')) return response.end('[]');
    return url.endsWith('?again')
      ? response.writeHead(204).end()
      : response.writeHead(307, { location: `${location}?again` }).end();
  });
  expect(await split(adminOf(`${ingress}/pulsar/east`))).toMatchObject({ type: 'ok' });
  expect(seen.filter((url) => url !== '/pulsar/east/admin/v2/brokers')).toEqual([
    `/pulsar/east${SPLIT}`,
    `/pulsar/east${SPLIT}?again`,
  ]);
});

it('an admin URL with several hosts reaches the second one if the first is down', async () => {
  const owner = await controller();
  const admin = adminOf(`${INTERNAL},${new URL(owner.url).host}/east/`);
  // A split is sent only once, so a request that may be repeated finds the host that answers.
  await admin.persistentTopics('t/n');
  expect(await split(admin)).toMatchObject({ type: 'ok' });
  expect(owner.seen.at(-1)).toBe(`POST /east${SPLIT} Bearer secret`);
});
