/** Says what has failed on the way to a peer, and what to do. */
import { isRecord, messageOf } from '../../modules/errors.js';
import { REQUEST_TYPE } from './wire.js';

/** By the code of the error. The first match counts. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [/^ERR_TLS_CERT_ALTNAME_INVALID$/, "use a host in the URL that the server's certificate names"],
  [/^CERT_(HAS_EXPIRED|NOT_YET_VALID)$/, "renew the server's certificate, or correct the clock"],
  [/^ERR_SSL_.*ALERT_.*(CERTIFICATE|UNKNOWN_CA)/, 'give httpPeer a valid `cert` and `key` that the server trusts'],
  [/SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY)/, "give httpPeer the authority of the server's certificate as `ca`"],
  [/^(EPROTO|ERR_SSL_WRONG_VERSION_NUMBER)$/, 'check that this port serves TLS'],
  [/^(ECONNREFUSED|ENOTFOUND)$/, 'check the URL, and that the peer runs'],
  [
    /^(ECONNRESET|EPIPE)$/,
    'if it lasts, check the scheme of the URL, the client certificate, and the size limit of a proxy',
  ],
];

export function codeOf(error: unknown): string {
  return isRecord(error) && typeof error.code === 'string' ? error.code : '';
}

export function describeError(error: unknown): string {
  const code = codeOf(error);
  // If all addresses of a name fail, the error has no message.
  const finding = messageOf(error).trim() || code;
  const [, remedy] = REMEDIES.find(([codes]) => codes.test(code)) ?? [];
  return remedy === undefined ? finding : `${finding}: ${remedy}`;
}

/** Describes a response that does not come from `httpHandler`. It does not quote the body, which can echo the token. */
export function describeForeignResponse(status: number, type: string | undefined, requestBytes: number): string {
  const content = type?.startsWith('text/html') ? ' with an HTML page' : '';
  return `status ${status}${content}, which does not come from httpHandler: ${remedyFor(status, requestBytes)}`;
}

function remedyFor(status: number, requestBytes: number): string {
  if (status === 401 || status === 403)
    return 'let the proxy or middleware pass the request with its Authorization header';
  if (status === 413) {
    return `let the proxy or body parser accept ${requestBytes} bytes; in nginx, raise \`client_max_body_size\``;
  }
  if (status === 415) return `let the server accept ${REQUEST_TYPE}; in Fastify, use \`addContentTypeParser\``;
  if (status >= 500) return 'check that the peer runs, and that its proxy reaches it';
  return 'check that the URL has the path of the handler';
}
