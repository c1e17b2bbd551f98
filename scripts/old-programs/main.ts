/**
 * `npm run check -- old-programs`, after `npm run build`: compiles the unchanged examples of each release against the packed package, and
 * runs those of the first release. Also checks that a program without deprecated names gets none of their code in its bundle.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, type Rolldown } from 'vite';
import { RELEASES } from '../releases.js';
import { addExamples } from './project.js';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const project = mkdtempSync(join(tmpdir(), 'isthmus-old-programs-'));
const first = join(project, RELEASES[0]);

function node(what: string, cwd: string, ...args: readonly string[]): void {
  console.log(`--- ${what}`);
  execFileSync(process.execPath, args, { cwd, stdio: ['ignore', 'inherit', 'inherit'], timeout: 600_000 });
}

function compile(): void {
  const [, snippet] = /^```ts\n(.*?)^```$/ms.exec(readFileSync(join(first, 'README.md'), 'utf8')) ?? [];
  if (snippet === undefined) throw new Error('the README has no snippet');
  writeFileSync(join(first, 'examples/embed/readme.ts'), snippet);
  const { compilerOptions } = JSON.parse(readFileSync(join(ROOT, 'tsconfig.json'), 'utf8')) as {
    compilerOptions: object;
  };
  const config = {
    compilerOptions: { ...compilerOptions, paths: undefined },
    include: RELEASES.map((one) => `${one}/examples`),
  };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(config));
  node('compile the examples', project, join(ROOT, 'node_modules/typescript/bin/tsc'), '-p', '.');
}

function run(): void {
  copyFileSync(join(ROOT, 'test/fixtures/releases/7aaa885/use-examples.mjs'), join(first, 'use-examples.mjs'));
  for (const program of ['use-examples.mjs', 'examples/demo/main.ts', 'examples/remote-child/main.ts']) {
    node(`run ${program}`, first, '--import', 'tsx', program);
  }
}

/** Bundles a program that imports these names from `isthmus`, and returns its code. */
async function bundle(names: string): Promise<string> {
  const entry = join(project, 'bundled.js');
  writeFileSync(entry, `export { ${names} } from 'isthmus';`);
  const rolldownOptions = { external: (id: string) => !/^(isthmus$|\.|\/|[A-Z]:)/.test(id) };
  const options = { write: false, minify: false, ssr: entry, rolldownOptions };
  const result = await build({
    configFile: false,
    root: project,
    logLevel: 'error',
    ssr: { noExternal: true },
    build: options,
  });
  return (result as Rolldown.RolldownOutput).output[0].code;
}

async function checkBundle(): Promise<void> {
  const marks = ['[secret]', 'aes-256-gcm', 'credential_unreadable'];
  const [plain, old] = [
    await bundle('createReplicator'),
    await bundle('createReplicator, Secret, CredentialKeys, SENDER_STATES'),
  ];
  for (const mark of marks) {
    if (!old.includes(mark)) throw new Error(`the code of the deprecated names no longer contains ${mark}`);
    if (plain.includes(mark)) throw new Error(`a bundle without deprecated names contains ${mark}`);
  }
  console.log(`--- bundle of createReplicator: ${plain.length} bytes; with deprecated names: ${old.length}`);
}

try {
  node('install the packed package', ROOT, 'scripts/package/install-packed.mjs', project);
  for (const release of RELEASES) await addExamples(release, project);
  compile();
  await checkBundle();
  run();
} finally {
  rmSync(project, { recursive: true, force: true });
}
