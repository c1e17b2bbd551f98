/** The server's end of the transport: authenticates a request, reads it, and gives it to `receive` or to another cluster. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import {
  checkFunction,
  checkInteger,
  checkObject,
  IsthmusError,
  isBytes,
  isRecord,
  messageOf,
  refuseArgument,
  show,
} from '../../modules/errors.js';
import { discardRest } from '../../platform/http/index.js';
import type { ClusterRequest, ClusterResponse, Receive } from '../index.js';
import { Callers } from './callers.js';
import { DEFAULT_MAX_BYTES, type HttpHandlerOptions } from './options.js';
import { readBody } from './read-body.js';
import { parseBody, REQUEST_TYPE, RESPONSE_TYPE } from './wire.js';

class RefusedRequest extends Error {
  constructor(
    readonly status: number,
    message: string,
    readonly headers: Readonly<Record<string, string>> = {},
  ) {
    super(message);
  }
}

/**
 * Returns a listener for node:http, node:https, Express or Fastify, which gives the requests of `httpPeer` to `receive`. It reads a body
 * only from a known cluster, and refuses a request under the name of another one. Throws `invalidArgument` for a missing token.
 */
export function httpHandler(
  receive: Receive<Uint8Array>,
  options: HttpHandlerOptions,
): (request: IncomingMessage, response: ServerResponse) => void {
  checkFunction('receive', receive);
  if (!isRecord(options as unknown)) refuseArgument('the type of the options', typeof options, 'an object');
  const callers = new Callers(options);
  const maxBodyBytes = checkInteger('maxBodyBytes', options.maxBodyBytes ?? DEFAULT_MAX_BYTES, 1);
  checkObject('forwardTo', options.forwardTo ?? {});
  const spokes = new Map(Object.entries(options.forwardTo ?? {}));
  for (const [name, spoke] of spokes) checkFunction(`forwardTo.${name}.send`, spoke?.send);

  async function answer(incoming: IncomingMessage): Promise<ClusterResponse> {
    const names = callers.identify(incoming);
    if (names.length === 0) {
      const remedy = 'give httpPeer a credential that is in `tokens` or `certificates` of this httpHandler';
      const message = `the request has no known token or trusted certificate: ${remedy}`;
      throw new RefusedRequest(401, message, { 'www-authenticate': 'Bearer' });
    }
    if (incoming.method !== 'POST') throw new RefusedRequest(405, 'the method must be POST', { allow: 'POST' });
    if (incoming.headers['content-type'] !== REQUEST_TYPE) {
      throw new RefusedRequest(415, `the content type must be ${REQUEST_TYPE}: send with httpPeer`);
    }
    const { request, forwardTo } = parseBody(await bodyOf(incoming, maxBodyBytes));
    if (!names.some((name) => callers.maySendAs(name, request.from))) {
      const found = `the credential of ${show(names[0])} may not send as ${show(request.from)}`;
      throw new RefusedRequest(
        403,
        `${found}: give each cluster its own credential, or list a hub's senders in \`hubs\``,
      );
    }
    return forwardTo === undefined ? receive(request) : forward(request, forwardTo);
  }

  async function forward(request: ClusterRequest<Uint8Array>, name: string): Promise<ClusterResponse> {
    const spoke = spokes.get(name);
    if (spoke === undefined) {
      throw new RefusedRequest(
        404,
        `no request is passed on to ${show(name)} here: add it to \`forwardTo\` of the hub`,
      );
    }
    try {
      return await spoke.send(request);
    } catch (cause) {
      throw new RefusedRequest(502, `the hub could not pass the request on to ${show(name)}: ${messageOf(cause)}`);
    }
  }

  return (incoming, response) => {
    void answer(incoming)
      .then((text) => respond(response, 200, text))
      .catch((error: unknown) => {
        const { status, message, headers } = refusalOf(error);
        respond(response, status, message, headers);
        discardRest(incoming);
      });
  };
}

async function bodyOf(incoming: IncomingMessage, maxBytes: number): Promise<Buffer> {
  const body = incoming.readableDidRead ? bodyFromParser(incoming) : await readBody(incoming, maxBytes);
  if (body !== undefined && body.length <= maxBytes) return body;
  throw new RefusedRequest(413, `the request has more than ${maxBytes} bytes: raise \`maxBodyBytes\` of httpHandler`);
}

/** A parser for raw bodies leaves the bytes in `body`. No other parser keeps them intact. */
function bodyFromParser({ body }: IncomingMessage & { readonly body?: unknown }): Buffer {
  if (isBytes(body)) return Buffer.from(body.buffer, body.byteOffset, body.length);
  const remedy = `mount httpHandler before that parser, or let the parser skip ${REQUEST_TYPE}`;
  throw new RefusedRequest(500, `a body parser has read the request before the handler: ${remedy}`);
}

function refusalOf(error: unknown): RefusedRequest {
  if (error instanceof RefusedRequest) return error;
  const isMalformed = error instanceof IsthmusError && (error.code === 'invalidArgument' || error.code === 'tooLarge');
  return new RefusedRequest(isMalformed ? 400 : 500, messageOf(error));
}

function respond(
  response: ServerResponse,
  status: number,
  text: string,
  headers: RefusedRequest['headers'] = {},
): void {
  // A middleware with a timeout can have responded already.
  if (response.headersSent) return;
  const length = Buffer.byteLength(text);
  response.writeHead(status, { ...headers, 'content-type': RESPONSE_TYPE, 'content-length': length }).end(text);
}
