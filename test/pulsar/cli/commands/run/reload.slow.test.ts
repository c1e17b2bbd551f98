import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

/** Clusters that refuse every connection. */
const clusters = {
  a: { serviceUrls: 'pulsar://127.0.0.1:1', adminUrls: 'http://127.0.0.1:1' },
  b: { serviceUrls: 'pulsar://127.0.0.1:2', adminUrls: 'http://127.0.0.1:2' },
};

it('after SIGHUP, isthmus run reads its configuration, says the result, and keeps running', {
  timeout: 120_000,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-reload-'));
  const file = join(folder, 'isthmus.yaml');
  const write = (topic: string) =>
    writeFileSync(file, JSON.stringify({ clusters, topics: [topic], http: { port: 0 } }));
  write('t/n/x');
  const program = spawn('node', ['--import', 'tsx', 'src/pulsar/cli/index.ts', 'run', '--config', file]);
  onTestFinished(() => {
    program.kill('SIGKILL');
    rmSync(folder, { recursive: true });
  });
  let output = '';
  program.stdout.on('data', (data) => {
    output += data;
  });
  const says = (text: string) => expect.poll(() => output, { timeout: 100_000 }).toContain(text);
  await says('status page');
  program.kill('SIGHUP');
  await says('was read again, and has not changed');
  write('x');
  program.kill('SIGHUP');
  await says('"x" is not tenant/namespace/topic');
  write('t/n/y');
  program.kill('SIGHUP');
  await says('the configuration has changed');
  program.kill('SIGTERM');
  expect(await once(program, 'exit')).toEqual([0, null]);
});
