import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import express, { type RequestHandler } from 'express';
import fastify from 'fastify';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type HttpHandlerOptions, httpHandler, httpPeer } from '../../../src/replication/http/index.js';
import { REQUEST_TYPE } from '../../../src/replication/http/wire.js';
import { createReceiver } from '../../../src/replication/index.js';
import { serve } from '../../support/http.js';
import { MemoryStore } from '../cluster/memory-store.js';
import { REQUEST, recorder, TOKEN, TOKENS } from './support.js';

const HEADERS = { authorization: `Bearer ${TOKEN}`, 'content-type': REQUEST_TYPE };
const LARGE = { ...REQUEST, batches: [new Uint8Array(2 ** 21)] };
const send = (url: string, token = TOKEN, request = REQUEST) => httpPeer(url, { token }).send(request);

/** Returns the status of the response to a request whose body never ends. */
async function statusBeforeEnd(url: string, headers: OutgoingHttpHeaders, start: string, method = 'POST') {
  const request = httpRequest(url, { method, headers });
  request.write(start);
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  response.destroy();
  return response.statusCode;
}

describe('httpHandler', () => {
  it('each token of a cluster is accepted, and only for that cluster', async () => {
    const { receive, requests } = recorder();
    const url = await serve(httpHandler(receive, { tokens: { east: ['old', 'new'], north: 'other' } }));
    for (const token of ['old', 'new']) expect(await send(url, token)).toBe('{}');
    await expect(send(url, 'unknown')).rejects.toThrow(/status 401: .* `tokens` or `certificates`/);
    await expect(send(url, 'other')).rejects.toThrow('status 403: the credential of "north" may not send as "east"');
    expect(requests).toEqual([REQUEST, REQUEST]);
  });

  it.each<[number, string, OutgoingHttpHeaders, string, string?]>([
    [401, 'has no token', { 'content-type': REQUEST_TYPE }, 'x'],
    [405, 'has another method', HEADERS, 'x', 'PUT'],
    [415, 'has another type', { ...HEADERS, 'content-type': 'application/json' }, 'x'],
    [413, 'declares too many bytes', { ...HEADERS, 'content-length': 101 }, 'x'],
    [413, 'has too many bytes in chunks', HEADERS, 'x'.repeat(101)],
  ])('the status %i comes before the end of a request that %s', async (status, _, headers, start, method) => {
    const url = await serve(httpHandler(recorder().receive, { ...TOKENS, maxBodyBytes: 100 }));
    expect(await statusBeforeEnd(url, headers, start, method)).toBe(status);
  });

  it('a sender that is still uploading gets the refusal, and its next request succeeds', async () => {
    const url = await serve(httpHandler(recorder().receive, { ...TOKENS, maxBodyBytes: 100 }));
    const peer = httpPeer(url, { token: TOKEN });
    const huge = { ...REQUEST, batches: [new Uint8Array(2 ** 24)] };
    await expect(peer.send(huge)).rejects.toThrow('more than 100 bytes: raise `maxBodyBytes`');
    expect(await peer.send(REQUEST)).toBe('{}');
  });

  it('a request whose connection breaks does not reach receive', async () => {
    const { receive, requests } = recorder();
    const handler = httpHandler(receive, TOKENS);
    const closed = Promise.withResolvers<void>();
    const url = await serve((incoming, response) => {
      handler(incoming, response);
      incoming.on('close', closed.resolve);
      if (incoming.url === '/broken') broken.destroy();
    });
    const broken = httpRequest(`${url}/broken`, { method: 'POST', headers: HEADERS }).on('error', () => undefined);
    broken.write('x');
    await closed.promise;
    expect(await send(url)).toBe('{}');
    expect(requests).toEqual([REQUEST]);
  });

  it('the sender learns why receive has rejected', async () => {
    const receive = createReceiver(new MemoryStore<Uint8Array>(), { cluster: 'west', now: Date.now });
    const request = { ...REQUEST, header: JSON.stringify({ version: 1, to: 'north', jobs: [] }) };
    await expect(send(await serve(httpHandler(receive, TOKENS)), TOKEN, request)).rejects.toThrow(
      'status 400: the request is for the cluster "north", and has reached "west"',
    );
  });

  it.each<[string, unknown]>([
    ['tokens.east is missing', { tokens: { east: undefined } }],
    ['tokens.east is empty', { tokens: { east: '' } }],
    ['tokens.east is missing', { tokens: { east: [] } }],
    ['tokens.east is missing', { tokens: { east: [TOKEN, undefined] } }],
    ['tokens.east: a bearer token is', { tokens: { east: `${TOKEN}\n` } }],
    ['east and north share a token', { tokens: { east: TOKEN, north: TOKEN } }],
    ['the type of tokens is "string"', { tokens: TOKEN }],
    ['the type of the options is "string"', TOKEN],
    ['needs `tokens` or `certificates`', {}],
    ['certificates.east must be the DNS name', { certificates: { east: '.example.com' } }],
    ['another name than that of "east"', { certificates: { east: 'a.example', north: 'A.example' } }],
    ['a name in hubs is "hub"', { ...TOKENS, hubs: { hub: ['north'] } }],
    ['hubs.east is "north": must be an array', { ...TOKENS, hubs: { east: 'north' } }],
    ['forwardTo.north.send is undefined', { ...TOKENS, forwardTo: { north: 'https://north.example' } }],
    ['maxBodyBytes is 0', { ...TOKENS, maxBodyBytes: 0 }],
  ])('the start is refused with "%s", and without the token', (message, options) => {
    const start = () => httpHandler(recorder().receive, options as HttpHandlerOptions);
    expect(start).toThrow(message);
    expect(start).not.toThrow(TOKEN);
  });
});

describe('httpHandler in a framework', () => {
  const handler = httpHandler(recorder().receive, TOKENS);
  const inExpress = async (...parsers: RequestHandler[]) =>
    `${await serve(express().use(parsers).post('/isthmus', handler))}/isthmus`;

  it('the usual parsers of Express leave the request to the handler', async () => {
    const url = await inExpress(express.json(), express.raw(), express.text(), express.urlencoded());
    expect(await send(url, TOKEN, LARGE)).toBe('{}');
  });

  it('the handler takes the bytes from a raw parser of Express, and the error names the limit of that parser', async () => {
    const url = await inExpress(express.raw({ type: '*/*' }));
    expect(await send(url)).toBe('{}');
    await expect(send(url, TOKEN, LARGE)).rejects.toThrow(
      /status 413.*let the proxy or body parser accept 2097185 bytes/,
    );
  });

  it('a request that another parser has consumed fails at once, also with an empty body', async () => {
    const url = await inExpress(express.text({ type: '*/*' }));
    await expect(send(url)).rejects.toThrow('a body parser has read the request before the handler');
    expect((await fetch(url, { method: 'POST', headers: HEADERS, body: '' })).status).toBe(400);
  });

  it.each([true, false])('Fastify needs a parser for the type (it has one: %s)', async (hasParser) => {
    const app = fastify({ forceCloseConnections: true });
    onTestFinished(() => app.close());
    if (hasParser) app.addContentTypeParser('application/vnd.isthmus.request', (_request, _body, done) => done(null));
    app.post('/isthmus', (request, reply) => handler(request.raw, reply.hijack().raw));
    const sent = send(`${await app.listen({ host: '127.0.0.1', port: 0 })}/isthmus`, TOKEN, LARGE);
    if (hasParser) expect(await sent).toBe('{}');
    else await expect(sent).rejects.toThrow('in Fastify, use `addContentTypeParser`');
  });
});
