/**
 * The body of a request. Numbers are unsigned and big-endian, and texts are UTF-8.
 *
 * | bytes | content |
 * | --- | --- |
 * | 2 | the version |
 * | 2 | the length of the route |
 * | 4 | the length of the header |
 * | 4 | the number of batches |
 * | 4 for each batch | its length |
 * | the rest | the route as JSON, the header, and the batches |
 */
import { checkInteger, checkVersion, IsthmusError, isBytes, isRecord, refuseArgument } from '../../modules/errors.js';
import type { ClusterRequest } from '../index.js';

/** The usual body parsers leave this type alone. */
export const REQUEST_TYPE = 'application/vnd.isthmus.request';
/** Marks each response of the handler, also a refusal. A response of any other type comes from another program. */
export const RESPONSE_TYPE = 'application/vnd.isthmus.response';

const VERSION = 1;
const AT = { version: 0, routeLength: 2, headerLength: 4, count: 8, lengths: 12 };
const LENGTH_BYTES = 4;
const MAX_ROUTE_BYTES = 0xffff;
/** The limit of `receive`. It applies here already, because the view of an empty batch takes far more memory than its length. */
const MAX_BATCHES = 2 ** 20;

/** Readers ignore unknown fields. */
interface Route {
  readonly from: string;
  readonly forwardTo: string | undefined;
}

export interface RoutedRequest {
  readonly request: ClusterRequest<Uint8Array>;
  /** The cluster to which a hub is to pass the request on. */
  readonly forwardTo: string | undefined;
}

export function formatBody({ request: { from, header, batches }, forwardTo }: RoutedRequest): Buffer {
  const route = JSON.stringify({ from, forwardTo } satisfies Route);
  const routeLength = checkInteger('the length of the cluster names', Buffer.byteLength(route), 0, MAX_ROUTE_BYTES);
  const headerLength = Buffer.byteLength(header);
  let batchBytes = 0;
  for (const batch of batches) {
    // The error names only the type, because a batch is the data of a user.
    if (!isBytes(batch))
      refuseArgument('the type of a batch', typeof batch, 'Uint8Array, because httpPeer carries bytes');
    batchBytes += batch.length;
  }

  let offset = AT.lengths + LENGTH_BYTES * batches.length;
  const body = Buffer.allocUnsafe(offset + routeLength + headerLength + batchBytes);
  body.writeUInt16BE(VERSION, AT.version);
  body.writeUInt16BE(routeLength, AT.routeLength);
  body.writeUInt32BE(headerLength, AT.headerLength);
  body.writeUInt32BE(batches.length, AT.count);
  offset += body.write(route, offset);
  offset += body.write(header, offset);
  let lengthAt = AT.lengths;
  for (const batch of batches) {
    lengthAt = body.writeUInt32BE(batch.length, lengthAt);
    body.set(batch, offset);
    offset += batch.length;
  }
  return body;
}

/** The batches are views of the body. Throws `invalidArgument` for a malformed body or a later version. */
export function parseBody(body: Buffer): RoutedRequest {
  if (body.length < AT.lengths) throw malformed(`it has only ${body.length} bytes`);
  checkVersion('the body of the request', body.readUInt16BE(AT.version), VERSION, 'invalidArgument');
  const count = checkInteger('the number of batches in the request', body.readUInt32BE(AT.count), 0, MAX_BATCHES);
  const routeAt = AT.lengths + LENGTH_BYTES * count;
  const headerAt = routeAt + body.readUInt16BE(AT.routeLength);
  const batchesAt = headerAt + body.readUInt32BE(AT.headerLength);
  if (batchesAt > body.length) throw malformed('it ends before its first batch');

  const { buffer, byteOffset } = body;
  const batches: Uint8Array[] = [];
  let offset = batchesAt;
  for (let lengthAt = AT.lengths; lengthAt < routeAt; lengthAt += LENGTH_BYTES) {
    const length = body.readUInt32BE(lengthAt);
    if (offset + length > body.length) throw malformed('it ends within a batch');
    batches.push(new Uint8Array(buffer, byteOffset + offset, length));
    offset += length;
  }
  if (offset < body.length) throw malformed('it goes on after its last batch');

  const { from, forwardTo } = parseRoute(body.toString('utf8', routeAt, headerAt));
  return { request: { from, header: body.toString('utf8', headerAt, batchesAt), batches }, forwardTo };
}

function parseRoute(text: string): Route {
  let route: unknown;
  try {
    route = JSON.parse(text);
  } catch {
    throw malformed('its route is not JSON');
  }
  if (!isRecord(route) || typeof route.from !== 'string') throw malformed('it names no sender');
  const { from, forwardTo } = route;
  if (forwardTo !== undefined && typeof forwardTo !== 'string') throw malformed('its `forwardTo` is no name');
  return { from, forwardTo };
}

function malformed(finding: string): IsthmusError {
  return new IsthmusError('invalidArgument', `the body is not that of httpPeer, because ${finding}`);
}
