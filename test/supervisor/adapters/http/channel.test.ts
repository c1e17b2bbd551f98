import { getEventListeners } from 'node:events';
import type { RequestListener } from 'node:http';
import { describe, expect, it } from 'vitest';
import {
  createHttpExchangeHandler,
  type HttpPeer,
  nodeListener,
} from '../../../../src/supervisor/adapters/http/index.js';
import {
  createHttpPeerChannel,
  type HttpPeerChannelOptions,
} from '../../../../src/supervisor/adapters/http/peer-channel.js';
import type { ExchangeReply } from '../../../../src/supervisor/ports/index.js';
import { type RecordingHandler, recordingHandler, requestFor, serve, stateOf } from '../../../support/http.js';

const TOKEN = 'token-of-a.0123456789';
const never = new AbortController().signal;

type ChannelOptions = Partial<HttpPeerChannelOptions> & Partial<Pick<HttpPeer, 'allowedHosts'>>;

function channelTo(url: string, { allowedHosts, ...options }: ChannelOptions = {}) {
  const peer = { url, token: TOKEN, ...(allowedHosts && { allowedHosts }) };
  return createHttpPeerChannel({ cluster: 'a', peers: { b: peer }, ...options });
}

function call(url: string, options: ChannelOptions = {}, topics: readonly string[] = ['t']): Promise<ExchangeReply> {
  return channelTo(url, options).exchange(
    'b',
    topics.map((topic) => requestFor(topic)),
    never,
  );
}

function peer(handler: RecordingHandler, leaderUrl?: (topic: string) => string | undefined): Promise<string> {
  const options = { cluster: 'b', handler, credentials: { a: TOKEN }, ...(leaderUrl && { leaderUrl }) };
  return serve(nodeListener(createHttpExchangeHandler(options)));
}

/** Starts a server that gives every call the same answer. */
function answering(status: number, body: unknown = '', headers: Record<string, string> = {}): Promise<string> {
  return serve((req, res) => {
    req.resume();
    res.writeHead(status, headers).end(typeof body === 'string' ? body : JSON.stringify(body));
  });
}

/** Returns a `fetch` function with scripted answers, and the list of calls that it has received. */
function scripted(answer: (url: string, init: RequestInit) => Response | Promise<Response>) {
  const asked: { url: string; init: RequestInit }[] = [];
  const fetch = async (input: unknown, init: RequestInit = {}) => {
    asked.push({ url: String(input), init });
    return answer(String(input), init);
  };
  return { fetch: fetch as typeof globalThis.fetch, asked };
}

const redirectTo = (location: string, status = 307) => new Response(null, { status, headers: { location } });

describe('HTTP peer channel', () => {
  it('one HTTP request exchanges the layouts of several topics with a peer, and returns one result per topic; see C17 (several topics)', async () => {
    const error = { code: 'foldLimit', message: 'does not fit' } as const;
    const handler = recordingHandler({ u: { state: stateOf('b', { epoch: 7 }), error } });
    expect(await call(await peer(handler), {}, ['t', 'u', 'v'])).toEqual({
      type: 'answered',
      results: [
        { topic: 't', state: stateOf('b') },
        { topic: 'u', state: stateOf('b', { epoch: 7 }), error },
        { topic: 'v', state: stateOf('b') },
      ],
    });
    expect(handler.calls).toEqual([{ from: 'a', requests: ['t', 'u', 'v'].map((topic) => requestFor(topic)) }]);
  });

  it.each(['unknownTopic', 'notMember', 'invalidState', 'notLeader', 'wrongTerm', 'foldLimit', 'failed'] as const)(
    'if a peer answers with the error %s, the result for a topic is the same whether the call was about one topic or two',
    async (code) => {
      const result = { topic: 't', state: stateOf('b'), error: { code, message: 'no' } };
      const url = await peer(recordingHandler({ t: result }));
      expect(await call(url)).toEqual({ type: 'answered', results: [result] });
      const both = await call(url, {}, ['t', 'u']);
      expect(both).toEqual({ type: 'answered', results: [result, { topic: 'u', state: stateOf('b') }] });
    },
  );

  it('a layout exchange with no topics sends no HTTP request, and one with an unknown peer fails', async () => {
    const { fetch, asked } = scripted(() => new Response());
    const channel = channelTo('http://b.example/', { fetch });
    expect(await channel.exchange('b', [], never)).toEqual({ type: 'answered', results: [] });
    for (const name of ['c', 'constructor', '__proto__']) {
      expect(await channel.exchange(name, [requestFor('t')], never)).toMatchObject({ type: 'failed' });
    }
    expect(asked).toEqual([]);
  });
});

describe('HTTP peer channel: C19 (peer without an exchange)', () => {
  const error = (code: unknown) => ({ error: { code, message: 'x' } });

  it.each<[string, unknown]>([
    ['an empty body', ''],
    ['an HTML page', '<html>not found</html>'],
    ['another server’s JSON', { error: { code: 'NOT_FOUND', message: 'no such path' } }],
    ['the error code `toString`', error('toString')],
    ['an error that is text', { error: 'unknownTopic' }],
    ['JSON null', null],
    ['a body longer than the limit', 'x'.repeat(5000)],
  ])('a 404 answer with %s means that the peer does not support the exchange of layouts', async (_, body) => {
    const reply = await call(await answering(404, body), { maxResponseBytes: 4000 });
    expect(reply).toMatchObject({ type: 'unsupported' });
  });

  it('a 404 `unknownTopic` from a peer is a per-topic error for a single-topic request, but fails a multi-topic request as a whole', async () => {
    const url = await answering(404, error('unknownTopic'));
    const result = { topic: 't', ...error('unknownTopic') };
    expect(await call(url)).toEqual({ type: 'answered', results: [result] });
    expect(await call(url, {}, ['t', 'u'])).toEqual({ type: 'failed', reason: 'answer 404 unknownTopic: x' });
  });

  it.each([401, 403, 405, 500, 502])(
    'an answer with status %i is a failure, whether isthmus or another server sent it',
    async (status) => {
      expect(await call(await answering(status, 'x'))).toEqual({ type: 'failed', reason: `answer ${status}` });
      const ours = await call(await answering(status, error('unauthorized')));
      expect(ours).toEqual({ type: 'failed', reason: `answer ${status} unauthorized: x` });
    },
  );
});

describe('HTTP peer channel: C21 (invalid answers)', () => {
  it.each<[string, unknown, RegExp]>([
    ['is an HTML page', '<html>', /body is not JSON/],
    ['is empty', '', /body is not JSON/],
    ['is a list', [], /results is undefined/],
    ['is nested without end', `${'['.repeat(100_000)}${']'.repeat(100_000)}`, /nested/],
    ['has no results', { cluster: 'b' }, /results is undefined/],
    ['has too few results', { results: [] }, /0 members for 1 topics/],
    ['has another topic’s result', { results: [{ topic: 'u', state: stateOf('b') }] }, /in another order/],
    ['has a result that is no object', { results: [7] }, /results\[0\] is 7/],
    ['comes from another cluster', { cluster: 'c', results: [{ topic: 't', state: stateOf('c') }] }, /cluster "c"/],
  ])('if the answer of the peer %s, the whole call fails', async (_, body, reason) => {
    const reply = await call(await answering(200, body));
    expect(reply).toEqual({ type: 'failed', reason: expect.stringMatching(reason) });
  });

  it.each<[string, object, RegExp]>([
    [
      'a broken state',
      { state: { ...stateOf('b'), epoch: 2 ** 53 } },
      /results\[0\]\.state\.epoch is 9007199254740992/,
    ],
    ['no state and no error', {}, /results\[0\]/],
    ['another cluster’s state', { state: stateOf('c') }, /the state is that of cluster "c"/],
    ['an unknown error', { error: { code: 'x', message: '' } }, /results\[0\]\.error\.code/],
  ])('if the result of one topic has %s, only this topic fails', async (_, members, message) => {
    const results = [
      { topic: 't', ...members },
      { topic: 'u', state: stateOf('b') },
    ];
    expect(await call(await answering(200, { results }), {}, ['t', 'u'])).toEqual({
      type: 'answered',
      results: [
        { topic: 't', error: { code: 'failed', message: expect.stringMatching(message) } },
        { topic: 'u', state: stateOf('b') },
      ],
    });
  });

  it("if a peer's response exceeds the size limit, the request fails and the rest of the response is not read", async () => {
    const declared = await answering(200, 'x'.repeat(5000));
    let closed: () => void;
    const cut = new Promise<void>((resolve) => {
      closed = resolve;
    });
    const streamed = await serve((_, res) => {
      res.writeHead(200);
      const timer = setInterval(() => res.write('x'.repeat(1000)), 1);
      res.on('close', () => {
        clearInterval(timer);
        closed();
      });
    });
    for (const url of [declared, streamed]) {
      const reply = await call(url, { maxResponseBytes: 4000 });
      expect(reply).toEqual({ type: 'failed', reason: 'the answer is longer than 4000 bytes' });
    }
    await cut;
  });
});

describe('HTTP peer channel: B75 (redirects)', () => {
  it("a peer's redirect to a configured host is followed with the same HTTP method, body and token", async () => {
    const leading = recordingHandler();
    const leader = await peer(leading);
    const following = recordingHandler({ t: { error: { code: 'notLeader', message: 'over there' } } });
    const follower = await peer(following, () => `${leader}/elsewhere`);
    const reply = await call(follower, { allowedHosts: [new URL(leader).host] });
    expect(reply).toEqual({ type: 'answered', results: [{ topic: 't', state: stateOf('b') }] });
    expect(leading.calls).toEqual([{ from: 'a', requests: [requestFor('t')] }]);
  });

  it("a peer's redirect to a host or port that is not configured is not followed", async () => {
    let reached = 0;
    const other = await serve((_, res) => {
      reached++;
      res.end();
    });
    const reply = await call(await answering(307, '', { location: other }), {
      allowedHosts: ['127.0.0.1', 'x.example'],
    });
    expect(reply).toEqual({
      type: 'failed',
      reason: expect.stringContaining(`${new URL(other).host} is not followed`),
    });
    expect(reached).toBe(0);
  });

  it.each<[string, string, number, RegExp]>([
    ['status 303', 'http://b.example/x', 303, /303 is not followed/],
    ['status 302 to an internal address', 'http://169.254.169.254/', 302, /302 is not followed/],
    ['status 307 to an internal address', 'http://169.254.169.254/', 307, /169\.254\.169\.254 is not followed/],
    ['another scheme', 'ftp://b.example/', 307, /to ftp: is not followed/],
    ['a URL with a credential', 'http://u:p@b.example/', 307, /credential/],
    ['an invalid URL', 'http://[', 308, /invalid location/],
    ['a host whose name starts like an allowed one', 'http://b.example.evil.example/', 307, /not followed/],
    ['a URL whose user part looks like an allowed host', 'http://b.example@evil.example/', 307, /credential/],
  ])('a redirect is not followed: %s', async (_, location, status, reason) => {
    const { fetch, asked } = scripted(() => redirectTo(location, status));
    const reply = await call('http://b.example/', { fetch });
    expect(reply).toEqual({ type: 'failed', reason: expect.stringMatching(reason) });
    expect(asked).toHaveLength(1);
  });

  it('a request to a peer fails if it is redirected without a Location header', async () => {
    expect(await call(await answering(308))).toEqual({ type: 'failed', reason: 'redirect 308 without a location' });
  });

  it('a redirect from https to http is never followed, and one from http to https only to a configured host', async () => {
    const down = scripted(() => redirectTo('http://b.example/'));
    const reply = await call('https://b.example/', { fetch: down.fetch });
    expect(reply).toEqual({ type: 'failed', reason: expect.stringContaining('from https: to http: is not followed') });
    expect(down.asked).toHaveLength(1);

    const results = [{ topic: 't', state: stateOf('b') }];
    const up = scripted((url) =>
      url.startsWith('https') ? Response.json({ results }) : redirectTo('https://b.example/'),
    );
    expect(await call('http://b.example/', { fetch: up.fetch })).toEqual({ type: 'answered', results });
  });

  it('two redirects in a row cannot lead from https to http', async () => {
    const { fetch, asked } = scripted((url) =>
      redirectTo(url === 'http://b.example/' ? 'https://b.example/' : 'http://b.example/2'),
    );
    expect(await call('http://b.example/', { fetch })).toMatchObject({ type: 'failed' });
    expect(asked.map(({ url }) => url)).toEqual(['http://b.example/', 'https://b.example/']);
  });

  it('a redirect may have a relative location or spell a configured host differently, and all headers are sent again', async () => {
    const results = [{ topic: 't', state: stateOf('b') }];
    const { fetch, asked } = scripted((url) => {
      if (url === 'http://b.example/x/exchange') return redirectTo('../leader', 308);
      return url === 'http://b.example/leader' ? redirectTo('http://B2.example:80/') : Response.json({ results });
    });
    const reply = await call('http://b.example/x/exchange', { fetch, allowedHosts: ['B2.EXAMPLE:80'] });
    expect(reply).toEqual({ type: 'answered', results });
    expect(asked.map(({ url }) => url)).toEqual([
      'http://b.example/x/exchange',
      'http://b.example/leader',
      'http://b2.example/',
    ]);
    const [first, ...later] = asked.map(({ init: { method, headers, body, redirect } }) => ({
      method,
      headers,
      body,
      redirect,
    }));
    expect(first).toMatchObject({ method: 'POST', headers: { authorization: `Bearer ${TOKEN}` }, redirect: 'manual' });
    expect(later).toEqual([first, first]);
  });

  it('if a peer redirects in a loop, the call fails after the allowed number of redirects', async () => {
    let hops = 0;
    const url = await serve((req, res) => {
      hops++;
      req.resume();
      res.writeHead(307, { location: `/${hops}` }).end();
    });
    const reply = await call(url);
    expect(reply).toEqual({ type: 'failed', reason: 'more than 3 redirects' });
    expect(hops).toBe(4);
  });
});

describe('HTTP peer channel: time limits', () => {
  const silent: RequestListener = () => undefined;
  const halting: RequestListener = (_, res) => {
    res.writeHead(200).write('{"results":[');
  };

  it.each<[string, RequestListener]>([
    ['never answers', silent],
    ['stops in the middle of its answer', halting],
  ])('a call to a peer that %s fails after the time limit', async (_, listener) => {
    const reply = await call(await serve(listener), { timeoutMs: 60 });
    expect(reply).toEqual({ type: 'failed', reason: 'no answer within 60 ms' });
  });

  it.each<[string, RequestListener]>([
    ['never answers', silent],
    ['stops in the middle of its answer', halting],
  ])(
    "when the caller aborts a call to a peer that %s, the call rejects with the reason of the caller's signal",
    async (_, listener) => {
      const url = await serve(listener);
      const caller = new AbortController();
      const reply = channelTo(url).exchange('b', [requestFor('t')], caller.signal);
      setTimeout(() => caller.abort(new Error('leader lost')), 60);
      await expect(reply).rejects.toThrow('leader lost');
    },
  );

  it("a request to a peer leaves no listener on the caller's abort signal", async () => {
    const caller = new AbortController();
    const channel = channelTo(await peer(recordingHandler()));
    await channel.exchange('b', [requestFor('t')], caller.signal);
    await channel.exchange('b', [requestFor('u')], caller.signal);
    expect(getEventListeners(caller.signal, 'abort')).toEqual([]);
  });

  it('a request to a peer rejects without being sent if its signal is already aborted', async () => {
    const { fetch, asked } = scripted(() => new Response());
    const reply = channelTo('http://b.example/', { fetch }).exchange('b', [requestFor('t')], AbortSignal.abort());
    await expect(reply).rejects.toThrow(expect.objectContaining({ name: 'AbortError' }));
    expect(asked).toEqual([]);
  });

  it('the time limit of a call to a peer includes all redirects', async () => {
    const url = await serve((req, res) => {
      req.resume();
      setTimeout(() => res.writeHead(307, { location: '/' }).end(), 40);
    });
    const reply = await call(url, { timeoutMs: 100 });
    expect(reply).toEqual({ type: 'failed', reason: 'no answer within 100 ms' });
  });

  it('if the peer is unreachable or cuts the connection, the call fails with the network error', async () => {
    const cutting = await serve((req) => req.socket.destroy());
    expect(await call(cutting)).toEqual({ type: 'failed', reason: expect.stringMatching(/fetch failed: ./) });
    const nowhere = await call('http://127.0.0.1:1/');
    expect(nowhere).toEqual({
      type: 'failed',
      reason: expect.stringMatching(/fetch failed: .*(ECONNREFUSED|bad port)/),
    });
  });
});

describe('HTTP peer channel: tokens in messages', () => {
  const echo = `you sent Bearer ${TOKEN}!`;

  it.each<[string, number, unknown]>([
    ['a refusal of the call', 403, { error: { code: 'forbidden', message: echo } }],
    ['a refusal of the topic', 404, { error: { code: 'unknownTopic', message: echo } }],
    ['a result', 200, { results: [{ topic: 't', error: { code: 'failed', message: echo } }] }],
    [
      'a broken state that is truncated within the token',
      200,
      {
        results: [
          {
            topic: 't',
            state: { ...stateOf('b'), cluster: 'x'.repeat(230) + TOKEN, epoch: `${'x'.repeat(110)}${TOKEN}` },
          },
        ],
      },
    ],
    ['a broken topic', 200, { results: [{ topic: { [TOKEN]: 1 } }] }],
    ['the cluster name of a state', 200, { results: [{ topic: 't', state: stateOf(`${'x'.repeat(110)}${TOKEN}`) }] }],
    ['its cluster name', 200, { cluster: `${'x'.repeat(110)}${TOKEN}`, results: [] }],
  ])('if the peer repeats the token in %s, the reported error does not contain it', async (_, status, body) => {
    const reply = JSON.stringify(await call(await answering(status, body)));
    expect(reply).not.toContain(TOKEN.slice(0, 6));
    expect(reply).toMatch(/\[secret\]|repeats the credential/);
  });

  it('if fetch throws an error that contains the token, the reported error does not show it', async () => {
    const { fetch } = scripted(() => {
      throw new TypeError('odd', { cause: new Error(`header Bearer ${TOKEN}`) });
    });
    const reply = await call('http://b.example/', { fetch });
    expect(reply).toEqual({ type: 'failed', reason: 'odd: header Bearer [secret]' });
  });

  it("a peer's long error message is truncated only after the bearer token in it has been redacted", async () => {
    const message = `${'x'.repeat(990)}${TOKEN}${'x'.repeat(5000)}`;
    const reply = await call(await answering(403, { error: { code: 'forbidden', message } }));
    expect(JSON.stringify(reply)).not.toContain('token-of');
    expect(JSON.stringify(reply).length).toBeLessThan(1100);
  });
});

describe('HTTP peer channel: options', () => {
  const url = 'https://b.example/';
  it.each<[string, unknown, RegExp]>([
    ['no token', { url }, /peers\.b\.token/],
    ['an empty token', { url, token: '' }, /peers\.b\.token/],
    ['a token with a line break', { url, token: 'secret\n' }, /peers\.b\.token/],
    ['no URL', { url: '/secret', token: 't' }, /peers\.b\.url/],
    ['another scheme', { url: 'file:///secret', token: 't' }, /peers\.b\.url is of scheme file/],
    [
      'a credential in the URL',
      { url: 'http://u:secret@b/', token: 't' },
      /peers\.b\.url contains a credential; set `token` instead/,
    ],
    ['a path as allowed host', { url, token: 't', allowedHosts: ['x/y'] }, /peers\.b\.allowedHosts has "x\/y"/],
    ['an empty allowed host', { url, token: 't', allowedHosts: [''] }, /peers\.b\.allowedHosts/],
  ])('the HTTP channel refuses invalid options, and the error shows no secret: %s', (_, b, message) => {
    const create = () => createHttpPeerChannel({ cluster: 'a', peers: { b: b as HttpPeer } });
    expect(create).toThrow(expect.objectContaining({ code: 'invalidArgument' }));
    expect(create).toThrow(message);
    expect(create).not.toThrow(/secret/);
  });

  it.each([{ timeoutMs: 0 }, { timeoutMs: 2 ** 31 }, { maxResponseBytes: 0 }])(
    'the HTTP channel refuses the invalid limit %o',
    (limit) => {
      expect(() => channelTo(url, limit)).toThrow(expect.objectContaining({ code: 'invalidArgument' }));
    },
  );
});
