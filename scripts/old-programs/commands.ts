/**
 * Checks the commands that the manual of any release gave for the packaged examples: `commands.ts PROJECT`, where PROJECT has
 * installed today's package. Each program must still be in the package, and runs here unless it needs more than `tsx`.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RELEASES, type Release } from '../releases.js';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const TSX = fileURLToPath(import.meta.resolve('tsx/cli'));

/** These need a server or a further package. Other checks run them: the tests of each example, and `checkTutorial`. */
const NEEDS_MORE = /^(avro|kafka|postgres|sql-copier|sqlite-broker)\/|^tutorial\/(server|steps\/8-)|\.test\.ts$/;

const git = (...args: readonly string[]): string => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' });

/** The paths within `examples` that the pages of a release pass to `npx tsx`, if its package had them. */
function programsOf(release: Release): string[] {
  const { files }: { files: readonly string[] } = JSON.parse(git('show', `${release}:package.json`));
  const lines = git('grep', '-h', 'npx\\|npm', release, '--', '*.md');
  const programs = Array.from(
    lines.matchAll(/npx tsx (?:--test )?(?:examples\/)?([\w./-]+)/g),
    ([, path = '']) => path,
  );
  return programs.filter((path) => files.includes(`examples/${path.split('/')[0]}`));
}

const project = resolve(process.argv[2] ?? '');
const examples = join(project, 'examples');
cpSync(join(project, 'node_modules/isthmus/examples'), examples, { recursive: true });

const programs = [...new Set(RELEASES.flatMap(programsOf))];
if (!programs.includes('tutorial/main.ts')) throw new Error(`the search of the manuals has found only ${programs}`);
const missing = programs.filter((path) => !existsSync(join(examples, path)));
if (missing.length > 0) throw new Error(`earlier manuals name these examples, which the package lacks: ${missing}`);

const runnable = programs.filter((path) => !NEEDS_MORE.test(path));
for (const path of runnable) {
  const printed = execFileSync(process.execPath, [TSX, path], { cwd: examples, encoding: 'utf8', timeout: 300_000 });
  if (printed === '') throw new Error(`the example ${path} prints nothing`);
}
console.log(`${programs.length} examples of earlier manuals are in the package, and ${runnable.length} have run`);
