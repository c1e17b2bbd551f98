/**
 * Sends requests to the admin REST, and returns failures instead of throwing them. It follows redirects itself, because HTTP
 * clients drop the token on a redirect, or send it to a host that is not configured.
 */

import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { checkInteger, IsthmusError, messageOf, show } from '../../../core/errors.js';
import { parseUrl } from '../../../platform/index.js';

export interface AdminOptions {
  /**
   * The URLs of the admin REST, which are tried in turn: `http://host[:port]` or `https://host[:port]`, without a path. Redirects
   * to other hosts are refused.
   */
  readonly urls: readonly string[];
  /** Returns the trusted CA certificates in PEM, which replace Node's defaults. Called for each request. */
  readonly ca?: () => string;
  /** Returns the certificate of this client and its private key, in PEM. Called for each request. */
  readonly certificate?: () => { readonly cert: string; readonly key: string };
  /** Returns a token of a role that may produce and consume. Called for each request. */
  readonly token?: () => string | Promise<string>;
  /** Returns a tenant admin's token, used for layout changes and policies. If omitted, the option `token` is used instead. */
  readonly layoutToken?: () => string | Promise<string>;
  /** Time limit of one request with its redirects, in milliseconds; default 20,000. */
  readonly timeoutMs?: number;
}

export interface AdminFailure {
  /**
   * Why the call has failed:
   * - `notFound`: the topic, segment or subscription does not exist.
   * - `conflict`: it exists already, or something else has its name.
   * - `refused`: the broker refuses the call for another reason.
   * - `unauthorized`: the credentials do not allow the call.
   * - `unavailable`: no final answer arrived, or the broker is unavailable; the call may have taken effect.
   */
  readonly type: 'notFound' | 'conflict' | 'refused' | 'unauthorized' | 'unavailable';
  readonly reason: string;
}

export type AdminResult<T> = { readonly type: 'ok'; readonly value: T } | AdminFailure;

export interface AdminCall {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** The path after `/admin/v2/`, with its query. */
  readonly path: string;
  /** The body of the request, which is sent as JSON. */
  readonly body?: unknown;
  readonly as?: 'data' | 'layout';
  /**
   * True for a request that is not idempotent: it is sent once, over a new connection. Other requests are retried after a stale
   * keep-alive connection, and fail over to the next URL if no response arrives.
   */
  readonly isOnce?: boolean;
  readonly signal?: AbortSignal;
}

export type AdminAnswer =
  | { readonly type: 'answered'; readonly status: number; readonly text: string }
  /** The request got no final response, so it may or may not have taken effect. `isLate` is true if it timed out. */
  | { readonly type: 'unanswered'; readonly reason: string; readonly isLate: boolean };

/** Maximum number of concurrent requests. With thousands at once, many would time out on the broker. */
const MAX_CALLS = 16;
/** A request frees its concurrency slot after this time even if unanswered, so a hung broker cannot block other requests. */
const MAX_TURN_MS = 1_000;
const MAX_REDIRECTS = 5;
const MAX_ANSWER_BYTES = 64 * 1024 * 1024;

interface Answer {
  readonly status: number;
  readonly location: string | undefined;
  readonly text: string;
}

export class AdminHttp {
  private readonly origins: readonly URL[];
  private first = 0;
  private calls = 0;
  private readonly waiting: (() => void)[] = [];
  /** GET requests that are not sent yet. Identical ones are merged into a single request. */
  private readonly queued = new Map<string, Promise<AdminAnswer>>();

  /** Throws `invalidArgument` for invalid options. */
  constructor(private readonly options: AdminOptions) {
    const { urls, timeoutMs = 20_000 } = options;
    if (urls.length === 0) throw new IsthmusError('invalidArgument', 'urls is empty: at least one is needed');
    checkInteger('timeoutMs', timeoutMs, 1);
    this.origins = urls.map(originOf);
  }

  async call(call: AdminCall): Promise<AdminResult<string>> {
    const answer = await this.send(call);
    return answer.type === 'answered' ? resultOf(answer) : { type: 'unavailable', reason: answer.reason };
  }

  send(call: AdminCall): Promise<AdminAnswer> {
    if (this.calls < MAX_CALLS) {
      this.calls++;
      return this.sendInTurn(call);
    }
    const key = call.method === 'GET' && call.signal === undefined ? `${call.as} ${call.path}` : undefined;
    const equal = key === undefined ? undefined : this.queued.get(key);
    if (equal !== undefined) return equal;
    const answer = new Promise<void>((resolve) => this.waiting.push(resolve)).then(() => {
      if (key !== undefined) this.queued.delete(key);
      return this.sendInTurn(call);
    });
    if (key !== undefined) this.queued.set(key, answer);
    return answer;
  }

  private async sendInTurn(call: AdminCall): Promise<AdminAnswer> {
    let isOver = false;
    const endTurn = () => {
      if (isOver) return;
      isOver = true;
      const next = this.waiting.shift();
      if (next === undefined) this.calls--;
      else next();
    };
    const timer = setTimeout(endTurn, MAX_TURN_MS);
    try {
      return await this.sendNow(call);
    } finally {
      clearTimeout(timer);
      endTurn();
    }
  }

  private async sendNow(call: AdminCall): Promise<AdminAnswer> {
    const { timeoutMs = 20_000 } = this.options;
    let last: AdminAnswer = { type: 'unanswered', reason: '', isLate: false };
    for (let i = 0; i < (call.isOnce ? 1 : this.origins.length); i++) {
      const at = (this.first + i) % this.origins.length;
      const limit = AbortSignal.timeout(timeoutMs);
      try {
        const { status, text } = await this.follow(new URL(`/admin/v2/${call.path}`, this.origins[at]), call, limit);
        this.first = at;
        return { type: 'answered', status, text };
      } catch (error) {
        if (call.signal?.aborted) throw error;
        const reason = `${this.origins[at]?.host}: ${messageOf(error)}`;
        last = { type: 'unanswered', reason, isLate: limit.aborted };
      }
    }
    return last;
  }

  private async follow(url: URL, call: AdminCall, limit: AbortSignal): Promise<Answer> {
    let at = url;
    for (let i = 0; i <= MAX_REDIRECTS; i++) {
      const answer = await this.once(at, call, limit);
      if (answer.status !== 307 && answer.status !== 308) return answer;
      if (answer.location === undefined) throw new Error(`a redirect (${answer.status}) without a location`);
      at = new URL(answer.location, at);
      if (!this.origins.some(({ origin }) => origin === at.origin))
        throw new Error(`a redirect to ${at.origin}, whose URL is not configured`);
    }
    throw new Error(`more than ${MAX_REDIRECTS} redirects`);
  }

  private async once(url: URL, call: AdminCall, limit: AbortSignal): Promise<Answer> {
    const { method, body, as, signal, isOnce } = call;
    const { token, layoutToken = token, ca, certificate } = this.options;
    const bearer = await (as === 'layout' ? layoutToken : token)?.();
    const content = body === undefined ? undefined : JSON.stringify(body);
    const headers: Record<string, string> = { accept: 'application/json' };
    if (bearer !== undefined) headers.authorization = `Bearer ${bearer.trim()}`;
    // Tell the broker to take the role of this client from the token. Otherwise, it may take the role from the certificate.
    if (bearer !== undefined && certificate !== undefined) headers['x-pulsar-auth-method-name'] = 'token';
    if (content !== undefined) headers['content-type'] = 'application/json';
    return new Promise((resolve, reject) => {
      const send = url.protocol === 'https:' ? httpsRequest : httpRequest;
      const own = isOnce ? { agent: false } : {};
      const tls = { ...(ca === undefined ? {} : { ca: ca() }), ...certificate?.() };
      const request = send(url, { method, headers, ...own, ...tls }, (response) => {
        readAnswer(response).then(resolve, reject);
      });
      const abort = () => request.destroy(new Error(signal?.aborted ? 'aborted' : 'no answer in time'));
      for (const one of [limit, signal]) {
        if (one?.aborted) abort();
        else one?.addEventListener('abort', abort, { once: true });
      }
      request.on('close', () => {
        for (const one of [limit, signal]) one?.removeEventListener('abort', abort);
      });
      request.on('error', (error: NodeJS.ErrnoException) => {
        // Retry if the server had already closed this keep-alive connection: the request never reached the server.
        const isStale = request.reusedSocket && error.code === 'ECONNRESET' && !limit.aborted;
        if (isStale) resolve(this.once(url, call, limit));
        else reject(error);
      });
      request.end(content);
    });
  }
}

async function readAnswer(response: IncomingMessage): Promise<Answer> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    bytes += piece.length;
    if (bytes > MAX_ANSWER_BYTES) throw new Error(`an answer of more than ${MAX_ANSWER_BYTES} bytes`);
    pieces.push(piece);
  }
  const { statusCode: status = 0, headers } = response;
  return { status, location: headers.location, text: Buffer.concat(pieces).toString('utf8') };
}

function resultOf({ status, text }: Pick<Answer, 'status' | 'text'>): AdminResult<string> {
  if (status >= 200 && status < 300) return { type: 'ok', value: text };
  const reason = reasonOf(text) || `status ${status}`;
  switch (status) {
    case 401:
    case 403:
      return { type: 'unauthorized', reason };
    case 404:
      // If the broker that owns the topic has failed, other brokers answer with 404 and a reason that contains `/loadbalance/`.
      // This does not mean that the topic is missing.
      return { type: reason.includes('/loadbalance/') ? 'unavailable' : 'notFound', reason };
    case 409:
      return { type: 'conflict', reason };
    case 429:
    case 502:
    case 503:
    case 504:
      return { type: 'unavailable', reason };
    case 500:
      // Pulsar answers many refusals with status 500, and names the cause only in the text.
      if (reason.includes('topic not found')) return { type: 'notFound', reason };
      if (reason.includes('prefixed by the authentication role')) return { type: 'unauthorized', reason };
      return { type: 'refused', reason };
    default:
      return { type: 'refused', reason };
  }
}

/** Extracts a one-line error message from an admin REST response, without stack trace or HTML. */
export function reasonOf(text: string): string {
  const said = saidIn(text);
  const cause = /Scalable topic not found[^\n]*/.exec(said)?.[0] ?? /Message: ([^\n]*)/.exec(said)?.[1];
  const [line = ''] = (cause ?? said).trim().split('\n');
  return line.replace(/\s+/g, ' ').trim().slice(0, 300);
}

/** Extracts the error text from a JSON or HTML response body. */
export function saidIn(text: string): string {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value !== 'object' || value === null) return text;
    if ('reason' in value) return String(value.reason);
    // The broker's error response to an unauthenticated request has its text in the field `message` instead of `reason`.
    return 'message' in value ? String(value.message) : text;
  } catch {
    return text.replace(/<style[\s\S]*?<\/style>|<[^>]*>/g, ' ');
  }
}

function originOf(text: string): URL {
  const isForm = /^https?:\/\/[^/?#@\s]+\/?$/.test(text);
  const url = parseUrl(text);
  if (isForm && url !== undefined) return url;
  throw new IsthmusError(
    'invalidArgument',
    `admin URL ${show(text.replace(/\/\/[^/@]*@/, '//...@'))}: http(s)://host[:port] without a path or credentials is needed`,
  );
}
