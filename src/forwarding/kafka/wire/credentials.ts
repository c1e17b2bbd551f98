/** Makes a refused token fail, and keeps secrets out of messages. */
import { withoutSecrets } from '../../../platform/index.js';
import type { KafkaClientOptions, KafkaSaslOptions } from '../types.js';

/** A broker refuses a token with a challenge that has a `status` (RFC 7628). The client takes that for a success. */
export function withTokenCheck(sasl: KafkaSaslOptions | undefined): KafkaSaslOptions | undefined {
  if (sasl?.mechanism !== 'OAUTHBEARER' || sasl.authBytesValidator !== undefined) return sasl;
  const authBytesValidator: KafkaSaslOptions['authBytesValidator'] = (bytes, done) => {
    const status = /"status"\s*:\s*"(\w+)"/.exec(`${bytes}`)?.[1];
    if (status === undefined) done(null, bytes);
    else done(new Error(`SASL authentication failed with ${status}: the token may be wrong or expired`));
  };
  // The client reads the options for each authentication, so a token that the user replaces must stay visible.
  return Object.create(sasl, { authBytesValidator: { value: authBytesValidator } });
}

/** Node quotes an option of the wrong type, and a broker or an authenticator can quote what it refuses. */
export function withoutCredentials(message: string, { sasl, tls }: KafkaClientOptions): string {
  const secrets: unknown[] = [sasl?.password, sasl?.token, tls?.passphrase, tls?.key].flat();
  const printable = secrets.filter(
    (secret) => typeof secret === 'string' || typeof secret === 'number' || Buffer.isBuffer(secret),
  );
  return withoutSecrets(message, ...printable.map(String));
}
