/**
 * Adapts a fetch-style handler to node:http: `createServer(nodeListener(handler))`. The body is streamed, so the handler's size
 * limit applies; answers are sent whole.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { discardRest } from '../../../platform/http/index.js';
import { consumedBody } from './body.js';

/**
 * Adapts a fetch-style handler to node:http, Express or Fastify. If a parser has read the request, the handler gets the bytes or
 * the JSON in `req.body`. A client disconnect aborts the request's signal; a rejection gives status 500.
 *
 * @example
 * ```ts
 * createServer(nodeListener(createHttpExchangeHandler(handlerOptions))).listen(8080);
 * ```
 */
export function nodeListener(
  handler: (request: Request) => Promise<Response>,
): (req: IncomingMessage, res: ServerResponse) => void {
  return (req, res) => {
    const gone = new AbortController();
    res.on('close', () => {
      if (!res.writableFinished) gone.abort();
    });
    res.on('finish', () => discardRest(req));
    void respond(handler, req, res, gone.signal);
  };
}

async function respond(
  handler: (request: Request) => Promise<Response>,
  req: IncomingMessage,
  res: ServerResponse,
  signal: AbortSignal,
): Promise<void> {
  try {
    // Refuse TRACE here, because the fetch standard does not allow a `Request` with this method.
    if (req.method === 'TRACE') {
      res.writeHead(405).end();
      return;
    }
    const response = await handler(requestOf(req, res, signal));
    const body = new Uint8Array(await response.arrayBuffer());
    if (res.destroyed) return;
    res.statusCode = response.status;
    res.setHeaders(response.headers);
    res.end(body);
  } catch {
    if (!res.headersSent) res.writeHead(500);
    res.end();
  }
}

function requestOf(req: IncomingMessage, res: ServerResponse, signal: AbortSignal): Request {
  const { method = 'GET', url = '/', rawHeaders } = req;
  const headers = new Headers();
  for (let i = 0; i + 1 < rawHeaders.length; i += 2) headers.append(rawHeaders[i] ?? '', rawHeaders[i + 1] ?? '');
  const origin = `http://${req.headers.host ?? 'localhost'}`;
  const address = URL.parse(url, origin) ?? new URL('http://localhost/');
  const body = method === 'GET' || method === 'HEAD' ? null : bodyOf(req, res);
  return new Request(address, { method, headers, body, signal, duplex: 'half' });
}

/**
 * The request body as a stream that reads from the socket on demand. Cancelling the stream keeps the connection open, so that the
 * answer can still be sent. Once the answer was sent, reading fails.
 */
function bodyOf(req: IncomingMessage, res: ServerResponse): ReadableStream<Uint8Array> {
  if (req.readableEnded) return parsedBodyOf(req);
  let isOpen = true;
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        const finish = (how: () => void) => {
          if (isOpen) how();
          isOpen = false;
        };
        req.on('data', (chunk: Uint8Array) => {
          if (!isOpen) return;
          req.pause();
          controller.enqueue(chunk);
        });
        req.on('end', () => finish(() => controller.close()));
        req.on('error', (error) => finish(() => controller.error(error)));
        req.on('close', () => finish(() => controller.error(new Error('the connection was closed'))));
        res.on('finish', () => finish(() => controller.error(new Error('the request has been answered'))));
        req.pause();
      },
      pull() {
        req.resume();
      },
      cancel() {
        isOpen = false;
        req.pause();
      },
    },
    { highWaterMark: 0 },
  );
}

/** The body that a parser has left in `req.body`. Only JSON is encoded again, because binary data does not survive decoding. */
function parsedBodyOf({ body, headers }: IncomingMessage & { readonly body?: unknown }): ReadableStream<Uint8Array> {
  const isJson = body !== undefined && /^application\/json\s*(;|$)/i.test(headers['content-type'] ?? '');
  return new ReadableStream<Uint8Array>(
    {
      pull(controller) {
        if (body instanceof Uint8Array) controller.enqueue(body);
        else if (isJson) controller.enqueue(Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)));
        else throw consumedBody();
        controller.close();
      },
    },
    { highWaterMark: 0 },
  );
}
