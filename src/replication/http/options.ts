/** The options of both ends of the transport. */
import type { Peer } from '../index.js';

/** Holds the longest header of a request together with the largest batch of a ready store, or a response for the widest topic. */
export const DEFAULT_MAX_BYTES = 64 * 2 ** 20;

/** The options of `httpPeer`. It needs a `token`, or a `cert` with its `key`. */
export interface HttpPeerOptions {
  /** The bearer token by which the other cluster knows this cluster. Undefined is refused, because it shows an unset variable. */
  readonly token?: string | undefined;
  /** The certificates of the authorities that may sign the server's certificate, as PEM. Default: those that Node trusts. */
  readonly ca?: string | Uint8Array | undefined;
  /** The client certificate of this cluster, as PEM. */
  readonly cert?: string | Uint8Array | undefined;
  /** The private key of `cert`, as PEM. */
  readonly key?: string | Uint8Array | undefined;
  /** The name of the peer, if the URL is that of a hub. The hub passes each request on to that cluster. */
  readonly forwardTo?: string | undefined;
  /** A request fails when its connection has moved no bytes for so long. Default 30,000. */
  readonly timeoutMs?: number | undefined;
  /** A longer response fails its request. Default 64 MiB. */
  readonly maxResponseBytes?: number | undefined;
  /** Other hosts to which the peer may redirect, as `name` or `name:port`. They receive the token too. */
  readonly allowedHosts?: readonly string[] | undefined;
  /** Allows `http:` to other machines, for example because a service mesh or a tunnel encrypts the traffic. Default false. */
  readonly allowPlainHttp?: boolean | undefined;
}

/** The options of `httpHandler`. It needs `tokens` or `certificates` for at least one cluster. */
export interface HttpHandlerOptions {
  /** The token of each cluster that may call, or a list of its tokens. Undefined is refused, because it shows an unset variable. */
  readonly tokens?: Readonly<Record<string, string | undefined | readonly (string | undefined)[]>> | undefined;
  /** The DNS name in the client certificate of each cluster that may call. The server needs `requestCert` and `ca`. */
  readonly certificates?: Readonly<Record<string, string>> | undefined;
  /** Makes this cluster a hub: each caller may have its requests passed on to these peers. */
  readonly forwardTo?: Readonly<Record<string, Pick<Peer<Uint8Array>, 'send'>>> | undefined;
  /** For each hub, the senders whose requests it may bring. Any other caller may send only under its own name. */
  readonly hubs?: Readonly<Record<string, readonly string[]>> | undefined;
  /** A longer request gets the status 413. Default 64 MiB. */
  readonly maxBodyBytes?: number | undefined;
}
