import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createAuthority } from '../../../src/https-sender/fake-target/index.js';
import { parseConfig } from '../../../src/pulsar/cli/config/index.js';
import { ConfiguredCluster } from '../../../src/pulsar/cli/configured-cluster.js';

it.each([
  ['UTF-8', (pem: string) => pem],
  ['UTF-16', (pem: string) => Buffer.from(`\ufeff${pem}`, 'utf16le')],
  ['a name in Latin-1', (pem: string) => Buffer.from(`friendlyName: M\xfcller\n${pem}`, 'latin1')],
])('after a caFile was replaced by a file with %s, new connections trust its authority', async (_, saved) => {
  const authority = createAuthority();
  const { certificatePem: cert, keyPem: key } = authority.issue({ names: ['127.0.0.1'] });
  const server = createServer({ cert, key }, (_, response) => response.end('[]')).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-cluster-'));
  const caFile = join(folder, 'ca.pem');
  writeFileSync(caFile, createAuthority('another').pem);
  const a = { serviceUrls: `pulsar+ssl://${address}`, adminUrls: `https://${address}`, caFile };
  const b = { serviceUrls: 'pulsar://b', adminUrls: 'http://b' };
  const config = parseConfig(JSON.stringify({ clusters: { a, b }, topics: ['t/n/x'] }), 'isthmus.yaml');
  const cluster = new ConfiguredCluster('a', config.clusters.get('a') ?? expect.unreachable(), config);
  onTestFinished(async () => {
    await cluster.close();
    server.close();
    rmSync(folder, { recursive: true });
  });
  const answers = () => Promise.all([cluster.admin.persistentTopics('t/n'), cluster.client.maxMessageBytes()]);
  const untrusted = { reason: expect.stringContaining('certificate') };
  expect(await answers()).toMatchObject([untrusted, untrusted]);
  writeFileSync(caFile, saved(authority.pem));
  // The TLS handshake succeeds. A frame error is expected, because the test server does not speak Pulsar's protocol.
  expect(await answers()).toMatchObject([{ type: 'ok' }, { reason: expect.stringContaining('frame') }]);
});
