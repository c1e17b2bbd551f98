/** Creates keys, certificates and tokens for test brokers. */
import { execFileSync } from 'node:child_process';
import { createHmac, generateKeyPairSync } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The paths of two PEM files: a private key (PKCS8) and a self-signed certificate, which is also the certificate authority. */
export interface Certificate {
  readonly keyFile: string;
  readonly certificateFile: string;
  readonly pem: string;
}

/** Creates a certificate for 127.0.0.1, localhost and *.pulsar.test, valid for two days. Needs openssl. */
export function makeCertificate(folder: string): Certificate {
  mkdirSync(folder, { recursive: true });
  const [keyFile, certificateFile, settings] = ['key.pem', 'certificate.pem', 'openssl.cnf'].map((name) =>
    join(folder, name),
  ) as [string, string, string];
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(keyFile, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  writeFileSync(
    settings,
    `[req]\ndistinguished_name=name\nx509_extensions=more\nprompt=no\n[name]\nCN=isthmus test\n[more]\n` +
      'subjectAltName=IP:127.0.0.1,DNS:localhost,DNS:*.pulsar.test\nbasicConstraints=critical,CA:true\n',
  );
  const args = ['req', '-x509', '-new', '-key', keyFile, '-days', '2', '-config', settings, '-out', certificateFile];
  execFileSync('openssl', args, { stdio: 'pipe' });
  return { keyFile, certificateFile, pem: readFileSync(certificateFile, 'utf8') };
}

/** Creates a certificate for a client, signed by `authority`. Its common name is the role. */
export function makeClientCertificate(folder: string, role: string, authority: Certificate): Omit<Certificate, 'pem'> {
  const [keyFile, requestFile, certificateFile] = ['key', 'request', 'certificate'].map((name) =>
    join(folder, `${role}-${name}.pem`),
  ) as [string, string, string];
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  writeFileSync(keyFile, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  const request = ['req', '-new', '-key', keyFile, '-subj', `/CN=${role}`, '-out', requestFile];
  const signed = ['x509', '-req', '-in', requestFile, '-days', '2', '-out', certificateFile, '-CAcreateserial'];
  const by = ['-CA', authority.certificateFile, '-CAkey', authority.keyFile];
  for (const args of [request, [...signed, ...by]]) execFileSync('openssl', args, { stdio: 'pipe' });
  return { keyFile, certificateFile };
}

export interface TokenOptions {
  /** The token expires after this number of seconds. A negative number creates an expired one. Default: it never expires. */
  readonly expiresInSeconds?: number;
}

/** Creates a JSON Web Token (HS256) for a role. */
export function makeToken(secret: Buffer, role: string, { expiresInSeconds }: TokenOptions = {}): string {
  const now = Math.floor(Date.now() / 1000);
  const expiry = expiresInSeconds === undefined ? {} : { exp: now + expiresInSeconds };
  const body = [{ alg: 'HS256' }, { sub: role, ...expiry }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return `${body}.${createHmac('sha256', secret).update(body).digest('base64url')}`;
}

/** Creates PEM files with a key pair for end-to-end encryption. */
export function makeEncryptionKey(folder: string, name: string): { publicKeyFile: string; privateKeyFile: string } {
  mkdirSync(folder, { recursive: true });
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const [publicKeyFile, privateKeyFile] = [`${name}.public.pem`, `${name}.private.pem`].map((file) =>
    join(folder, file),
  ) as [string, string];
  writeFileSync(publicKeyFile, publicKey.export({ type: 'spki', format: 'pem' }));
  writeFileSync(privateKeyFile, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  return { publicKeyFile, privateKeyFile };
}
