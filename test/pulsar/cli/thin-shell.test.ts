/** The program replicates only through the supervisor. The lint rule for this must find every violation. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

const BREACHES = [
  "export { createReplicator } from '../runtime/index.js';",
  "export { createLayoutController } from '../../runtime/index.js';",
  "export { createTopicCreator } from '../index.js';",
  "import * as runtime from '../runtime/index.js';",
];
const ALLOWED = ["export { createSupervisor } from '../runtime/index.js';"];

it('the lint refuses a file of src/pulsar/cli that can create a replicator, a layout controller or a topic creator', () => {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-shell-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const file of ['biome.json', '.gitignore', 'scripts/checks/deterministic-core.grit'])
    cpSync(file, join(folder, file));
  mkdirSync(join(folder, 'src/pulsar/cli'), { recursive: true });
  writeFileSync(join(folder, 'src/pulsar/cli/breach.ts'), [...BREACHES, ...ALLOWED].join('\n'));
  const biome = createRequire(import.meta.url).resolve('@biomejs/biome/bin/biome');
  const { stdout } = spawnSync(process.execPath, [biome, 'lint', '--reporter=github', 'src'], {
    cwd: folder,
    encoding: 'utf8',
  });
  const lines = Array.from(stdout.matchAll(/noRestrictedImports,.*?,line=(\d+)/g), ([, line]) => Number(line));
  expect(lines.sort()).toEqual(BREACHES.map((_, i) => i + 1));
});
