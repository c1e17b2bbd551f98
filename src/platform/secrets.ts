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

const LONG_SECRET = 8;

/** A short secret can be part of a word or an address by chance. Hiding it there would garble the text, and show it. */
export function secretPattern(secret: string): string | RegExp {
  if (secret.length >= LONG_SECRET) return secret;
  const literal = secret.replace(/\W/g, '\\$&');
  // SASL PLAIN puts a zero byte before the password, and a quotation escapes that byte.
  const start = String.raw`(?:(?<!\w[.-]?)|(?<=\\u0000|\\x00))`;
  return new RegExp(String.raw`${start}${literal}(?![.-]?\w)`, 'g');
}
