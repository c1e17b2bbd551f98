/** The sender's end of the transport. */
import { checkInteger, checkList, isRecord, refuseArgument } from '../../modules/errors.js';
import { checkedAddress, MAX_REDIRECTS, type PeerAddress, redirectTarget } from '../../platform/http/index.js';
import { withoutSecrets } from '../../platform/index.js';
import type { ClusterResponse, Peer } from '../index.js';
import { Connections, type HttpResponse } from './connections.js';
import { checkedCredentials } from './credentials.js';
import { describeError, describeForeignResponse } from './failures.js';
import { DEFAULT_MAX_BYTES, type HttpPeerOptions } from './options.js';
import { formatBody, REQUEST_TYPE, RESPONSE_TYPE } from './wire.js';

const DEFAULT_TIMEOUT_MS = 30_000;
/** The longest delay that a timer supports. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;
const MAX_REASON_LENGTH = 1_000;

/**
 * Returns a peer for `replicateCluster`, whose `httpHandler` listens at the URL. Another machine needs `https:`. Its connections stay
 * open, and need no closing. Throws `invalidArgument` for an invalid URL or a missing credential. No error shows the token.
 *
 * @example
 * ```ts
 * const west = httpPeer('https://west.example.com:8443', { token: process.env.EAST_TOKEN });
 * ```
 */
export function httpPeer(url: string, options: HttpPeerOptions): Peer<Uint8Array> {
  // The error names only the type, because the value can be a token.
  if (!isRecord(options as unknown)) refuseArgument('the type of the options', typeof options, 'an object');
  const {
    forwardTo,
    allowedHosts = [],
    timeoutMs = DEFAULT_TIMEOUT_MS,
    maxResponseBytes = DEFAULT_MAX_BYTES,
  } = options;
  checkList('allowedHosts', allowedHosts);
  if (forwardTo !== undefined && typeof forwardTo !== 'string')
    refuseArgument('forwardTo', forwardTo, 'the name of a cluster');
  const address = checkedAddress('', url, allowedHosts, options.allowPlainHttp === true);
  const { token, secureContext } = checkedCredentials(address.url, options);
  const connections = new Connections({
    headers: { 'content-type': REQUEST_TYPE, ...(token !== undefined && { authorization: `Bearer ${token}` }) },
    secureContext,
    timeoutMs: checkInteger('timeoutMs', timeoutMs, 1, MAX_TIMEOUT_MS),
    maxResponseBytes: checkInteger('maxResponseBytes', maxResponseBytes, 1),
  });

  return {
    async send(request) {
      const body = formatBody({ request, forwardTo });
      try {
        return textOf(await postWithRedirects(connections, address, body), body.length);
      } catch (error) {
        const reason = withoutSecrets(describeError(error), token ?? '').slice(0, MAX_REASON_LENGTH);
        throw new Error(`the request to ${address.url.host} has failed: ${reason}`);
      }
    },
  };
}

async function postWithRedirects(connections: Connections, address: PeerAddress, body: Buffer): Promise<HttpResponse> {
  let { url } = address;
  for (let hops = 0; hops <= MAX_REDIRECTS; hops++) {
    const response = await connections.post(url, body);
    const { status, headers } = response;
    if (status < 300 || status > 399) return response;
    const target = redirectTarget(address, url, { status, location: headers.location ?? null });
    if (typeof target === 'string') throw new Error(target);
    url = target;
  }
  throw new Error(`more than ${MAX_REDIRECTS} redirects`);
}

function textOf({ status, headers, body }: HttpResponse, requestBytes: number): ClusterResponse {
  const type = headers['content-type'];
  // A proxy can add a character set to the type.
  if (!type?.startsWith(RESPONSE_TYPE)) throw new Error(describeForeignResponse(status, type, requestBytes));
  if (status !== 200) throw new Error(`status ${status}: ${body.toString()}`);
  return body.toString();
}
