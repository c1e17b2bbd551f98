/** The commands of the program, in one process. `test/servers/pulsar` runs them on real brokers. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { summaryOf } from '../../../src/pulsar/cli/commands/check/check-findings.js';
import { main } from '../../../src/pulsar/cli/commands.js';
import { loadConfig } from '../../../src/pulsar/cli/config/index.js';
import { serve } from '../../support/http.js';
import { until } from '../../support/until.js';
import { serveModel } from '../adapter/model-server.js';
import { called } from './calls.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-commands-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Clusters that refuse every connection. */
const DOWN = {
  a: { serviceUrls: 'pulsar://127.0.0.1:1', adminUrls: 'http://127.0.0.1:1' },
  b: { serviceUrls: 'pulsar://127.0.0.1:2', adminUrls: 'http://127.0.0.1:2' },
};

/** Starts the program as a process of its own, which ends with the test. */
function started(...args: readonly string[]) {
  const process = spawn('node', ['--import', 'tsx', 'src/pulsar/cli/index.ts', ...args]);
  onTestFinished(() => void process.kill('SIGKILL'));
  return process;
}

it('isthmus check prints a repeated problem once, lists everything it affects, and prints errors last', () => {
  const [fault, advice] = [
    { severity: 'fault', what: 'it does not exist', remedy: 'create it' },
    { severity: 'advice', what: 'messages expire after 60 s', remedy: 'messages are lost' },
  ] as const;
  const findings = [
    { ...fault, where: 'topic x' },
    { ...advice, where: 'namespace n on cluster a' },
    { ...advice, where: 'namespace n on cluster b' },
  ];
  expect(summaryOf(findings)).toEqual([
    { ...advice, where: 'namespace n on cluster a, namespace n on cluster b' },
    { ...fault, where: 'topic x' },
  ]);
});

it('isthmus init writes a valid configuration, and does not overwrite a file', async () => {
  const file = join(folder, 'isthmus.yaml');
  expect(await called(['init', '--config', file])).toMatchObject({
    code: 0,
    out: expect.stringContaining(`check --config ${file}`),
  });
  expect(loadConfig(file, undefined, false).clusters.size).toBeGreaterThan(1);
  writeFileSync(file, 'mine');
  expect(await called(['init', '--config', file])).toMatchObject({
    code: 1,
    errors: `${file} exists already and was not changed`,
  });
  expect(readFileSync(file, 'utf8')).toBe('mine');
});

it('isthmus check and isthmus run say which configuration file is missing, and end with exit code 2', async () => {
  for (const command of ['check', 'run']) {
    const { code, errors } = await called([command, '--config', join(folder, 'none.yaml')]);
    expect(code).toBe(2);
    expect(errors).toMatch(/none\.yaml does not exist\. To write one: isthmus init --config .*none\.yaml$/);
  }
});

it('isthmus check suggests a fix if the configuration refers to a missing file', async () => {
  const file = join(folder, 'certificate.yaml');
  const a = {
    serviceUrls: 'pulsar+ssl://127.0.0.1:3',
    adminUrls: 'https://127.0.0.1:3',
    certFile: 'a.pem',
    keyFile: 'a.key',
  };
  const clusters = { ...DOWN, a };
  writeFileSync(file, JSON.stringify({ clusters, topics: ['public/default/orders'] }));
  const { code, errors } = await called(['check', '--config', file]);
  expect(code).toBe(1);
  expect(errors).toMatch(/cluster a: .*a\.pem: .*no such file\n {2}remedy: correct the name of this file/);
});

it('isthmus run --log json prints one JSON object for each message, and /readyz answers 503 while no cluster can be reached', async () => {
  const file = join(folder, 'unreachable.yaml');
  const lines: { readonly time: string; readonly message: string }[] = [];
  const print = { log: (text: string) => lines.push(JSON.parse(text)), error: expect.unreachable };
  const run = (clusters: object, stopped: () => Promise<void>) => {
    writeFileSync(file, JSON.stringify({ clusters, topics: 'policy', http: { port: 0 } }));
    return main(['run', '--log', 'json', '--config', file], print, stopped);
  };
  const code = await run(DOWN, async () => {
    await until(() => lines.length === 3);
    const url = lines[0]?.message.replace('status page: ', '');
    expect((await fetch(`${url}readyz`)).status).toBe(503);
    const metrics = await (await fetch(`${url}metrics`)).text();
    for (const name of ['a', 'b']) expect(metrics).toContain(`isthmus_obstacles{where="cluster ${name}"} 1\n`);
  });
  expect(code).toBe(0);
  expect(lines.map(({ message }) => message)).toEqual([
    expect.stringMatching(/^status page: http/),
    expect.stringMatching(
      /^cluster a: pulsar:.*: start the brokers, or set serviceUrls to the address of a running broker$/,
    ),
    expect.stringMatching(/^cluster b: /),
    'stopping',
  ]);
  lines.length = 0;
  expect(await run({ a: DOWN.a }, async () => undefined)).toBe(2);
  expect(lines).toEqual([
    {
      time: expect.stringMatching(/^20.*Z$/),
      level: 'error',
      code: 'program',
      message: expect.stringContaining('clusters'),
    },
  ]);
});

it('isthmus run ends soon after a signal, with exit code 0, also while the admin REST of a cluster does not answer', async () => {
  const { serviceUrl, close } = await serveModel('a');
  onTestFinished(close);
  let onRequest: () => void = () => undefined;
  const asked = new Promise<void>((resolve) => {
    onRequest = resolve;
  });
  const adminUrls = [await serve(() => onRequest()), await serve(() => undefined)];
  const file = join(folder, 'silent.yaml');
  const clusters = { ...DOWN, a: { serviceUrls: serviceUrl, adminUrls } };
  writeFileSync(file, JSON.stringify({ clusters, topics: ['public/default/x'], http: false }));
  const process = started('run', '--config', file);
  const output: string[] = [];
  process.stdout.on('data', (data) => output.push(String(data)));
  await asked;
  process.kill('SIGTERM');
  expect(await once(process, 'exit')).toEqual([0, null]);
  expect(output.join('')).toMatch(/stopping\n$/);
});

it('isthmus run exits without an error when its output pipe is closed', async () => {
  const file = join(folder, 'unread.yaml');
  writeFileSync(file, JSON.stringify({ clusters: DOWN, topics: ['public/default/x'], http: { port: 0 } }));
  const process = started('run', '--config', file);
  const errors: string[] = [];
  process.stderr.on('data', (data) => errors.push(String(data)));
  process.stdout.destroy();
  expect(await once(process, 'close')).toEqual([0, null]);
  expect(errors).toEqual([]);
});

it('isthmus switch refuses a topic replicated with `startAt: latest`, because consumers could miss older messages', async () => {
  const file = join(folder, 'latest.yaml');
  // With directions from the policies, the forced call ends at its first request, and does not retry the unreachable clusters.
  const topics = { 'public/default/orders': { startAt: 'latest', directions: 'policy' } };
  writeFileSync(file, JSON.stringify({ clusters: DOWN, topics }));
  const call = ['switch', 'public/default/orders', 'billing', '--from', 'a', '--to', 'b', '--config', file];
  const { code, errors } = await called(call);
  expect(code).toBe(1);
  expect(errors).toContain('a may lack old messages of b, because the topic is replicated with startAt: latest');
  expect((await called([...call, '--force'])).errors).not.toContain('startAt');
});

it('if no cluster answers, isthmus pause does not wrongly report the topic as unreplicated', async () => {
  const file = join(folder, 'pause.yaml');
  writeFileSync(file, JSON.stringify({ clusters: DOWN, topics: ['public/default/orders'] }));
  const { code, errors } = await called(['pause', 'public/default/orders', '--config', file]);
  expect(code).toBe(1);
  expect(errors).toMatch(/^what is replicated to a is left out: .*\nwhat is replicated to b is left out: .*$/);
});

it('isthmus status names the clusters that do not answer, and with --watch it runs until it is stopped', async () => {
  const file = join(folder, 'down.yaml');
  writeFileSync(file, JSON.stringify({ clusters: DOWN, topics: ['public/default/orders'] }));
  const { code, errors } = await called(['status', '--config', file]);
  expect(code).toBe(1);
  expect(errors).toMatch(/^cluster a does not answer: .*ECONNREFUSED.*\ncluster b does not answer: .*$/);
  const watched = await called(['status', '--watch', '--config', file], async () => undefined);
  expect(watched).toMatchObject({ code: 0, errors: expect.stringContaining('cluster a') });
});
