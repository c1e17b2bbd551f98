/** The rule on `http:`. A mock replaces the global `fetch`, so no test opens a connection. */
import { createHttpCluster, createHttpPeerChannel, createHttpRemoteTopic, type HttpPeer } from 'isthmus/adapters/http';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { requestFor } from '../../../support/http.js';

const token = 'the-token-of-east';
const SOURCE = { segmentId: 0, createdAtMs: 1 };
const { signal } = new AbortController();

type Fetch = { readonly fetch?: typeof globalThis.fetch };

/** Returns a `fetch` that redirects its first request to `location` if that is given, and the URLs that got the token. */
function recordingFetch(location?: string) {
  const urls: string[] = [];
  const fetch: typeof globalThis.fetch = async (url, init) => {
    if (new Headers(init?.headers).get('authorization') === `Bearer ${token}`) urls.push(String(url));
    const isRedirected = location !== undefined && urls.length === 1;
    return new Response(null, isRedirected ? { status: 307, headers: { location } } : { status: 503 });
  };
  return { fetch, urls };
}

function mockGlobalFetch(location?: string): string[] {
  const { fetch, urls } = recordingFetch(location);
  const mock = vi.spyOn(globalThis, 'fetch').mockImplementation(fetch);
  onTestFinished(() => mock.mockRestore());
  return urls;
}

const exchange = (peer: HttpPeer, own: Fetch = {}) =>
  createHttpPeerChannel({ cluster: 'east', peers: { west: peer }, ...own }).exchange('west', [requestFor('t')], signal);

describe.each<[string, (peer: HttpPeer, own?: Fetch) => unknown]>([
  ['createHttpPeerChannel', exchange],
  [
    'createHttpRemoteTopic',
    (peer, own) => createHttpRemoteTopic({ cluster: 'west', topic: 't', peer, ...own }).watermark(SOURCE, 0),
  ],
  [
    'the channel of createHttpCluster',
    (peer, own) =>
      createHttpCluster({ name: 'west', ...peer, ...own })
        .channel?.('east')
        .exchange('west', [requestFor('t')], signal),
  ],
  [
    'a topic of createHttpCluster',
    (peer, own) => {
      const opened = createHttpCluster({ name: 'west', ...peer, ...own }).openTopic('t', {
        signal,
        onRecreated: () => undefined,
      });
      return Promise.resolve(opened).then((topic) => topic?.remote?.('east').watermark(SOURCE, 0));
    },
  ],
])('%s', (_, start) => {
  const url = 'http://west.example/isthmus';
  /** Rejects only if the client is refused. Always await it, because a request that starts after its test would miss the mock. */
  const request = async (peer: HttpPeer, own?: Fetch) => start(peer, own);

  it.each([
    'west.example',
    'west:8080',
    '192.0.2.7',
    '[2001:db8::1]',
    '127.0.0.1.example',
    'localhost.example',
    'mylocalhost',
  ])('http: to %s is refused at once, and the error names both remedies', async (host) => {
    const urls = mockGlobalFetch();
    const message = `peers.west.url: http: would send the token to ${host} in plain text; use https:, or set \`allowPlainHttp: true\``;
    await expect(request({ url: `http://${host}/`, token })).rejects.toThrow(
      expect.objectContaining({ code: 'invalidArgument', message: expect.stringContaining(message) }),
    );
    expect(urls).toEqual([]);
  });

  it('neither the global fetch nor the text "false" allows http: to another machine', async () => {
    mockGlobalFetch();
    await expect(request({ url, token }, { fetch: globalThis.fetch })).rejects.toThrow(/plain text/);
    await expect(request({ url, token, allowPlainHttp: 'false' as never })).rejects.toThrow(/plain text/);
  });

  it.each([
    'https://west.example/',
    'http://localhost:7002/',
    'http://LOCALHOST./',
    'http://west.localhost/',
    'http://127.8.0.1/',
    'http://127.1/',
    'http://0.0.0.0:7002/',
    'http://[0:0:0:0:0:0:0:1]/',
    'http://[::]:7002/',
    'http://[::ffff:127.0.0.1]/',
  ])('%s needs no declaration', async (safe) => {
    const urls = mockGlobalFetch();
    await request({ url: safe, token });
    expect(urls).toEqual([new URL(safe).href]);
  });

  it('allowPlainHttp allows http: to another machine', async () => {
    const urls = mockGlobalFetch();
    await request({ url, token, allowPlainHttp: true });
    expect(urls).toEqual([url]);
  });

  it("the application's own fetch allows http: to another machine", async () => {
    const ofGlobal = mockGlobalFetch();
    const { fetch, urls } = recordingFetch();
    await request({ url, token }, { fetch });
    expect([urls, ofGlobal]).toEqual([[url], []]);
  });
});

describe('a redirect from this machine to an allowed host', () => {
  const peer = { url: 'http://localhost/', token, allowedHosts: ['leader.example'] };

  it('a redirect to http: is not followed', async () => {
    const urls = mockGlobalFetch('http://leader.example/');
    const reason = expect.stringMatching(/leader\.example is not followed: http: would send the token/);
    expect([await exchange(peer), urls]).toEqual([{ type: 'failed', reason }, [peer.url]]);
  });

  it.each([
    ['https://leader.example/', false],
    ['http://leader.example/', true],
  ])('a redirect to %s is followed if allowPlainHttp is %s', async (location, allowPlainHttp) => {
    const urls = mockGlobalFetch(location);
    await exchange({ ...peer, allowPlainHttp });
    expect(urls).toEqual([peer.url, location]);
  });
});
