/** The rule on `http:`. Each request has the token and can have messages, so it leaves this machine only if it is encrypted. */

/** The names and addresses that lead to this machine, as `URL` spells them. A connection to the unspecified address does too. */
const OWN_HOSTS = [
  /^(.+\.)?localhost\.?$/,
  /^(127(\.\d+){3}|0\.0\.0\.0)$/,
  /^\[(::1?|::ffff:7f[\da-f]{2}:[\da-f]{1,4})\]$/,
];

/** True if the application has declared that `http:` is safe, or carries the requests with a `fetch` of its own. */
export function isPlainHttpAllowed(allowPlainHttp: unknown, fetch: typeof globalThis.fetch | undefined): boolean {
  return allowPlainHttp === true || (fetch !== undefined && fetch !== globalThis.fetch);
}

/** Returns why no request may go to the URL; undefined if it may. */
export function plainHttpRefusal({ protocol, hostname, host }: URL, isAllowed: boolean): string | undefined {
  if (protocol !== 'http:' || isAllowed || OWN_HOSTS.some((own) => own.test(hostname))) return undefined;
  const remedy = 'use https:, or set `allowPlainHttp: true` if a service mesh or a tunnel protects the traffic';
  return `http: would send the token to ${host} in plain text; ${remedy}`;
}
