/**
 * The HTTP client through which a controller exchanges layouts with peer clusters. Failures are returned as values; a request
 * rejects only when aborted. Each peer's bearer token is sent only to that peer, and only in the Authorization header.
 */

import { checkInteger, IsthmusError, isError, isRecord, show } from '../../../modules/errors.js';
import {
  checkedAddress,
  checkToken,
  isPlainHttpAllowed,
  MAX_REDIRECTS,
  type PeerAddress,
  redirectTarget,
} from '../../../platform/http/index.js';
import { detached, withoutSecrets, withSignals } from '../../../platform/index.js';
import {
  type ExchangeRequest,
  type ExchangeResult,
  isExchangeErrorCode,
  type RefusedTopic,
  readExchangeResults,
} from '../../../replication/convergence/index.js';
import type { ExchangeReply, PeerChannel } from '../../ports/index.js';
import { parseJson, readLimited } from './body.js';
import { destinationHeader } from './destination.js';
import { CONTENT_TYPE, isCallErrorCode } from './messages.js';

/** The address of another cluster's HTTP handler, and the token for it. */
export interface HttpPeer {
  /** The URL at which the peer's handler is mounted. Another machine needs `https:`; see `allowPlainHttp`. */
  readonly url: string;
  /** The bearer token that identifies this cluster to the peer. */
  readonly token: string;
  /** Other hosts to which the peer may redirect, as `name` or `name:port`. They receive the token too. */
  readonly allowedHosts?: readonly string[];
  /**
   * Allows `http:` to other machines, for example because a service mesh or a tunnel encrypts the traffic. A `fetch` of your own
   * allows it too. Default: false.
   */
  readonly allowPlainHttp?: boolean;
}

/** The options of `createHttpPeerChannel`. */
export interface HttpPeerChannelOptions {
  readonly cluster: string;
  readonly peers: Readonly<Record<string, HttpPeer>>;
  /** Total timeout of an HTTP request, including redirects and reading the response, in milliseconds; default 10,000. */
  readonly timeoutMs?: number;
  /** Maximum size of a peer's HTTP response, in bytes after decompression; default 4 MiB. */
  readonly maxResponseBytes?: number;
  readonly fetch?: typeof globalThis.fetch;
}

interface Peer extends PeerAddress {
  readonly name: string;
  readonly token: string;
}

/** The longest delay that `setTimeout` supports. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;

/** Longer error messages of a peer are truncated to this length, in UTF-16 units. */
const MAX_MESSAGE_LENGTH = 1000;

/**
 * Creates an HTTP client for exchanging layouts with peer clusters. If a peer's result for one topic is invalid or names the
 * wrong cluster, only that topic fails. Throws `invalidArgument` for an invalid URL, token or limit.
 *
 * @example
 * ```ts
 * const channel = createHttpPeerChannel({ cluster: 'east', peers: { west: { url: 'https://west.example/isthmus', token } } });
 * ```
 */
export function createHttpPeerChannel(options: HttpPeerChannelOptions): PeerChannel {
  const { cluster, timeoutMs = 10_000, maxResponseBytes = 4 * 1024 * 1024 } = options;
  checkInteger('timeoutMs', timeoutMs, 1, MAX_TIMEOUT_MS);
  checkInteger('maxResponseBytes', maxResponseBytes, 1);
  const peers = new Map(
    Object.entries(options.peers).map(([name, peer]) => [name, checkedPeer(name, peer, options.fetch)]),
  );

  /** POSTs a request to a peer and follows allowed redirects. Returns the final response, or why a redirect was refused. */
  async function post(peer: Peer, body: string, signal: AbortSignal): Promise<Response | string> {
    const { fetch = globalThis.fetch } = options;
    const headers = {
      authorization: `Bearer ${peer.token}`,
      'content-type': CONTENT_TYPE,
      accept: CONTENT_TYPE,
      ...destinationHeader(peer.name),
    };
    let target: URL | string = peer.url;
    for (let hops = 0; hops <= MAX_REDIRECTS; hops++) {
      const response: Response = await fetch(target, { method: 'POST', headers, body, signal, redirect: 'manual' });
      if (response.status < 300 || response.status > 399) return response;
      await response.body?.cancel();
      const { status } = response;
      target = redirectTarget(peer, target, { status, location: response.headers.get('location') });
      if (typeof target === 'string') return target;
    }
    return `more than ${MAX_REDIRECTS} redirects`;
  }

  async function call(peer: Peer, requests: readonly ExchangeRequest[], signal: AbortSignal): Promise<ExchangeReply> {
    const response = await post(peer, JSON.stringify({ cluster, requests }), signal);
    if (typeof response === 'string') return failed(response);
    const bytes = await readLimited(response, maxResponseBytes);
    if (response.status === 413 && requests.length > 1) return callInHalves(peer, requests, signal);
    if (response.status !== 200) return readRefusal(peer, requests, response.status, bytes);
    if (bytes === undefined) return failed(`the answer is longer than ${maxResponseBytes} bytes`);
    return readAnswer(peer, requests, parseJson(bytes));
  }

  /** For a peer that limits the size of requests, as the JSON parser of Express does at 100 kB. */
  async function callInHalves(
    peer: Peer,
    requests: readonly ExchangeRequest[],
    signal: AbortSignal,
  ): Promise<ExchangeReply> {
    const middle = requests.length >> 1;
    const halves = [requests.slice(0, middle), requests.slice(middle)].map(async (half) => {
      const reply = await call(peer, half, signal);
      if (reply.type === 'answered') return reply.results;
      const message = safeText(reply.reason, peer);
      return half.map(({ topic }): ExchangeResult => ({ topic, error: { code: 'failed', message } }));
    });
    return { type: 'answered', results: (await Promise.all(halves)).flat() };
  }

  return {
    async exchange(name, given, signal) {
      const requests = detached(given);
      signal.throwIfAborted();
      const peer = peers.get(name);
      if (peer === undefined) return failed(`no address of ${show(name)} is configured`);
      if (requests.length === 0) return { type: 'answered', results: [] };
      const deadline = AbortSignal.timeout(timeoutMs);
      try {
        const reply = await withSignals([signal, deadline], (either) => call(peer, requests, either));
        return reply.type === 'failed' ? failed(safeText(reply.reason, peer)) : reply;
      } catch (error) {
        signal.throwIfAborted();
        return failed(deadline.aborted ? `no answer within ${timeoutMs} ms` : safeText(describe(error), peer));
      }
    },
  };
}

function failed(reason: string): ExchangeReply {
  return { type: 'failed', reason };
}

function readAnswer(peer: Peer, requests: readonly ExchangeRequest[], answer: unknown): ExchangeReply {
  const { cluster = peer.name, results: given } = membersOf(answer);
  if (cluster !== peer.name) return failed(quoting(answer, `cluster ${show(cluster)} answers at this address`, peer));
  let results: readonly (ExchangeResult | RefusedTopic)[];
  try {
    results = readExchangeResults(given);
  } catch (error) {
    if (error instanceof IsthmusError) return failed(quoting(answer, error.message, peer));
    throw error;
  }
  if (results.length !== requests.length || results.some(({ topic }, i) => topic !== requests[i]?.topic)) {
    return failed(`results has ${results.length} members for ${requests.length} topics, or in another order`);
  }
  return { type: 'answered', results: results.map((result) => checkedResult(answer, result, peer)) };
}

/**
 * Parses a response whose status is not 200. It can mean that one topic failed, that the whole request failed, or that the server
 * does not support exchanging layouts.
 */
function readRefusal(
  peer: Peer,
  requests: readonly ExchangeRequest[],
  status: number,
  bytes: Uint8Array | undefined,
): ExchangeReply {
  const body = errorBody(bytes);
  const { code, message } = membersOf(body.error);
  const isTopicError = isExchangeErrorCode(code);
  const [only] = requests;
  if (isTopicError && only !== undefined && requests.length === 1) {
    return readAnswer(peer, requests, { cluster: body.cluster, results: [{ ...body, topic: only.topic }] });
  }
  if (isTopicError || isCallErrorCode(code)) return failed(`answer ${status} ${code}: ${message}`);
  if (status === 404) return { type: 'unsupported', reason: 'answer 404: there is no exchange at this address' };
  return failed(describeRefusal(status, bytes));
}

function errorBody(bytes: Uint8Array | undefined): Members {
  try {
    return bytes === undefined ? {} : membersOf(parseJson(bytes));
  } catch {
    return {};
  }
}

/** Describes an error response by its HTTP status. Adds the error code and message if the response comes from isthmus. */
export function describeRefusal(status: number, bytes: Uint8Array | undefined): string {
  const { code, message } = membersOf(errorBody(bytes).error);
  if (isCallErrorCode(code)) return `answer ${status} ${code}: ${message}`;
  if (status === 413) return 'answer 413: raise the size limit of the proxy or body parser before the handler';
  if (status === 415)
    return 'answer 415: the server must pass each content type on to the handler; in Fastify, use `addContentTypeParser`';
  return `answer ${status}`;
}

/** Validates a peer's result for one topic. A result that is malformed or names the wrong cluster becomes the error `failed`. */
function checkedResult(answer: unknown, result: ExchangeResult | RefusedTopic, peer: Peer): ExchangeResult {
  const { topic } = result;
  const failure = (message: string): ExchangeResult => ({ topic, error: { code: 'failed', message } });
  if ('refusal' in result) return failure(quoting(answer, `answer refused: ${result.refusal.message}`, peer));
  const { state, error } = result;
  if (state !== undefined && state.cluster !== peer.name) {
    return failure(quoting(answer, `answer refused: the state is that of cluster ${show(state.cluster)}`, peer));
  }
  return error === undefined ? result : { ...result, error: { ...error, message: safeText(error.message, peer) } };
}

type Members = Readonly<Record<string, unknown>>;

function membersOf(value: unknown): Members {
  return isRecord(value) ? value : {};
}

/**
 * Keeps our bearer token out of error messages that quote a peer's response. If the response contains the token, the whole
 * message is replaced by a generic one, because search-and-replace would miss a truncated token.
 */
function quoting(answer: unknown, message: string, { token }: Peer): string {
  const text = JSON.stringify(answer);
  return withoutSecrets(text, token) === text ? message : 'the answer is refused; it repeats the credential';
}

function safeText(text: string, { token }: Peer): string {
  const safe = withoutSecrets(text, token);
  return safe.length > MAX_MESSAGE_LENGTH ? `${safe.slice(0, MAX_MESSAGE_LENGTH)}...` : safe;
}

/** Returns the reason of a fetch error from its `cause`, because the message of the error itself is generic. */
export function describe(error: unknown): string {
  if (!isError(error)) return String(error);
  const { message, cause } = error;
  const own = message || String((error as { readonly code?: unknown }).code ?? error.name);
  return cause === undefined ? own : `${own}: ${describe(cause)}`;
}

export function checkedPeer(name: string, peer: HttpPeer, fetch: typeof globalThis.fetch | undefined): Peer {
  const { allowedHosts = [] } = peer;
  const where = `peers.${name}.`;
  const allowPlainHttp = isPlainHttpAllowed(peer.allowPlainHttp, fetch);
  const address = checkedAddress(where, peer.url, allowedHosts, allowPlainHttp);
  return { name, token: checkToken(peer.token, `${where}token`), ...address };
}
