/** Follows docs/library/quick-start.md with its own command lines, on free ports. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../scripts/free-ports.js';
import { blocksOf } from '../manual.js';
import { bundle } from './tutorial/bundle.js';

const LINES = blocksOf('docs/library/quick-start.md', 'sh').flatMap(({ text }) => text.split('\n'));
const CLUSTER_LINES = LINES.filter((line) => line.includes('node replicate.ts'));
const CLIENT_LINES = LINES.filter((line) => line.startsWith('node '));

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'exit');
}

it('the quick start copies in both directions and through a kill, and its consumer moves', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'isthmus-quick-start-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const replacements = new Map([
    ['7001', String(await freePort())],
    ['7002', String(await freePort())],
  ]);
  for (const file of ['replicate.ts', 'produce.ts', 'consume.ts']) {
    replacements.set(file, await bundle(`examples/replication/2-two-processes/${file}`));
  }

  function parse(line: string) {
    const [variables = '', call = ''] = line.replace(/ +#.*/, '').split('node ');
    const env = Object.fromEntries(Array.from(variables.matchAll(/(\w+)=(\S+)/g), ([, name, value]) => [name, value]));
    const words = call.match(/"[^"]*"|\S+/g) ?? [];
    return { env, args: words.map((word) => replacements.get(word) ?? word.replaceAll('"', '')) };
  }

  async function start(line = ''): Promise<ChildProcess> {
    const { env, args } = parse(line);
    const child = spawn(process.execPath, args, { cwd, env, stdio: ['ignore', 'pipe', 'ignore'] });
    onTestFinished(() => kill(child));
    await once(child.stdout, 'data');
    return child;
  }

  /** Repeats a consumer until it prints something, as the page says. */
  async function run(line: string): Promise<void> {
    const expected = /# prints: (.*)/.exec(line)?.[1];
    let printed = '';
    do {
      ({ stdout: printed } = await promisify(execFile)(process.execPath, parse(line).args, { cwd }));
    } while (expected !== undefined && printed === '');
    expect(printed, line).toBe(expected === undefined ? '' : `${expected}\n`);
  }

  const [eastLine, westLine] = CLUSTER_LINES;
  await start(eastLine);
  const west = await start(westLine);
  expect(CLIENT_LINES).toHaveLength(6);
  for (const line of CLIENT_LINES) {
    const isInOutage = line.includes('"ben paid"');
    if (isInOutage) await kill(west);
    await run(line);
    if (isInOutage) await start(westLine);
  }
}, 60_000);
