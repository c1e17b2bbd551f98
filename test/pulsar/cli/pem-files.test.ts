/** The encodings of a client's certificate and key. */
import { createPrivateKey } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { createAuthority } from '../../../src/https-sender/fake-target/index.js';
import { certificateOf } from '../../../src/pulsar/cli/credentials.js';

const { certificatePem, keyPem } = createAuthority().issue({ names: ['client'] });

function filesWith(certificate: Buffer | string, key: Buffer | string) {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-pem-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const files = { certFile: join(folder, 'cert.pem'), keyFile: join(folder, 'key.pem') };
  writeFileSync(files.certFile, certificate);
  writeFileSync(files.keyFile, key);
  return files;
}

it.each([
  ['UTF-16 with a byte order mark', (pem: string) => Buffer.from(`\ufeff${pem}`, 'utf16le')],
  ['a name in Latin-1', (pem: string) => Buffer.from(`friendlyName: M\xfcller\n${pem}`, 'latin1')],
  ['a zero byte at its end', (pem: string) => `${pem}\0`],
])('TLS accepts a certificate and a key from a file with %s', (_, saved) => {
  const read = certificateOf(filesWith(saved(certificatePem), saved(keyPem)));
  expect(read).toEqual({ cert: expect.stringContaining(certificatePem), key: expect.stringContaining(keyPem) });
  expect(() => createSecureContext(read)).not.toThrow();
});

it.each([
  ['UTF-16 without a byte order mark', Buffer.from(keyPem, 'utf16le')],
  ['DER', createPrivateKey(keyPem).export({ type: 'pkcs8', format: 'der' })],
])('a key in %s is refused with its file and the cause', (_, key) => {
  expect(() => certificateOf(filesWith(certificatePem, key))).toThrow(
    /key\.pem: .*like DER or UTF-16 without a byte order mark; save/,
  );
});
