/**
 * Divides a text with several URLs into one URL for each host. Besides a list, it accepts the form of Pulsar's clients, in which
 * the hosts share the scheme and the path: `pulsar://a:6650,b:6650/`. It does not check the URLs.
 */
export function splitHosts(text: string): readonly string[] {
  return text
    .trim()
    .split(/[\s,;](?=[a-z+]{1,20}:\/\/)/i)
    .flatMap((url) => {
      const [, scheme, hosts = '', path] = /^([a-z+]+:\/\/)([^/@]*)(\/.*)?$/is.exec(url.trim()) ?? [];
      const names = hosts.split(/[,;]/).flatMap((host) => host.trim() || []);
      if (scheme === undefined || names.length === 0) return [url];
      return names.map((host) => `${scheme}${host}${path?.replace(/[,;]$/, '') ?? ''}`);
    });
}
