/** The transport on TLS, and the life of its connections. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer as createPlainServer } from 'node:http';
import { createServer, type ServerOptions } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, describe, expect, it } from 'vitest';
import { type Certificate, makeCertificate, makeClientCertificate } from '../../../scripts/real-brokers/secrets.js';
import { type HttpHandlerOptions, httpHandler, httpPeer } from '../../../src/replication/http/index.js';
import { serve } from '../../support/http.js';
import { listen, REQUEST, recorder, TOKEN, TOKENS } from './support.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-http-'));
afterAll(() => rmSync(folder, { recursive: true }));
const authority = makeCertificate(join(folder, 'trusted'));
const ca = authority.pem;
const CERTIFICATES = { certificates: { east: 'east.example', north: 'north.example' } };

function pemOf({ certificateFile, keyFile }: Omit<Certificate, 'pem'>) {
  return { cert: readFileSync(certificateFile), key: readFileSync(keyFile) };
}

const clientOf = (name: string, signer = authority) => ({ ca, ...pemOf(makeClientCertificate(folder, name, signer)) });

async function serveTls(options: HttpHandlerOptions, tls: ServerOptions = {}): Promise<string> {
  const server = createServer({ ...pemOf(authority), ...tls }, httpHandler(recorder().receive, options));
  return `https://127.0.0.1:${await listen(server)}`;
}

describe('the transport on TLS', () => {
  it('a request needs a trusted certificate of the server, and each error names the remedy', async () => {
    const url = await serveTls(TOKENS);
    const send = (to: string, options = {}) => httpPeer(to, { token: TOKEN, ...options }).send(REQUEST);
    expect(await send(url, { ca })).toBe('{}');
    await expect(send(url)).rejects.toThrow("the authority of the server's certificate as `ca`");
    await expect(send(await serveTls(TOKENS, clientOf('other.example')), { ca })).rejects.toThrow(
      'use a host in the URL',
    );
    await expect(send(url.replace('https', 'http'))).rejects.toThrow('check the scheme of the URL');
    const plain = await serve(() => undefined);
    await expect(send(plain.replace('http', 'https'))).rejects.toThrow('check that this port serves TLS');
  });

  it('a client certificate names its cluster, on kept and on resumed connections', async () => {
    const url = await serveTls(CERTIFICATES, { ca, requestCert: true });
    const east = httpPeer(url, clientOf('east.example'));
    for (const count of [1, 1, 3]) {
      expect(await Promise.all(Array.from({ length: count }, () => east.send(REQUEST)))).toEqual(
        Array(count).fill('{}'),
      );
    }
    await expect(httpPeer(url, clientOf('north.example')).send(REQUEST)).rejects.toThrow('status 403');
    await expect(httpPeer(url, clientOf('south.example')).send(REQUEST)).rejects.toThrow('status 401');
    await expect(httpPeer(url, { ca, token: TOKEN }).send(REQUEST)).rejects.toThrow(
      /`cert` and `key`|client certificate/,
    );
  });

  it('a server that admits all clients takes tokens, and no certificate of another authority', async () => {
    const url = await serveTls({ ...TOKENS, ...CERTIFICATES }, { ca, requestCert: true, rejectUnauthorized: false });
    const stranger = clientOf('east.example', makeCertificate(join(folder, 'other')));
    const peer = httpPeer(url, stranger);
    const refused = () => expect(peer.send(REQUEST)).rejects.toThrow('status 401');
    await refused();
    // These need further connections, which resume the TLS session.
    await Promise.all([refused(), refused(), refused()]);
    expect(await httpPeer(url, { ca, token: TOKEN }).send(REQUEST)).toBe('{}');
  });
});

describe('the connections of httpPeer', () => {
  it('an idle connection does not keep the process alive', async () => {
    const server = createPlainServer({ keepAliveTimeout: 600_000 }, httpHandler(recorder().receive, TOKENS));
    const program = `
      import { httpPeer } from './src/replication/http/index.ts';
      const peer = httpPeer('http://127.0.0.1:${await listen(server)}', { token: '${TOKEN}' });
      console.log(await peer.send({ from: 'east', header: 'sent', batches: [] }));`;
    const args = ['--import', 'tsx', '--input-type', 'module', '--eval', program];
    // A process that waited for the end of its connection would be killed.
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 45_000 });
    expect(stdout).toBe('sent\n');
  });

  it('a response may take longer than the keep-alive timeout that the server has announced', async () => {
    const handler = httpHandler(({ header }) => wait(Number(header), header), TOKENS);
    const server = createPlainServer({ keepAliveTimeout: 2_000 }, handler);
    const peer = httpPeer(`http://127.0.0.1:${await listen(server)}`, { token: TOKEN, timeoutMs: 50_000 });
    for (const header of ['0', '1200']) expect(await peer.send({ ...REQUEST, header })).toBe(header);
  });
});
