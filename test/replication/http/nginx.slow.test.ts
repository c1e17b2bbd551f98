/** A replication behind a real nginx, which accepts bodies of 1 MB by default. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../scripts/free-ports.js';
import { httpHandler, httpPeer } from '../../../src/replication/http/index.js';
import { serve } from '../../support/http.js';
import { startCluster, TOKEN, TOKENS } from './support.js';

/** Apart from `setting`, only the files and the port differ from the defaults. */
function configOf(port: number, upstream: string, setting: string): string {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`);
  const server = `server { listen 127.0.0.1:${port}; location / { proxy_pass ${upstream}; ${setting} } }`;
  return `daemon off; pid nginx.pid; events {} http { access_log off; ${paths.join(' ')} ${server} }`;
}

async function behindNginx() {
  const west = startCluster('west');
  const upstream = await serve(httpHandler(west.replication.receive, TOKENS));
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-nginx-'));
  // The workers of root's nginx run as another user.
  chmodSync(folder, 0o755);
  const port = await freePort();
  const configure = (setting: string) => writeFileSync(join(folder, 'nginx.conf'), configOf(port, upstream, setting));
  configure('');
  const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` };
  const nginx = spawn('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'error.log'], { env, stdio: 'inherit' });
  const closed = once(nginx, 'close');
  onTestFinished(async () => {
    nginx.kill();
    await closed;
    rmSync(folder, { recursive: true });
  });
  const url = `http://127.0.0.1:${port}`;
  await expect.poll(async () => (await fetch(url)).status).toBe(401);
  return {
    west,
    east: startCluster('east', { west: httpPeer(url, { token: TOKEN }) }),
    reload(setting: string) {
      configure(setting);
      nginx.kill('SIGHUP');
    },
  };
}

describe('a replication behind nginx with its defaults', () => {
  it.each([
    [60_000, 100],
    [60, 300_000],
  ])('a backlog of %i batches of %i bytes arrives once and in order', async (count, bytes) => {
    const { east, west } = await behindNginx();
    const texts = Array.from({ length: count }, (_, n) => `order ${n}`);
    for (const text of texts) east.produce(text, bytes);
    await east.replication.untilAllCopied();
    expect(west.texts()).toEqual(texts);
    expect(east.reports).toEqual([]);
  });

  it('a batch above the limit holds up its topic, and arrives after the limit is raised', async () => {
    const { east, west, reload } = await behindNginx();
    east.produce('before');
    east.produce('large', 2 ** 23);
    east.produce('after');
    await expect.poll(() => east.replication.status().problems.join()).toContain('raise `client_max_body_size`');
    expect(east.replication.status().health).toBe('unhealthy');
    await expect.poll(west.texts).toEqual(['before']);

    reload('client_max_body_size 64m;');
    await east.replication.untilAllCopied();
    expect(west.texts()).toEqual(['before', 'large', 'after']);
  });
});
