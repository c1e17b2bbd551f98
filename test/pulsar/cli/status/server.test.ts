/** The status server: its answers, the accepted host names, and how it closes. */
import { createHash } from 'node:crypto';
import { request } from 'node:http';
import { connect } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import {
  type StatusServer,
  type StatusServerOptions,
  startStatusServer,
  statusDocument,
} from '../../../../src/pulsar/cli/status/index.js';
import { convergedTopic, statusView } from './view.js';

const servers: StatusServer[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) await server.close();
});

const document = statusDocument(statusView([convergedTopic('t')]));

async function started(options: Partial<StatusServerOptions> = {}): Promise<StatusServer> {
  const server = await startStatusServer({
    port: 0,
    status: () => document,
    isReady: () => true,
    metrics: () => 'up 1\n',
    ...options,
  });
  servers.push(server);
  return server;
}

/** Sends a request with this Host header, as a browser does after DNS rebinding. `fetch` cannot set the header. */
function statusFor(url: string, host: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    request(url, { headers: { host } }, (response) => {
      response.resume();
      resolve(response.statusCode);
    })
      .on('error', reject)
      .end();
  });
}

describe('the status server', () => {
  it.each<[string, string, RegExp]>([
    ['', 'text/html; charset=utf-8', /^<!doctype html>/],
    ['status.json', 'application/json', /"topics":\[\{"topic":"t"/],
    ['status.json?again', 'application/json', /^\{/],
    ['metrics', 'text/plain; version=0.0.4; charset=utf-8', /^up 1\n$/],
    ['healthz', 'text/plain; charset=utf-8', /^ok\n$/],
    ['readyz', 'text/plain; charset=utf-8', /^ready\n$/],
  ])('the status server answers GET and HEAD of /%s', async (path, type, body) => {
    const { url } = await started();
    const got = await fetch(url + path);
    expect([got.status, got.headers.get('content-type'), got.headers.get('cache-control')]).toEqual([
      200,
      type,
      'no-store',
    ]);
    const text = await got.text();
    expect(text).toMatch(body);
    const head = await fetch(url + path, { method: 'HEAD' });
    expect(head.headers.get('content-length')).toBe(String(Buffer.byteLength(text)));
    expect(await head.text()).toBe('');
  });

  it('the status server refuses unknown paths and the method POST, and still answers /healthz if the status throws an error', async () => {
    const { url } = await started({
      status: () => {
        throw new Error('no clusters');
      },
    });
    const post = await fetch(url, { method: 'POST', body: 'x' });
    expect([post.status, post.headers.get('allow')]).toEqual([405, 'GET, HEAD']);
    expect((await fetch(`${url}../etc/passwd`)).status).toBe(404);
    const broken = await fetch(`${url}status.json`);
    expect([broken.status, await broken.text()]).toEqual([500, 'the status is not available: no clusters\n']);
    expect((await fetch(`${url}healthz`)).status).toBe(200);
  });

  it('while fewer than two clusters can be used, /readyz answers 503 and /healthz 200', async () => {
    const { url } = await started({ isReady: () => false });
    expect((await fetch(`${url}readyz`)).status).toBe(503);
    expect((await fetch(`${url}healthz`)).status).toBe(200);
  });

  it('the security policy of the status page allows only its own script and style', async () => {
    const { url } = await started();
    const page = await fetch(url);
    const policy = page.headers.get('content-security-policy') ?? '';
    const html = await page.text();
    for (const [element, directive] of [
      ['script', 'script-src'],
      ['style', 'style-src'],
    ] as const) {
      const parts = [...html.matchAll(new RegExp(`<${element}>([\\s\\S]*?)</${element}>`, 'g'))];
      expect(parts).toHaveLength(1);
      const hash = createHash('sha256')
        .update(parts[0]?.[1] ?? '')
        .digest('base64');
      expect(policy).toContain(`${directive} 'sha256-${hash}';`);
    }
    expect(policy).toContain("default-src 'none'");
    expect(policy).not.toMatch(/unsafe|\*/);
    // The namespace of SVG looks like a URL, but is never loaded.
    expect(html.replace("'http://www.w3.org/2000/svg'", '')).not.toMatch(/ (style|on[a-z]+)="|innerHTML|https?:/);
  });

  it.each<[string, number]>([
    ['localhost:80', 200],
    ['LOCALHOST', 200],
    ['127.0.0.1:9000', 200],
    ['[::1]:80', 200],
    ['status.example.org', 200],
    ['evil.example.org', 421],
    ['127.0.0.1.evil.example.org', 421],
    ['localhost.evil.example.org:80', 421],
    ['[evil]', 421],
    [':80', 421],
  ])('for a request to host "%s", the status server answers %d', async (host, expected) => {
    const { url } = await started({ names: ['Status.example.org'] });
    expect(await statusFor(`${url}status.json`, host)).toBe(expected);
  });

  it('the status server does not start if its port is in use, and says what to do', async () => {
    const { url } = await started();
    const second = startStatusServer({
      port: Number(new URL(url).port),
      status: () => document,
      isReady: () => true,
      metrics: () => '',
    });
    await expect(second).rejects.toThrow(/cannot start the status page: .*EADDRINUSE/);
    await expect(second).rejects.toThrow(/already runs here, it applies changes .* set http\.port/);
  });

  it('when the status server closes, it also ends a connection with an incomplete request', async () => {
    const server = await started();
    await (await fetch(`${server.url}healthz`)).text();
    const half = connect(Number(new URL(server.url).port), '127.0.0.1');
    half.on('error', () => undefined);
    await new Promise((resolve) => half.write('GET / HTTP/1.1\r\n', resolve));
    const ended = new Promise((resolve) => half.resume().once('close', resolve));
    await server.close();
    await ended;
    await expect(fetch(server.url)).rejects.toThrow();
  });
});
