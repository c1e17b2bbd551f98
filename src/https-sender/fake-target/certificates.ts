/** Creates temporary certificates (RFC 5280) for tests, with keys that exist only in memory. */
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { isIP } from 'node:net';

const DAY_MS = 86_400_000;

/** The names and the validity of a server certificate. */
export interface CertificateOptions {
  /** Host names and IPv4 addresses; default `localhost` and `127.0.0.1`. */
  readonly names?: readonly string[];
  /** The end of validity in milliseconds since the epoch; default 30 days from now. It must be before 2050. */
  readonly toMs?: number;
}

/** A certificate and its private key, in PEM. */
export interface ServerCertificate {
  readonly certificatePem: string;
  readonly keyPem: string;
}

/** Issues certificates for test servers. `pem` is the certificate that clients must trust. */
export interface CertificateAuthority {
  readonly pem: string;
  issue(options?: CertificateOptions): ServerCertificate;
}

/** Creates a certificate authority for tests. Its key exists only in memory. */
export function createAuthority(name = 'isthmus test authority'): CertificateAuthority {
  const authority = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const certify = (subject: string, key: KeyObject, toMs: number, extension: Buffer): string => {
    const content = sequence(
      der(0xa0, der(0x02, Buffer.from([2]))),
      der(0x02, Buffer.from([1])),
      ECDSA_SHA256,
      nameOf(name),
      sequence(utcTime(toMs - 60 * DAY_MS), utcTime(toMs)),
      nameOf(subject),
      key.export({ type: 'spki', format: 'der' }),
      der(0xa3, sequence(extension)),
    );
    const signature = der(0x03, Buffer.from([0]), sign('sha256', content, authority.privateKey));
    const lines = sequence(content, ECDSA_SHA256, signature)
      .toString('base64')
      .match(/.{1,64}/g);
    return ['-----BEGIN CERTIFICATE-----', ...(lines ?? []), '-----END CERTIFICATE-----', ''].join('\n');
  };
  return {
    pem: certify(name, authority.publicKey, Date.now() + 30 * DAY_MS, IS_AUTHORITY),
    issue({ names = ['localhost', '127.0.0.1'], toMs = Date.now() + 30 * DAY_MS } = {}) {
      const own = generateKeyPairSync('ec', { namedCurve: 'P-256' });
      const alternatives = names.map((each) =>
        isIP(each) === 4 ? der(0x87, Buffer.from(each.split('.').map(Number))) : der(0x82, Buffer.from(each)),
      );
      const extension = sequence(objectId('551d11'), der(0x04, sequence(...alternatives)));
      return {
        certificatePem: certify(`server of ${name}`, own.publicKey, toMs, extension),
        keyPem: own.privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
      };
    },
  };
}

/** A value in DER (X.690): its type, its length and its content. */
function der(type: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([type, ...size]), content]);
}

const sequence = (...parts: readonly Uint8Array[]): Buffer => der(0x30, ...parts);
const objectId = (hex: string): Buffer => der(0x06, Buffer.from(hex, 'hex'));
const nameOf = (text: string): Buffer =>
  sequence(der(0x31, sequence(objectId('550403'), der(0x0c, Buffer.from(text)))));
const utcTime = (ms: number): Buffer =>
  der(0x17, Buffer.from(`${new Date(ms).toISOString().slice(2, 19).replaceAll(/[-:T]/g, '')}Z`));

const ECDSA_SHA256 = sequence(objectId('2a8648ce3d040302'));
/** The critical extension `basicConstraints` with the value CA:TRUE. */
const IS_AUTHORITY = sequence(
  objectId('551d13'),
  der(0x01, Buffer.from([0xff])),
  der(0x04, sequence(der(0x01, Buffer.from([0xff])))),
);
