/** Tests the program as users get it: installed from its package into an empty folder, and started with npx. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { installedIn } from '../../../../scripts/real-brokers/replicator.js';
import { Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

it('the packed package replicates between two clusters with npx isthmus init, check, run and status', async () => {
  const folder = join(installedIn(), 'operator');
  mkdirSync(folder);
  const isthmus = async (...args: string[]) =>
    (await promisify(execFile)('npx', ['isthmus', ...args], { cwd: folder })).stdout;
  expect(await isthmus('init')).toContain('wrote isthmus.yaml');

  const topic = await stage.topic('packed');
  const cluster = ({ broker: { name, serviceUrl, adminUrl } }: Stage['a']) =>
    `  ${name}: { serviceUrls: "${serviceUrl}", adminUrls: "${adminUrl}" }`;
  const configure = (...topics: string[]) => {
    const more = [`topics: [${topics}]`, 'stateNamespace: public/state-packed', 'http: { port: 18085 }'];
    writeFileSync(join(folder, 'isthmus.yaml'), ['clusters:', cluster(stage.a), cluster(stage.b), ...more].join('\n'));
  };
  configure(topic);
  expect(await isthmus('check')).toContain('ready to replicate: isthmus run');

  configure(topic, 'public/default/nowhere');
  const program = spawn(join(installedIn(), 'node_modules/.bin/isthmus'), ['run', '--trace', topic], { cwd: folder });
  let log = '';
  program.stdout.on('data', (text) => {
    log += text;
  });
  const ended = once(program, 'exit');
  try {
    const producer = await stage.a.java.producer(`topic://${topic}`);
    await producer.generate({ count: 100, seed: 1, name: 'a', keyPrefix: 'a', tally: 'packed' });
    const consumer = await stage.b.java.streamConsumer(`topic://${topic}`, 'check');
    expect((await consumer.read({ count: 100 })).count).toBe(100);
    await expect
      .poll(() => isthmus('status', topic), { timeout: 60_000, interval: 500 })
      .toMatch(new RegExp(`^${topic}: the layouts are equal\n {2}a -> b {2}up to date, 0 entries left$`, 'm'));
    expect(await isthmus('status')).toMatch(/^topic public\/default\/nowhere on cluster b: it does not exist$/m);
    const watching = spawn(program.spawnfile, ['status', '--watch', '--json'], { cwd: folder });
    for (let answers = 0; answers < 2; answers++) await once(watching.stdout, 'data');
    watching.kill('SIGINT');
    expect(await once(watching, 'exit')).toEqual([0, null]);
  } finally {
    program.kill('SIGTERM');
  }
  expect(await ended).toEqual([0, null]);
  expect(log).toMatch(new RegExp(`^\\S+Z debug trace ${topic} a -> b, segment \\d: > start$`, 'm'));
});
