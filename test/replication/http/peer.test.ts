import { createServer, type RequestListener } from 'node:http';
import type { Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import { type HttpPeerOptions, httpHandler, httpPeer } from '../../../src/replication/http/index.js';
import { RESPONSE_TYPE } from '../../../src/replication/http/wire.js';
import { serve } from '../../support/http.js';
import { listen, REQUEST, recorder, TOKEN, TOKENS } from './support.js';

const handler = httpHandler(recorder().receive, TOKENS);
const send = (url: string, options: HttpPeerOptions = {}) => httpPeer(url, { token: TOKEN, ...options }).send(REQUEST);

function redirecting(status: number, location: string): RequestListener {
  return (request, response) =>
    request.url === '/' ? response.writeHead(status, { location }).end() : handler(request, response);
}

describe('httpPeer', () => {
  it('a batch of 8 MiB and many small batches arrive unchanged under the default limits', async () => {
    const { receive, requests } = recorder();
    const peer = httpPeer(await serve(httpHandler(receive, TOKENS)), { token: TOKEN });
    const batches = [Buffer.alloc(2 ** 23, 'large'), ...Array.from({ length: 20_000 }, (_, n) => Buffer.from(`${n}`))];
    expect(await peer.send({ from: 'east', header: '"größe 😀"', batches })).toBe('"größe 😀"');
    expect(requests[0]?.batches).toHaveLength(batches.length);
    expect(requests[0]?.batches.every((batch, n) => batches[n]?.equals(batch))).toBe(true);
  });

  it('requests share a connection, and are retried on a new one if the server has just closed it', async () => {
    const sockets: Socket[] = [];
    const server = createServer(handler).on('connection', (socket) => sockets.push(socket));
    const peer = httpPeer(`http://127.0.0.1:${await listen(server)}`, { token: TOKEN });
    for (let n = 0; n < 3; n++) await peer.send(REQUEST);
    expect(sockets).toHaveLength(1);

    sockets[0]?.destroy();
    expect(await peer.send(REQUEST)).toBe('{}');
    expect(sockets).toHaveLength(2);
  });

  it('a request fails if a new connection breaks', async () => {
    await expect(send(await serve(({ socket }) => socket.destroy()))).rejects.toThrow('if it lasts, check');
  });

  it.each<[string, RequestListener]>([
    ['before the response', () => undefined],
    ['within the response', (_, response) => response.write('{')],
  ])('a request fails if the server is silent %s', async (_, listener) => {
    await expect(send(await serve(listener), { timeoutMs: 30 })).rejects.toThrow('has been silent for 30 ms');
  });

  it('a response beyond the limit fails before its end', async () => {
    const url = await serve((_, response) => response.write('x'.repeat(101)));
    await expect(send(url, { maxResponseBytes: 100 })).rejects.toThrow('raise `maxResponseBytes`');
  });

  it.each([
    [200, 'text/html', 'status 200 with an HTML page, which does not come from httpHandler: check that the URL'],
    [404, 'text/plain', 'check that the URL has the path of the handler'],
    [401, 'text/html', 'pass the request with its Authorization header'],
    [413, 'text/html', 'raise `client_max_body_size`'],
    [502, 'text/html', 'check that the peer runs'],
    [500, RESPONSE_TYPE, 'status 500: Bearer [secret]'],
  ])('the status %i with %s gets a remedy, and never shows the echoed token', async (status, type, message) => {
    const url = await serve(({ headers }, response) =>
      response.writeHead(status, { 'content-type': type }).end(headers.authorization),
    );
    const error = await send(url).catch((cause: unknown) => cause);
    expect(error).toEqual(expect.objectContaining({ message: expect.stringContaining(message) }));
    expect(String(error)).not.toContain(TOKEN);
    expect(error).not.toHaveProperty('cause');
  });

  it('only the redirects 307 and 308 are followed, and at most three', async () => {
    for (const status of [307, 308]) expect(await send(await serve(redirecting(status, '/moved')))).toBe('{}');
    await expect(send(await serve(redirecting(302, '/moved')))).rejects.toThrow('only 307 and 308');
    await expect(send(await serve(redirecting(307, '/')))).rejects.toThrow('more than 3 redirects');
  });

  it('the token follows a redirect only to an allowed host', async () => {
    let requests = 0;
    const other = await serve((request, response) => {
      requests++;
      handler(request, response);
    });
    const url = await serve(redirecting(307, other));
    await expect(send(url)).rejects.toThrow('it is not a host of this peer');
    expect(requests).toBe(0);
    expect(await send(url, { allowedHosts: [new URL(other).host] })).toBe('{}');
  });

  const PEM = '-----BEGIN CERTIFICATE-----';
  it.each<[string, string | undefined, unknown]>([
    ['token is missing', 'https://west.example', {}],
    ['token is missing', 'https://west.example', { token: undefined, cert: PEM, key: PEM }],
    ['token is empty', 'https://west.example', { token: '' }],
    ['token: a bearer token is', 'https://west.example', { token: `${TOKEN}\n` }],
    ['the type of the options is "string"', 'https://west.example', TOKEN],
    ['url is not an absolute URL', undefined, { token: TOKEN }],
    ['url contains a credential', `https://east:${TOKEN}@west.example`, { token: TOKEN }],
    ['http: would send the token to west.example in plain text', 'http://west.example', { token: TOKEN }],
    ['`ca` must be the content of a PEM file', 'https://west.example', { token: TOKEN, ca: 'ca.pem' }],
    ['must be given together', 'https://west.example', { cert: PEM }],
    ['must be a certificate and its key', 'https://west.example', { cert: PEM, key: PEM }],
    ['needs a URL with https:', 'http://localhost', { cert: PEM, key: PEM }],
    ['timeoutMs is 0', 'https://west.example', { token: TOKEN, timeoutMs: 0 }],
  ])('the start is refused with "%s", and without the token', (message, url, options) => {
    const start = () => httpPeer(url as string, options as HttpPeerOptions);
    expect(start).toThrow(message);
    expect(start).not.toThrow(TOKEN);
  });

  it('`allowPlainHttp` admits a URL with http: to another machine', () => {
    expect(httpPeer('http://west.example', { token: TOKEN, allowPlainHttp: true })).toHaveProperty('send');
  });
});
