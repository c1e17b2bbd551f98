import { Agent, type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import { describe, expect, it } from 'vitest';
import { createHttpExchangeHandler, nodeListener } from '../../../../src/supervisor/adapters/http/index.js';
import { recordingHandler, serve } from '../../../support/http.js';

const echo = async (received: Request): Promise<Response> =>
  Response.json({
    method: received.method,
    url: received.url,
    headers: [...received.headers],
    body: received.body === null ? null : await received.text(),
  });

/** Sends bytes over a socket, and returns all bytes until the server closes it. */
function raw(url: string, text: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(Number(new URL(url).port), '127.0.0.1', () => socket.write(text));
    let answer = '';
    socket.on('data', (chunk) => {
      answer += chunk;
    });
    socket.on('close', () => resolve(answer));
    socket.on('error', reject);
  });
}

const textOf = async (message: IncomingMessage): Promise<string> => {
  let text = '';
  for await (const chunk of message) text += chunk;
  return text;
};

describe('nodeListener', () => {
  it('nodeListener passes the method, URL, headers and body of an HTTP request to the handler', async () => {
    const url = await serve(nodeListener(echo));
    const response = await fetch(`${url}/x?y=1`, { method: 'POST', headers: { 'x-one': 'ü' }, body: 'größe' });
    const received = (await response.json()) as { readonly headers: [string, string][] };
    expect(received).toMatchObject({ method: 'POST', url: `${url}/x?y=1`, body: 'größe' });
    expect(Object.fromEntries(received.headers)).toMatchObject({ 'x-one': 'ü', 'content-length': '7' });
    expect(await (await fetch(url)).json()).toMatchObject({ method: 'GET', body: null });
  });

  it("nodeListener sends the status and headers of the handler's response to the client, including repeated headers", async () => {
    const headers = new Headers([
      ['set-cookie', 'a=1'],
      ['set-cookie', 'b=2'],
      ['x-one', '1'],
    ]);
    const url = await serve(nodeListener(async () => new Response('body', { status: 418, headers })));
    const response = await fetch(url);
    expect([response.status, response.headers.get('x-one'), response.headers.getSetCookie()]).toEqual([
      418,
      '1',
      ['a=1', 'b=2'],
    ]);
    expect(await response.text()).toBe('body');
    expect(await (await fetch(url, { method: 'HEAD' })).text()).toBe('');
  });

  it('if the handler rejects, the client gets status 500 and no body', async () => {
    const url = await serve(nodeListener(() => Promise.reject(new Error('secret'))));
    const response = await fetch(url, { method: 'POST', body: 'x' });
    expect([response.status, await response.text()]).toEqual([500, '']);
  });

  it('unusual request lines and hosts reach the handler with a valid URL, and TRACE is answered with 405', async () => {
    const url = await serve(nodeListener(echo));
    const send = (line: string, host: string) =>
      raw(url, `${line} HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n\r\n`);
    expect(await send('GET /a', 'a b')).toContain('"url":"http://localhost/"');
    expect(await send('GET //', 'x')).toContain('HTTP/1.1 200');
    expect(await send('OPTIONS *', 'x')).toContain('HTTP/1.1 200');
    expect(await send('TRACE /', 'x')).toContain('HTTP/1.1 405');
  });

  it.each<[string, number]>([
    ['before any byte of the body has arrived', 0],
    ['after some bytes of the body have arrived', 60],
  ])('a connection can be used again if the handler answers without reading the body, %s', async (_, delayMs) => {
    const url = await serve(
      nodeListener(async () => {
        if (delayMs > 0) await new Promise((resolve) => setTimeout(resolve, delayMs));
        return new Response('no', { status: 401 });
      }),
    );
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const ports = new Set<number | undefined>();
    for (let i = 0; i < 3; i++) {
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        const call = request(url, { method: 'POST', agent }, resolve).on('error', reject);
        call.on('socket', (socket) => {
          if (socket.localPort === undefined) socket.on('connect', () => ports.add(socket.localPort));
          else ports.add(socket.localPort);
        });
        call.end('x'.repeat(3_000_000));
      });
      expect([answer.statusCode, await textOf(answer)]).toEqual([401, 'no']);
    }
    expect(ports.size).toBe(1);
    agent.destroy();
  });

  it('a request whose Content-Length exceeds the limit is answered with 413 before its body arrives', async () => {
    const credentials = { a: 'token' };
    const url = await serve(
      nodeListener(createHttpExchangeHandler({ cluster: 'b', handler: recordingHandler(), credentials })),
    );
    const headers = { authorization: 'Bearer token', 'content-type': 'application/json', 'content-length': '99999999' };
    const call = request(url, { method: 'POST', headers });
    const answer = await new Promise<IncomingMessage>((resolve) => {
      call.on('response', resolve).on('error', () => undefined);
      call.flushHeaders();
    });
    expect(answer.statusCode).toBe(413);
    call.destroy();
  });

  it('a connection can be used again after a half-read body was answered with 413', async () => {
    const credentials = { a: 'token' };
    const options = { cluster: 'b', handler: recordingHandler(), credentials, maxRequestBytes: 1000 };
    const url = await serve(nodeListener(createHttpExchangeHandler(options)));
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const headers = { authorization: 'Bearer token', 'content-type': 'application/json' };
    for (let i = 0; i < 3; i++) {
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        const call = request(url, { method: 'POST', agent, headers }, resolve).on('error', reject);
        for (let piece = 0; piece < 30; piece++) call.write('x'.repeat(100_000));
        call.end();
      });
      expect(answer.statusCode).toBe(413);
      await textOf(answer);
    }
    agent.destroy();
  });

  it('the socket is read only as fast as the handler reads the body', async () => {
    const taken: (number | undefined)[] = [];
    const url = await serve((req, res) =>
      nodeListener(async (received) => {
        const reader = received.body?.getReader();
        const first = (await reader?.read())?.value?.byteLength ?? 0;
        await new Promise((resolve) => setTimeout(resolve, 100));
        taken.push(req.socket.bytesRead);
        let length = first;
        for (let read = await reader?.read(); read?.value; read = await reader?.read()) length += read.value.byteLength;
        return Response.json(length);
      })(req, res),
    );
    const response = await fetch(url, { method: 'POST', body: 'x'.repeat(30_000_000) });
    expect(await response.json()).toBe(30_000_000);
    expect(taken[0]).toBeLessThan(1_000_000);
  });

  it("a disconnected client aborts the request's signal, and reading its body fails", async () => {
    const outcome = new Promise<{ reason: unknown; body: unknown }>((resolve) => {
      void serve(
        nodeListener(async (received) => {
          const aborted = new Promise((settle) => received.signal.addEventListener('abort', settle));
          const body = await received.text().catch((error: unknown) => error);
          await aborted;
          resolve({ reason: received.signal.aborted, body });
          return new Response();
        }),
      ).then((url) => {
        const call = request(url, { method: 'POST', headers: { 'content-length': '100' } });
        call.on('error', () => undefined);
        call.write('x');
        setTimeout(() => call.destroy(), 60);
      });
    });
    expect(await outcome).toEqual({ reason: true, body: expect.any(Error) });
  });
});
