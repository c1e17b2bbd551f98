/** An HAProxy with the configuration and the switch program of `deploy`. It runs until the end of the test. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import { freePort } from '../../scripts/free-ports.js';

/** Takes the ports of the two clusters on this machine. */
export async function startHaproxy(source: number, destination: number) {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-haproxy-'));
  const [socket, file, program] = [join(folder, 'admin.sock'), join(folder, 'haproxy.cfg'), join(folder, 'switch.sh')];
  const stateFile = join(folder, 'pulsar.state');
  const port = await freePort();
  const config = readFileSync('deploy/haproxy.cfg', 'utf8')
    .replace('/run/haproxy/admin.sock', socket)
    .replace('/var/lib/haproxy/pulsar.state', stateFile)
    .replace('bind :6650', `bind 127.0.0.1:${port}`)
    .replace('pulsar-old.example:6650', `127.0.0.1:${source}`)
    .replace('pulsar-new.example:6650', `127.0.0.1:${destination}`);
  writeFileSync(file, config);
  const files = `HAPROXY_SOCKETS='${socket}' HAPROXY_STATE_FILES=\${HAPROXY_STATE_FILES:-'${stateFile}'}`;
  const call = `${files} exec '${resolve('deploy/switch-haproxy.sh')}' "$@"`;
  writeFileSync(program, `#!/bin/sh\n${call}\n`, { mode: 0o700 });
  const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` };
  const start = () =>
    spawn('haproxy', ['-db', '-q', '-n', '500', '-f', file], { env, stdio: ['ignore', 'ignore', 'inherit'] });
  const untilListening = () => expect.poll(() => existsSync(socket), { timeout: 30_000 }).toBe(true);
  let child = start();
  onTestFinished(() => {
    child.kill();
    rmSync(folder, { recursive: true });
  });
  await once(child, 'spawn');
  await untilListening();
  const restart = async () => {
    child.kill();
    await once(child, 'exit');
    rmSync(socket, { force: true });
    child = start();
    await untilListening();
  };
  const switchTo = (to: string, more: NodeJS.ProcessEnv = {}) =>
    promisify(execFile)(program, [to], { env: { ...env, ...more } });
  return { port, program, switchTo, restart };
}
