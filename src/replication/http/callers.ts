/** Finds out which cluster has made a request, and under which names it may send. */
import type { IncomingMessage } from 'node:http';
import { TLSSocket } from 'node:tls';
import { checkList, checkObject, IsthmusError, isRecord, refuseArgument, show } from '../../modules/errors.js';
import { bearerIdentity } from '../../platform/http/index.js';
import type { HttpHandlerOptions } from './options.js';
import { requiredToken } from './token.js';

export class Callers {
  readonly #ownerOfToken: (authorization: string | null) => string | undefined;
  readonly #certificates: readonly (readonly [cluster: string, dnsName: string])[];
  readonly #hubs = new Map<string, ReadonlySet<string>>();

  /** Throws `invalidArgument` for a missing or malformed credential, and for a credential of two clusters. */
  constructor({ tokens = {}, certificates = {}, hubs = {} }: HttpHandlerOptions) {
    this.#ownerOfToken = bearerIdentity(checkedTokens(tokens));
    this.#certificates = checkedCertificates(certificates);
    const clusters = new Set([...Object.keys(tokens), ...Object.keys(certificates)]);
    if (clusters.size === 0) {
      throw new IsthmusError(
        'invalidArgument',
        'httpHandler needs `tokens` or `certificates` for at least one cluster',
      );
    }
    checkObject('hubs', hubs);
    for (const [hub, senders] of Object.entries(hubs)) {
      if (!clusters.has(hub)) refuseArgument('a name in hubs', hub, 'a name in `tokens` or `certificates`');
      checkList(`hubs.${hub}`, senders);
      this.#hubs.set(hub, new Set(senders));
    }
  }

  /** Returns the clusters whose credentials the request has. One certificate can have the DNS names of several clusters. */
  identify({ headers, socket }: IncomingMessage): string[] {
    const owner = this.#ownerOfToken(headers.authorization ?? null);
    if (owner !== undefined) return [owner];
    // With `rejectUnauthorized: false`, a server also accepts certificates that no trusted authority has signed.
    const certificate = socket instanceof TLSSocket && socket.authorized ? socket.getPeerX509Certificate() : undefined;
    return this.#certificates
      .filter(([, dnsName]) => certificate?.checkHost(dnsName, { wildcards: false }) !== undefined)
      .map(([cluster]) => cluster);
  }

  maySendAs(caller: string, from: string): boolean {
    return caller === from || this.#hubs.get(caller)?.has(from) === true;
  }
}

function checkedTokens(tokens: unknown): Record<string, string[]> {
  // The error names only the type, because the value can be a token.
  if (!isRecord(tokens)) refuseArgument('the type of tokens', typeof tokens, 'an object with a token for each cluster');
  const lists = Object.entries(tokens).map(([cluster, given]): [string, string[]] => {
    const [first, ...others] = [given].flat();
    return [cluster, [first, ...others].map((token) => requiredToken(`tokens.${cluster}`, token))];
  });
  return Object.fromEntries(lists);
}

function checkedCertificates(certificates: Readonly<Record<string, string>>): [string, string][] {
  checkObject('certificates', certificates);
  const owners = new Map<string, string>();
  for (const [cluster, dnsName] of Object.entries(certificates)) {
    // For OpenSSL, a name with a leading dot matches all its subdomains.
    if (typeof dnsName !== 'string' || !/^[\w-][\w.-]*$/.test(dnsName)) {
      const rule = 'must be the DNS name in the client certificate of that cluster, such as west.example.com';
      throw new IsthmusError('invalidArgument', `certificates.${cluster} ${rule}`);
    }
    const owner = owners.get(dnsName.toLowerCase());
    if (owner !== undefined)
      refuseArgument(`certificates.${cluster}`, dnsName, `another name than that of ${show(owner)}`);
    owners.set(dnsName.toLowerCase(), cluster);
  }
  return Object.entries(certificates);
}
