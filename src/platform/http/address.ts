import { IsthmusError, show } from '../../modules/errors.js';
import { plainHttpRefusal } from './plain-http.js';
import { isHost, type PeerAddress } from './redirects.js';

/** Throws `invalidArgument` unless requests may go to the address. `where` precedes the name of the option in the error. */
export function checkedAddress(
  where: string,
  address: string,
  allowedHosts: readonly string[],
  allowPlainHttp: boolean,
): PeerAddress {
  const refuse = (rule: string): never => {
    throw new IsthmusError('invalidArgument', `${where}${rule}`);
  };
  // The error does not quote the URL, because a URL may contain a credential.
  const url = URL.parse(address) ?? refuse('url is not an absolute URL');
  if (url.protocol !== 'http:' && url.protocol !== 'https:')
    refuse(`url is of scheme ${url.protocol}, not http: or https:`);
  if (url.username !== '' || url.password !== '') refuse('url contains a credential; set `token` instead');
  for (const host of allowedHosts) {
    if (!isHost(host)) refuse(`allowedHosts has ${show(host)}: a host is a name or name:port`);
  }
  const refusal = plainHttpRefusal(url, allowPlainHttp);
  if (refusal !== undefined) refuse(`url: ${refusal}`);
  return { url, allowedHosts: [...allowedHosts], allowPlainHttp };
}
