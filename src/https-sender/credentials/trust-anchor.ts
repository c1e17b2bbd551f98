/** A short text that identifies the certificates that a remote trusts. Credentials are bound to it. */
import { createHash, X509Certificate } from 'node:crypto';
import { IsthmusError } from '../../modules/errors.js';
import { fromBase64 } from './bytes.js';

const SYSTEM_ROOTS = 'system-roots';
const BEGIN = '-----BEGIN CERTIFICATE-----';
const END = '-----END CERTIFICATE-----';
const MAX_PEM_BYTES = 64 * 1024;
const MAX_CERTIFICATES = 16;

/**
 * Returns `system-roots` without certificates, otherwise the SHA-512 of the certificates as 128 hex digits. Their order
 * matters, their line breaks do not. Throws `invalidArgument` for an invalid bundle.
 */
export function trustAnchorOf(caPem: string | undefined): string {
  if (caPem === undefined) return SYSTEM_ROOTS;
  const hash = createHash('sha512');
  for (const certificate of splitPem(caPem)) hash.update(toPem(certificate));
  return hash.digest('hex');
}

/** Throws `invalidArgument` unless the value consists of 1 to 16 readable X.509 certificates in PEM, in at most 64 KiB. */
export function checkCaPem(value: unknown): string {
  if (typeof value !== 'string') refuse('must be text');
  for (const [i, certificate] of splitPem(value).entries()) {
    try {
      new X509Certificate(certificate);
    } catch (cause) {
      throw new IsthmusError('invalidArgument', `CA bundle: certificate ${i + 1} is not X.509`, { cause });
    }
  }
  return value;
}

function splitPem(pem: string): Buffer[] {
  if (Buffer.byteLength(pem) > MAX_PEM_BYTES) refuse(`must have at most ${MAX_PEM_BYTES} bytes`);
  const lines = pem.split('\n').map((line) => line.trim());
  const parts = lines.join('').split(END);
  if (parts.pop() !== '' || !parts.every((part) => part.startsWith(BEGIN))) {
    refuse('must be certificates in PEM and nothing else');
  }
  if (parts.length < 1 || parts.length > MAX_CERTIFICATES) {
    refuse(`has ${parts.length} certificates, must have 1..${MAX_CERTIFICATES}`);
  }
  return parts.map((part, i) => fromBase64(part.slice(BEGIN.length)) ?? refuse(`certificate ${i + 1} is not base64`));
}

function toPem(certificate: Buffer): string {
  const lines = certificate.toString('base64').match(/.{1,64}/g) ?? [];
  return `${[BEGIN, ...lines, END].join('\n')}\n`;
}

function refuse(rule: string): never {
  throw new IsthmusError('invalidArgument', `CA bundle: ${rule}`);
}
