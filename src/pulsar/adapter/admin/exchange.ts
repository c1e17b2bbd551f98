/** One HTTP request to one host of the admin REST, with the credentials of its call. */
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { gunzipSync } from 'node:zlib';
import { messageOf } from '../../../modules/errors.js';
import { callHost, couldBeWord, systemTimer, withoutSecrets } from '../../../platform/index.js';
import type { AdminCall, AdminOptions } from './types.js';

export interface Answer {
  readonly status: number;
  readonly location: string | undefined;
  readonly text: string;
}

export interface Attempt {
  /** Aborts when the time limit of the call has passed. */
  readonly limit: AbortSignal;
  /** If true, the request gets a new connection, which a load balancer may pass to another broker. */
  readonly isFresh?: boolean;
  /** The time limit for connecting, in milliseconds. Default: only `limit` applies. */
  readonly connectMs?: number;
}

/** No connection was established, so the request has had no effect. */
export class NotConnected extends Error {}

const MAX_ANSWER_BYTES = 64 * 1024 * 1024;
export const TOO_LARGE = `an answer of more than ${MAX_ANSWER_BYTES} bytes`;

export async function exchange(options: AdminOptions, url: URL, call: AdminCall, attempt: Attempt): Promise<Answer> {
  const { token, layoutToken = token, certificate } = options;
  const provider = call.as === 'layout' ? layoutToken : token;
  const bearer = await provider?.();
  const headers: Record<string, string> = { accept: 'application/json', 'accept-encoding': 'gzip' };
  if (bearer !== undefined) headers.authorization = `Bearer ${bearer.trim()}`;
  // Tell the broker to take the role of this client from the token. Otherwise, it may take the role from the certificate.
  if (bearer !== undefined && certificate !== undefined) headers['x-pulsar-auth-method-name'] = 'token';
  if (call.body !== undefined) headers['content-type'] = 'application/json';
  const answer = await send(options, url, call, attempt, headers);
  // Brokers also answer 401 if a valid token lacks a permission. Only that answer has the field `reason`.
  const isTokenRefused = answer.status === 401 && !answer.text.includes('"reason"');
  if (bearer === undefined || answer.status < 400) return answer;
  if (isTokenRefused) callHost('onRefused', () => provider?.onRefused?.(bearer));
  const secret = bearer.trim();
  // Callers decide on the words and names in all other errors. A token such as `test` is hidden there only as a quoted header.
  const isAmbiguous = !isTokenRefused && (couldBeWord(secret) || url.pathname.includes(secret));
  return { ...answer, text: withoutSecrets(answer.text, isAmbiguous ? `Bearer ${secret}` : secret) };
}

function send(
  options: AdminOptions,
  url: URL,
  call: AdminCall,
  attempt: Attempt,
  headers: Readonly<Record<string, string>>,
): Promise<Answer> {
  const { method, body, signal, isOnce } = call;
  const { limit, isFresh = isOnce, connectMs } = attempt;
  const { ca, certificate } = options;
  const isTls = url.protocol === 'https:';
  return new Promise((resolve, reject) => {
    const own = isFresh ? { agent: false } : {};
    const tls = { ...(ca === undefined ? {} : { ca: typeof ca === 'string' ? ca : ca() }), ...certificate?.() };
    const request = (isTls ? httpsRequest : httpRequest)(url, { method, headers, ...own, ...tls }, (response) => {
      readAnswer(response).then(resolve, reject);
    });
    let isConnected = false;
    const onSlow = () => isConnected || request.destroy(new Error(`no connection within ${connectMs} ms`));
    const cancelTimer = connectMs === undefined ? undefined : systemTimer(connectMs, onSlow);
    request.once('socket', (socket) => {
      isConnected = request.reusedSocket || !socket.connecting;
      if (isConnected) return;
      socket.once(isTls ? 'secureConnect' : 'connect', () => {
        isConnected = true;
      });
    });
    const abort = () => request.destroy(new Error(signal?.aborted ? 'aborted' : 'no answer in time'));
    for (const one of [limit, signal]) {
      if (one?.aborted) abort();
      else one?.addEventListener('abort', abort, { once: true });
    }
    const end = () => {
      cancelTimer?.();
      for (const one of [limit, signal]) one?.removeEventListener('abort', abort);
    };
    request.on('close', end);
    request.on('error', (error: NodeJS.ErrnoException) => {
      end();
      if (limit.aborted || signal?.aborted) reject(error);
      // The server has closed this keep-alive connection, usually before the request arrived. A call with `isOnce` uses a new one.
      else if (request.reusedSocket && error.code === 'ECONNRESET') resolve(send(options, url, call, attempt, headers));
      else reject(isConnected ? error : new NotConnected(messageOf(error)));
    });
    request.end(body === undefined ? undefined : JSON.stringify(body));
  });
}

async function readAnswer(response: IncomingMessage): Promise<Answer> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    bytes += piece.length;
    if (bytes > MAX_ANSWER_BYTES) throw new Error(TOO_LARGE);
    pieces.push(piece);
  }
  const { statusCode: status = 0, headers } = response;
  const isCompressed = bytes > 0 && headers['content-encoding'] === 'gzip';
  const body = isCompressed ? unpacked(Buffer.concat(pieces)) : Buffer.concat(pieces);
  return { status, location: headers.location, text: body.toString('utf8') };
}

function unpacked(body: Buffer): Buffer {
  try {
    return gunzipSync(body, { maxOutputLength: MAX_ANSWER_BYTES });
  } catch (error) {
    throw error instanceof RangeError ? new Error(TOO_LARGE) : error;
  }
}
