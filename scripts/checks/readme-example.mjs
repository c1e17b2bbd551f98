/** Runs the first example of an installed README as that page says: with Node alone. It must print what the page shows. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { blocksIn } from '../manual/markdown.ts';

const TIMEOUT_MS = 60_000;

/** `home` is the folder whose `node_modules` has the package. */
export function checkReadmeExample(home) {
  const readme = readFileSync(join(home, 'node_modules/isthmus/README.md'), 'utf8');
  const [{ text, output }] = blocksIn('README.md', readme, 'ts');
  writeFileSync(join(home, 'example.mts'), text);
  const how = { cwd: home, encoding: 'utf8', timeout: TIMEOUT_MS };
  const { status, stdout, stderr } = spawnSync(process.execPath, ['example.mts'], how);
  if (status === 0 && stderr === '' && stdout === output) return;
  const found = `it ends with ${status} in ${home}, and prints:\n${stdout}${stderr}`;
  throw new Error(`the README's first example must print:\n${output}\nbut ${found}`);
}
