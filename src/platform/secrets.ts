/** Removes secrets from texts that go into errors and logs. */

/** A shorter secret can be an ordinary word. Replacing it would damage responses whose words the caller reads. */
const LEAST_SECRET_LENGTH = 16;

/** Replaces secrets in the response of a server, which can quote the request. */
export function withoutSecrets(text: string, ...secrets: readonly string[]): string {
  return secrets
    .filter((secret) => secret.length >= LEAST_SECRET_LENGTH)
    .reduce((rest, secret) => rest.replaceAll(secret, '[secret]'), text);
}

/** Removes the user and the password from a URL. The URL can be invalid, so all before the last `@` is removed. */
export function withoutLogin(url: string): string {
  return String(url).replace(/^([a-z+]+:\/\/)?.*@/is, '$1...@');
}
