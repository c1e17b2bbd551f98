/**
 * The HTTP endpoint through which controllers exchange layouts, as a fetch-style handler that any HTTP server can mount. It
 * authenticates the calling cluster, and passes only valid requests to the host's callback.
 */

import { checkInteger, IsthmusError, isRecord, show } from '../../../modules/errors.js';
import { bearerIdentity } from '../../../platform/http/index.js';
import { callHost } from '../../../platform/index.js';
import {
  answerRequests,
  type ExchangeErrorCode,
  type ExchangeRequest,
  type ExchangeResult,
  type RefusedTopic,
  readExchangeRequests,
} from '../../../replication/convergence/index.js';
import type { CopyStore, ExchangeHandler } from '../../ports/index.js';
import { consumedBody, parseJson, readLimited } from './body.js';
import { CopyHandler } from './copy-handler.js';
import { COPY_CONTENT_TYPE, readCopyCall } from './copy-messages.js';
import { checkDestination } from './destination.js';
import { HttpRefusal, refusing } from './http-refusal.js';
import { CALL_ERRORS, CONTENT_TYPE } from './messages.js';

/** The options of `createHttpExchangeHandler`. */
export interface HttpExchangeHandlerOptions {
  /** The name of this cluster. A request that is meant for another cluster is refused with status 403. */
  readonly cluster: string;
  /**
   * The host's handler for validated layout requests. For each topic, it extends the local layout with the segment and bucket
   * boundaries that the calling cluster needs. Then it stores and returns that layout.
   */
  readonly handler: ExchangeHandler;
  /**
   * The accepted bearer tokens of each peer cluster: normally one, and two during token rotation. A token identifies one cluster,
   * and authorises the caller to report only that cluster's layouts.
   */
  readonly credentials: Readonly<Record<string, string | readonly string[]>>;
  /**
   * Looks up the local topic in which to store entries that other clusters send with `createHttpRemoteTopic`. Returns undefined
   * for an unknown topic. Without this option, the handler refuses replicated entries.
   */
  readonly copies?: (topic: string) => CopyStore | undefined;
  /** Size limit of a request that carries entries, in bytes; default 8 MiB. Must exceed the largest entry by at least 1 MiB. */
  readonly maxCopyBytes?: number;
  /** Size limit of a request from a layout controller, in bytes; default 1 MiB. */
  readonly maxRequestBytes?: number;
  /** Maximum number of topics in one request; default 1024. */
  readonly maxTopics?: number;
  /** Returns the URL of a topic's leader, or undefined if unknown. Used to redirect requests that fail with `notLeader`. */
  readonly leaderUrl?: (topic: string) => string | undefined;
  /**
   * Called with the error if `handler` or a store of `copies` fails. The caller gets status 500, and for a store also the first line
   * of the message, so that the status of the sending cluster names the cause. Also called if a body parser has consumed a request.
   */
  readonly onError?: (error: unknown) => void;
}

/**
 * The HTTP status for each error of a single-topic layout exchange. All other errors are sent with status 200, because the
 * response still carries this cluster's layout.
 */
const TOPIC_STATUS: Partial<Record<ExchangeErrorCode, number>> = {
  notMember: 403,
  unknownTopic: 404,
  invalidState: 400,
  notLeader: 503,
};

const RETRY_AFTER_SECONDS = '1';

/**
 * Creates the HTTP handler for requests from other clusters. Throws `invalidArgument` for invalid options. A multi-topic layout
 * exchange returns status 200 with per-topic results. A single-topic exchange can return 307 (redirect to the leader), 400
 * (invalid layout state), 403 (caller does not replicate the topic), 404 (unknown topic) or 503 (no known leader).
 *
 * @example
 * ```ts
 * const answer = createHttpExchangeHandler({
 *   cluster: 'west',
 *   credentials: { east: token },
 *   handler: supervisor.exchangeHandler('west'),
 *   copies: (topic) => (topic === 'orders' ? westTopic.copyStore() : undefined),
 * });
 * ```
 */
export function createHttpExchangeHandler(
  options: HttpExchangeHandlerOptions,
): (request: Request) => Promise<Response> {
  const { cluster, handler, maxRequestBytes = 1024 * 1024, maxTopics = 1024, leaderUrl, onError } = options;
  const { copies, maxCopyBytes = 8 * 1024 * 1024 } = options;
  checkInteger('maxRequestBytes', maxRequestBytes, 1);
  checkInteger('maxTopics', maxTopics, 1);
  checkInteger('maxCopyBytes', maxCopyBytes, 1);
  const identify = bearerIdentity(options.credentials);
  const report = (error: unknown) => callHost('onError', () => onError?.(error));
  const copyHandler = copies && new CopyHandler(copies, maxCopyBytes, report);

  async function readBody(request: Request, maxBytes: number, option: string): Promise<Uint8Array> {
    const reading = request.bodyUsed ? Promise.reject(consumedBody()) : readLimited(request, maxBytes);
    const bytes = await reading.catch((error: unknown) => {
      if (!(error instanceof IsthmusError)) throw new HttpRefusal('invalidRequest', 'the body was cut off');
      report(error);
      throw new HttpRefusal('internal', error.message);
    });
    if (bytes === undefined)
      throw new HttpRefusal('tooLarge', `a call has at most ${maxBytes} bytes (\`${option}\` of this handler)`);
    return bytes;
  }

  async function answerCopy(from: string, request: Request): Promise<Response> {
    if (copyHandler === undefined)
      throw new HttpRefusal('unsupportedMediaType', 'this cluster takes no entries: set `copies`');
    const body = await readBody(request, maxCopyBytes, 'maxCopyBytes');
    const result = await copyHandler.answer(
      from,
      refusing(() => readCopyCall(body)),
      request.signal,
    );
    return result === undefined ? new Response(null, { status: 204 }) : jsonResponse(200, result);
  }

  async function answer(request: Request): Promise<Response> {
    // Before the token, because a token for another cluster would hide the cause. Every response names this cluster.
    checkDestination(request.headers, cluster);
    const from = admit(request, identify);
    if (request.headers.get('content-type') === COPY_CONTENT_TYPE) return answerCopy(from, request);
    checkContent(request);
    const topics = readCall(await readBody(request, maxRequestBytes, 'maxRequestBytes'), from, maxTopics);
    const results = await answerRequests(topics, (requests) => handler.exchange(from, requests));
    const [only] = results;
    if (only !== undefined && results.length === 1) return answerOne(only);
    return jsonResponse(200, { cluster, results });
  }

  function answerOne(result: ExchangeResult): Response {
    const { topic, error } = result;
    const status = error && TOPIC_STATUS[error.code];
    if (error === undefined || status === undefined) return jsonResponse(200, { cluster, results: [result] });
    const leader = error.code === 'notLeader' ? callHost('leaderUrl', () => leaderUrl?.(topic)) : undefined;
    const body = { cluster, ...result };
    if (leader !== undefined) return jsonResponse(307, body, { location: leader });
    return jsonResponse(status, body, status === 503 ? { 'retry-after': RETRY_AFTER_SECONDS } : {});
  }

  return async (request) => {
    try {
      return await answer(request);
    } catch (error) {
      const refusal = error instanceof HttpRefusal ? error : new HttpRefusal('internal', 'the call failed here');
      if (refusal !== error) report(error);
      const { code, message, headers } = refusal;
      return jsonResponse(CALL_ERRORS[code], { cluster, error: { code, message } }, headers);
    }
  };
}

/** Checks the method and the token before the body is read, and returns the name of the calling cluster. */
function admit({ method, headers }: Request, identify: (authorization: string | null) => string | undefined): string {
  if (method !== 'POST') throw new HttpRefusal('methodNotAllowed', 'the exchange is a POST', { allow: 'POST' });
  const authorization = headers.get('authorization');
  const from = identify(authorization);
  if (from === undefined) {
    const fault = authorization === null ? '' : ', error="invalid_token"';
    throw new HttpRefusal('unauthorized', 'a bearer token of a peer is needed', {
      'www-authenticate': `Bearer realm="isthmus"${fault}`,
    });
  }
  return from;
}

function checkContent({ headers }: Request): void {
  const [type = '', ...parameters] = (headers.get('content-type') ?? '').toLowerCase().split(';').map(trimmed);
  const isUtf8 = parameters.every((p) => !p.startsWith('charset=') || /^charset="?utf-8"?$/.test(p));
  if (type !== CONTENT_TYPE || !isUtf8) {
    throw new HttpRefusal('unsupportedMediaType', `the exchange is ${CONTENT_TYPE} in UTF-8`);
  }
  if ((headers.get('content-encoding') ?? 'identity') !== 'identity') {
    throw new HttpRefusal('unsupportedMediaType', 'the exchange takes no content encoding');
  }
}

const trimmed = (text: string): string => text.trim();

/** Parses a layout exchange request. Refuses it if it has no topics or too many, or if the caller impersonates a cluster. */
function readCall(bytes: Uint8Array, from: string, maxTopics: number): (ExchangeRequest | RefusedTopic)[] {
  const call = refusing(() => parseJson(bytes));
  if (!isRecord(call))
    throw new HttpRefusal('invalidRequest', `body is ${show(call)}: a call is an object with requests`);
  const { cluster = from, requests } = call;
  if (cluster !== from)
    throw new HttpRefusal('forbidden', `cluster is ${show(cluster)}: the credential belongs to another cluster`);
  if (Array.isArray(requests) && (requests.length === 0 || requests.length > maxTopics)) {
    throw new HttpRefusal(
      'invalidRequest',
      `requests has ${requests.length} members: a call is about 1..${maxTopics} topics`,
    );
  }
  const topics = refusing(() => readExchangeRequests(requests));
  const foreign = topics.find((topic) => 'state' in topic && topic.state.cluster !== from);
  if (foreign !== undefined) {
    throw new HttpRefusal(
      'forbidden',
      `the state of ${show(foreign.topic)} belongs to a cluster other than that of the credential`,
    );
  }
  return topics;
}

function jsonResponse(status: number, body: object, headers: Readonly<Record<string, string>> = {}): Response {
  return new Response(JSON.stringify(body), {
    status,
    headers: { 'content-type': CONTENT_TYPE, 'cache-control': 'no-store', ...headers },
  });
}
