/**
 * One HTTPS request with exactly one outcome, and time limits for each step. Redirects are not followed and bodies not decoded.
 * Errors are reduced to their kind, because their texts may contain the credential.
 */
import { request as httpsRequest } from 'node:https';
import { constants } from 'node:os';
import type { TLSSocket } from 'node:tls';
import { DialRefused, type GuardedTarget, type RefusalReason } from '../address-filter/index.js';
import type { HttpAnswer, HttpOutcome, SenderRequest } from '../machine/index.js';
import type { ConnectionPool } from './connection-pool.js';

type Stage = 'dial' | 'handshake' | 'secure';

const DIAL_MS = 5_000;
const HANDSHAKE_MS = 5_000;
const MAX_HEADER_BYTES = 65_536;
const MAX_RETRY_AFTER_MS = 60_000;

/** Extra bytes to read and discard from an oversized response. If it ends within this limit, the connection is reusable. */
const DRAIN_BYTES = 4_096;

/** What has happened to the attempts to connect to one remote. */
export interface DialCounts {
  /** The duration of the last attempt to connect in milliseconds, including the name lookup. */
  lastDialMs?: number;
  /** Why the last TLS handshake failed, as the code of Node's error, such as `CERT_HAS_EXPIRED`; absent after a success. */
  tlsFailure?: string;
  readonly refused: { [reason in RefusalReason]?: number };
}

export function countRefusal({ refused }: DialCounts, reason: RefusalReason): void {
  refused[reason] = (refused[reason] ?? 0) + 1;
}

export interface CallParts {
  readonly target: GuardedTarget;
  readonly path: string;
  readonly request: SenderRequest;
  readonly headers: Readonly<Record<string, string>>;
  readonly pool: ConnectionPool;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** Supplies the authorization headers after connecting. If it returns undefined, the request is cancelled. */
  readonly credentials: () => Readonly<Record<string, string>> | undefined;
  readonly dials: DialCounts;
}

/** Sends a request. Never rejects. */
export function callHttps(parts: CallParts): Promise<HttpOutcome> {
  const { target, path, request, headers, pool, timeoutMs, signal, dials } = parts;
  return new Promise((resolve) => {
    let stage: Stage = 'dial';
    let step: NodeJS.Timeout | undefined;
    let isSent = false;
    let isOver = false;
    /** Builds the HTTP response from the data received so far. Undefined until the response headers have arrived. */
    let answer: (() => HttpAnswer) | undefined;

    const finish = (outcome: HttpOutcome, isReusable = false): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(limit);
      clearTimeout(step);
      signal.removeEventListener('abort', onAbort);
      resolve(outcome);
      if (!isReusable) call.destroy();
    };
    const fail = (error: Error | 'timeout'): void => {
      if (!isOver && error instanceof DialRefused) countRefusal(dials, error.reason);
      const outcome = answer === undefined ? outcomeOf(error, stage) : answer();
      if (!isOver && outcome.type === 'tls' && outcome.code !== undefined) dials.tlsFailure = outcome.code;
      finish(outcome);
    };
    const onAbort = () => (isSent ? fail(new Error('aborted')) : finish({ type: 'notSent' }));
    const nextStep = (next: Stage, ms: number): void => {
      stage = next;
      clearTimeout(step);
      step = setTimeout(() => fail('timeout'), ms);
    };
    const send = (): void => {
      clearTimeout(step);
      stage = 'secure';
      const credentials = parts.credentials();
      if (credentials === undefined) return finish({ type: 'notSent' });
      for (const [name, value] of Object.entries(credentials)) call.setHeader(name, value);
      isSent = true;
      call.end(request.body);
    };

    const { host, port } = target;
    const call = httpsRequest({
      agent: pool,
      host,
      port,
      method: request.method,
      path,
      headers,
      maxHeaderSize: MAX_HEADER_BYTES,
    });
    const limit = setTimeout(() => fail('timeout'), timeoutMs);
    signal.addEventListener('abort', onAbort, { once: true });
    call.once('socket', (socket) => {
      // `authorized` is true for a reused connection, whose certificate was already checked. It can send immediately.
      if ((socket as TLSSocket).authorized) return send();
      const begunMs = performance.now();
      nextStep('dial', DIAL_MS);
      socket.once('connect', () => {
        dials.lastDialMs = performance.now() - begunMs;
        nextStep('handshake', HANDSHAKE_MS);
      });
      socket.once('secureConnect', () => {
        delete dials.tlsFailure;
        pool.made(socket);
        send();
      });
    });
    call.once('response', (response) => {
      const { answerBytes } = request;
      const chunks: Buffer[] = [];
      let length = 0;
      // Read the certificate from the socket now, because the response releases its socket when it ends.
      const certificate = request.pool === 'chunk' ? {} : certificateEnd(response.socket as TLSSocket);
      const arrived = (): HttpAnswer => ({
        type: 'answer',
        status: response.statusCode ?? 0,
        contentType: response.headers['content-type'],
        retryAfterMs: retryAfterMs(response.headers['retry-after'], Date.now()),
        body: Buffer.concat(chunks),
        ...certificate,
      });
      answer = arrived;
      response.on('data', (chunk: Buffer) => {
        if (length < answerBytes) chunks.push(chunk.subarray(0, answerBytes - length));
        length += chunk.length;
        if (length > answerBytes + DRAIN_BYTES) finish(arrived());
      });
      response.once('end', () => finish(arrived(), call.writableFinished));
      response.on('error', fail);
    });
    // Keep the error listener after the request has finished, because an unhandled `error` event would crash the process.
    call.on('error', fail);
    call.once('close', () => fail(new Error('closed')));
  });
}

/** Returns when the server certificate expires. Parsing it is expensive, so requests that carry records skip this. */
function certificateEnd(socket: TLSSocket): { readonly certificateEndMs?: number } {
  const endMs = Date.parse(socket.getPeerCertificate().valid_to ?? '');
  return Number.isNaN(endMs) ? {} : { certificateEndMs: endMs };
}

/**
 * The outcome of a failed request. Untrusted certificates, wrong host names and protocol errors are `tls`. Resets and timeouts
 * are `failed`, also during the handshake.
 */
function outcomeOf(error: Error | 'timeout', stage: Stage): HttpOutcome {
  if (error instanceof DialRefused) return { type: 'refused' };
  const code = error !== 'timeout' && 'code' in error ? String(error.code) : '';
  if (error === 'timeout' || code === 'ETIMEDOUT') return { type: 'failed', timeout: true };
  const isOfTls = code === 'EPROTO' || code.startsWith('ERR_SSL_');
  // During the handshake, network errors have a system error code. Any other code comes from the check of the certificate.
  const isOfHandshake = stage === 'handshake' && code !== '' && !(code in constants.errno);
  return isOfTls || isOfHandshake ? { type: 'tls', code } : { type: 'failed', timeout: false };
}

/** Reads the header Retry-After, which contains whole seconds, or from some proxies an HTTP date. */
export function retryAfterMs(header = '', nowMs: number): number | undefined {
  const waitMs = /^\d+$/.test(header)
    ? Number(header) * 1000
    : header.endsWith(' GMT')
      ? Date.parse(header) - nowMs
      : 0;
  return waitMs > 0 ? Math.min(MAX_RETRY_AFTER_MS, waitMs) : undefined;
}
